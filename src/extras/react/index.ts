/**
 * `waku-light/react`: React hooks that expose a feed, its pending posts or a channel as component state.
 *
 * @module react
 */
'use client'

export type { ChannelState } from './channel-source.ts'
export type { UseFeedOptions, UseFeedResult } from './feed-source.ts'
export { useChannel } from './use-channel.ts'
export { useFeed } from './use-feed.ts'
export { type UsePostResult, usePost } from './use-post.ts'
