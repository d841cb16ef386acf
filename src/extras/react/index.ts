/**
 * `waku-light/react`: a channel as the state of a component.
 *
 * @module react
 */
'use client'

export type { ChannelState } from './channel-source.ts'
export { useChannel } from './use-channel.ts'
