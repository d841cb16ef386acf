import type { ChannelOptions, InitialPageOption } from '../channel/options.ts'
import * as calls from './channel-calls.ts'
import type { ChannelState } from './channel-source.ts'
import { useSource } from './use-source.ts'

/**
 * Opens a channel while the component is mounted, and renders the component whenever the channel changes. On a server it opens nothing,
 * and returns the messages of `initialPage`.
 *
 * You can write the options inline. The hook opens another channel when the topic, the storage, a key or any other plain value changes.
 * Functions, such as `connect`, are those of the render in which that happened. If a codec of your own has keys, give it a `keyId` that
 * changes with them. If it wraps `encrypted`, pass that codec's `keyId` on.
 *
 * @param contentTopic - undefined opens nothing
 * @param options - those of {@link openChannel}; undefined opens nothing, for example while a key is being loaded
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
  options: (ChannelOptions<T, Input> & InitialPageOption<T>) | undefined
): ChannelState<T, Input>
export function useChannel<T>(
  contentTopic: string | undefined,
  options: ChannelOptions<T> | undefined
): ChannelState<T> {
  return useSource(contentTopic, options, () => calls)
}
