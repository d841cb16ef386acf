import { ConnectionError } from '../../../errors.ts'
import type { ChannelOptions } from '../../channel/options.ts'
import type { ChannelCalls, ChannelState } from '../channel-source.ts'
import { useSource } from '../use-source.ts'

let calls: ChannelCalls | undefined

/**
 * Works like `useChannel` from `waku-light/react`, but keeps the channel code out of your app's
 * initial bundle. While that code is loading, the hook returns the messages from `initialPage`.
 * Your bundler must support dynamic `import()`.
 *
 * If the download fails, `error` is a {@link ConnectionError} and the hook retries. Firefox caches
 * a failed `import()`, so Firefox users may have to reload the page.
 *
 * @param contentTopic - the channel's content topic. If undefined, no channel is opened.
 * @param options - the same options as for {@link openChannel}. If undefined, no channel is opened.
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
  options: ChannelOptions<T, Input> | undefined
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
      'the code for useChannel could not be loaded; reload the page if the problem persists',
      { cause }
    )
  }
}
