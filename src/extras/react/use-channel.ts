import type { ChannelOptions } from '../channel/options.ts'
import * as calls from './channel-calls.ts'
import type { ChannelState } from './channel-source.ts'
import { useSource } from './use-source.ts'

/**
 * Keeps a channel open while the component is mounted, and re-renders the component whenever the
 * channel changes. During server rendering, the hook doesn't open a channel, and returns the
 * messages from `initialPage`.
 *
 * You can pass the options inline, without memoising them. The hook opens a new channel when the
 * topic, the storage, an encryption key or any option with a primitive value changes. Replacing a
 * function (such as `connect`) or another object (such as a codec with the same `keyId`) doesn't
 * reopen the channel, which keeps the ones that it was opened with.
 *
 * If your custom codec uses encryption keys, give it a `keyId` that changes whenever they do. If it
 * wraps `encrypted`, forward that codec's `keyId`.
 *
 * @param contentTopic - the channel's content topic. If undefined, no channel is opened.
 * @param options - the same options as for {@link openChannel}. If undefined, no channel is opened,
 * which is useful while an encryption key is still loading.
 *
 * @example
 * ```ts
 * const { messages, send, error } = useChannel(`/team-chat/1/${room}/json`, {
 *   codec: json<Chat>(),
 *   storage: 'team-chat',
 *   connect: () => createLightNode({ serviceNodes })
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
  return useSource(contentTopic, options, () => calls)
}
