import { expect } from 'chai'
import { createFeed, follow, json, protobuf, text } from 'waku-light'
import { encrypted } from 'waku-light/encryption'
import { LightPushClient } from 'waku-light/light-push'
import { StoreClient } from 'waku-light/store'
import { z } from 'zod'
import { failureOf } from './helpers/collect.ts'
import { FakePeers } from './helpers/fake-peers.ts'

const contentTopic = '/app/1/lobby/json'
const criteria = { contentTopics: [contentTopic] }
const store = new StoreClient(new FakePeers([]))
const lightPush = new LightPushClient(new FakePeers([]))

// These accept anything, as the library does in untyped code.
const push = (message: unknown, options?: unknown): unknown =>
  lightPush.push(message as never, options as never)
const pushTo = (topic: string): unknown => push({ contentTopic: topic, payload: new Uint8Array(1) })
const pushWith = (codec: unknown, data: unknown = 'hi'): unknown =>
  push({ contentTopic, data }, { codec })
const page = (given: unknown, options?: unknown): unknown =>
  store.page(given as never, options as never)
const feed = (given: unknown, options?: object): unknown =>
  createFeed(store, given as never, { codec: text(), ...options })

type Mistakes = Record<string, () => unknown>

/** The parameter, the cure that the message must contain, and the mistakes that need it. */
const CURES: readonly (readonly [string, string, Mistakes])[] = [
  [
    'components.servicePeers',
    'the light node is not ready: you passed a promise. Did you forget await?',
    { 'createLightNode without await': () => new StoreClient(Promise.resolve({}) as never) }
  ],
  [
    'criteria',
    '{ contentTopics: [topic] }',
    {
      'a topic as the criteria of a feed': () => feed(contentTopic),
      'a topic as the criteria of page': () => page(contentTopic),
      'a topic as the criteria of query': () => store.query(contentTopic as never).next(),
      'a topic as the criteria of follow': () => follow(store, contentTopic as never).next()
    }
  ],
  [
    'criteria.0',
    '{ contentTopics: [topic] } instead of an array',
    { 'an array as the criteria': () => page([contentTopic]) }
  ],
  [
    'filter',
    'pass new FilterClient(node)',
    {
      'filter: true': () => feed(criteria, { filter: true }),
      'a predicate as the filter': () => feed(criteria, { filter: () => true })
    }
  ],
  [
    'message.contentTopic',
    'such as /my-app/1/chat/json',
    {
      'a bare name as the topic': () => pushTo('lobby'),
      'a topic with too few segments': () => pushTo('/app/lobby'),
      'a topic with too many segments': () => pushTo('/app/1/lobby/a/json')
    }
  ],
  [
    'message.contentTopic',
    'must start with "/"',
    { 'a topic without a leading slash': () => pushTo('app/1/lobby/json') }
  ],
  [
    'criteria.contentTopics',
    'such as /my-app/1/chat/json',
    { 'a bare name as the topic of a page': () => page({ contentTopics: ['lobby'] }) }
  ],
  ['message', '{ contentTopic, payload }', { 'push(topic, data)': () => push(contentTopic, 'hi') }],
  [
    'message',
    '{ contentTopic, data }',
    { 'push(topic, { codec })': () => push(contentTopic, { codec: text() }) }
  ],
  [
    'codec',
    'call the function, as in json()',
    {
      'codec: json': () => pushWith(json),
      'codec: text': () => page(criteria, { codec: text }),
      'codec: protobuf': () => feed(criteria, { codec: protobuf }),
      'codec: encrypted': () => pushWith(encrypted),
      'encrypted(json, keys)': () => encrypted(json as never, { key: new Uint8Array(32) })
    }
  ],
  [
    'data',
    'JSON turns the Date at "at" into a string, so send a number or make the schema accept a string (in zod, use z.coerce.date())',
    { 'z.date()': () => pushWith(json(z.object({ at: z.date() })), { at: new Date() }) }
  ],
  [
    'around',
    'pass message.anchor',
    {
      'around: message.id': () => page(criteria, { around: 'ab'.repeat(32) }),
      'around: messageHash': () => page(criteria, { around: new Uint8Array(32) })
    }
  ],
  ['size', 'not a string', { 'size: "20"': () => page(criteria, { size: '20' }) }],
  ['timeoutMs', 'not a string', { 'timeoutMs: "20"': () => page(criteria, { timeoutMs: '20' }) }],
  [
    'redundancy',
    'not a string',
    {
      'redundancy: "2"': () =>
        push({ contentTopic, payload: new Uint8Array(1) }, { redundancy: '2' })
    }
  ]
]

describe('the error for a common first mistake', () => {
  for (const [parameter, cure, mistakes] of CURES) {
    for (const [name, run] of Object.entries(mistakes)) {
      it(`says how to fix ${name}`, async () => {
        const error = await failureOf('ERR_INVALID_ARGUMENT', run)
        expect(error.parameter).to.equal(parameter)
        expect(error.message).to.contain(cure)
        expect(error.message).not.to.match(/lobby|servicePeers/)
      })
    }
  }
})
