/**
 * `waku-light/react/lazy`: a version of the `useChannel` hook from `waku-light/react` that
 * lazy-loads the channel code after the first render.
 *
 * @module react/lazy
 */
'use client'

export type { ChannelState } from '../channel-source.ts'
export { useChannel } from './use-channel.ts'
