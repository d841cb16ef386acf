/**
 * `waku-light-sdk`: the API of `@waku/sdk` 0.0.36, on top of waku-light.
 *
 * @packageDocumentation
 */
/* eslint-disable no-restricted-syntax -- the SDK has these namespaces, and TypeScript tells enums apart by where they are declared */
import type { ReliableChannelEvent as OriginalEvent } from '../dist/original/index.js'
import { OWN_LIBP2P, unsupported } from './unsupported.ts'

export * from '@waku/interfaces'
export type { ReliableChannelEvents, ReliableChannelOptions } from '../dist/original/index.js'
export { type DefaultBootstrap, setDefaultBootstrap } from './bootstrap.ts'
export * as waku from './core.ts'
export type { CoreProtocolResult, Failure, SDKProtocolResult } from './earlier-types.ts'
export { Filter } from './filter.ts'
export { LightPush } from './light-push.ts'
export { createDecoder, createEncoder, DecodedMessage, Decoder, Encoder } from './messages.ts'
export type { CreateLibp2pOptions, CreateNodeOptions } from './options.ts'
export { ReliableChannel } from './original-channel.ts'
export { Store } from './store.ts'
export * as utils from './utils.ts'
export { createLightNode, WakuNode, waitForRemotePeer } from './waku-node.ts'

/** Encodes a string as UTF-8. */
export function utf8ToBytes(text: string): Uint8Array {
  return new TextEncoder().encode(text)
}

/** Decodes UTF-8 bytes to a string. */
export function bytesToUtf8(bytes: Uint8Array): string {
  return new TextDecoder().decode(bytes)
}

export const defaultLibp2p = /* @__PURE__ */ unsupported('defaultLibp2p', OWN_LIBP2P)
export const createLibp2pAndUpdateOptions = /* @__PURE__ */ unsupported(
  'createLibp2pAndUpdateOptions',
  OWN_LIBP2P
)

/**
 * The names of the `ReliableChannel` events. The values are the same as in `@waku/sdk`, but have
 * literal types here so that TypeScript accepts them in `addEventListener`.
 */
export const ReliableChannelEvent = {
  SendingMessage: 'sending-message',
  MessageSent: 'message-sent',
  MessagePossiblyAcknowledged: 'message-possibly-acknowledged',
  MessageAcknowledged: 'message-acknowledged',
  SendingMessageIrrecoverableError: 'sending-message-irrecoverable-error',
  MessageReceived: 'message-received',
  IrretrievableMessage: 'irretrievable-message'
} as const
export type ReliableChannelEvent = OriginalEvent
