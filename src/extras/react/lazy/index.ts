/**
 * `waku-light/react/lazy`: the hook of `waku-light/react`, which here downloads the code of a channel after the first render.
 *
 * @module react/lazy
 */
'use client'

export type { ChannelState } from '../channel-source.ts'
export { useChannel } from './use-channel.ts'
