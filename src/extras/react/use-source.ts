import { useMemo, useState, useSyncExternalStore } from 'react'
import { isBytes } from '../../base/lib/checks.ts'
import type { ChannelOptions } from '../channel/options.ts'
import { type ChannelState, createChannelSource, type LoadCalls } from './channel-source.ts'
import { nameOf, Previews } from './previews.ts'

/** The body of both forms of `useChannel`, which differ only in how they get the code of a channel. */
export function useSource<T>(
  contentTopic: string | undefined,
  options: ChannelOptions<T> | undefined,
  load: LoadCalls
): ChannelState<T> {
  const [previews] = useState(() => new Previews<T>())
  const source = useMemo(
    () => createChannelSource(contentTopic, options, load, previews),
    [contentTopic, options && describe(options)]
  )
  return useSyncExternalStore(source.subscribe, source.getState, source.getFirstState)
}

/** Returns the same text for options that are written again with the same values, or with another initial page. */
function describe({ codec, storage, ...others }: ChannelOptions<unknown>): string {
  const values = { ...others, codec: codec?.keyId, storage: nameOf(storage) }
  return JSON.stringify(
    Object.entries(values)
      .filter(([name, value]) => value !== undefined && name !== 'initialPage')
      .map(([name, value]) => `${name} ${describeValue(value)}`)
      .sort()
  )
}

function describeValue(value: unknown): string {
  if (isBytes(value)) {
    return value.join()
  }
  return Object(value) === value ? typeof value : String(value)
}
