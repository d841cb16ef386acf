import { ConnectionError } from '../../../errors.ts'
import type { ChannelOptions, InitialPageOption } from '../../channel/options.ts'
import type { ChannelCalls, ChannelState } from '../channel-source.ts'
import { useSource } from '../use-source.ts'

let calls: ChannelCalls | undefined

/**
 * Works like `useChannel` of `waku-light/react`, but keeps the channel out of your app's first scripts. It shows `initialPage`
 * meanwhile. Your bundler has to support `import()`.
 *
 * If the download fails, `error` is a {@link ConnectionError}, and the hook tries again. Firefox remembers a failed `import()`, so there it
 * can take a reload.
 *
 * @param contentTopic - undefined opens nothing
 * @param options - those of {@link openChannel}; undefined opens nothing
 *
 * @example
 * ```ts
 * import { useChannel } from 'waku-light/react/lazy'
 *
 * const { messages, send } = useChannel('/team-chat/1/lobby/json', {
 *   codec: json<Chat>(),
 *   async connect() {
 *     const { createLightNode } = await import('waku-light/node')
 *     return await createLightNode({ serviceNodes })
 *   }
 * })
 * ```
 */
export function useChannel<T, Input = T>(
  contentTopic: string | undefined,
  options: (ChannelOptions<T, Input> & InitialPageOption<T>) | undefined
): ChannelState<T, Input>
export function useChannel<T>(
  contentTopic: string | undefined,
  options: ChannelOptions<T> | undefined
): ChannelState<T> {
  return useSource(contentTopic, options, () => calls ?? download())
}

async function download(): Promise<ChannelCalls> {
  try {
    calls = await import('../channel-calls.ts')
    return calls
  } catch (cause) {
    throw new ConnectionError(
      'the script of the channel could not be loaded; if this lasts, reload the page',
      { cause }
    )
  }
}
