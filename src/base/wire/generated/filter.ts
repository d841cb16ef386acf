// Generated from protos/filter.proto by `npm run generate`. Do not edit.
import type { Fields } from '../protobuf.ts'

export interface FilterSubscribeRequest {
  requestId?: string
  filterSubscribeType?: number
  pubsubTopic?: string
  contentTopics: string[]
}

export const FilterSubscribeRequestFields: Fields = {
  1: ['requestId', 'string'],
  2: ['filterSubscribeType', 'uint32'],
  10: ['pubsubTopic', 'string'],
  11: ['contentTopics', 'string', true]
}

export interface FilterSubscribeResponse {
  requestId?: string
  statusCode?: number
  statusDesc?: string
}

export const FilterSubscribeResponseFields: Fields = {
  1: ['requestId', 'string'],
  10: ['statusCode', 'uint32'],
  11: ['statusDesc', 'string']
}

export interface MessagePush {
  wakuMessage?: Uint8Array<ArrayBuffer>
  pubsubTopic?: string
}

export const MessagePushFields: Fields = {
  1: ['wakuMessage', 'bytes'],
  2: ['pubsubTopic', 'string']
}
