// How apps got ReliableChannel in 0.1.0: the alias of '@waku/sdk' pointed to this file.
export * from 'waku-light-sdk'
export { ReliableChannel, ReliableChannelEvent } from 'waku-sdk-original'
