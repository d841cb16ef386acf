import { useMemo, useSyncExternalStore } from 'react'
import type { ChannelOptions } from '../channel/options.ts'
import { isBytes } from '../lib/checks.ts'
import { type ChannelState, createChannelSource } from './channel-source.ts'

/**
 * Opens a channel while the component is mounted, and renders the component whenever the channel changes. On a server it opens nothing.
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
  options: ChannelOptions<T, Input> | undefined
): ChannelState<T, Input>
export function useChannel<T>(
  contentTopic: string | undefined,
  options: ChannelOptions<T> | undefined
): ChannelState<T> {
  const source = useMemo(
    () => createChannelSource(contentTopic, options),
    [contentTopic, options && describe(options)]
  )
  return useSyncExternalStore(source.subscribe, source.getState, source.getClosedState)
}

/** Returns the same text for options that are written again with the same values. */
function describe({ codec, storage, ...others }: ChannelOptions<unknown>): string {
  const values = { ...others, codec: codec?.keyId, storage: (storage as Named)?.name ?? storage }
  return JSON.stringify(
    Object.entries(values)
      .filter(([, value]) => value !== undefined)
      .map(([name, value]) => `${name} ${describeValue(value)}`)
      .sort()
  )
}

type Named = { readonly name?: string } | undefined

function describeValue(value: unknown): string {
  if (isBytes(value)) {
    return value.join()
  }
  return Object(value) === value ? typeof value : String(value)
}
