// The behaviours of earlier releases of waku-light-sdk that give another result today. CHANGELOG.md tells users about them.
import { TOPIC } from '../../sdk/test/rig.ts'

/** By the name of a behaviour: why it may differ, and what it gives today. */
type Exceptions = Record<string, readonly [reason: string, today: unknown]>

const CONTRADICTED = 'abe9f3f does the opposite, and apps for it can depend on that'
const MERE_FAILURE = 'the release only failed there, where apps for the other one work'

export const OF_3108709: Exceptions = {
  'returns a closed stream from dial': [CONTRADICTED, [true, false]],
  'refuses a decoder without routing info at once': [MERE_FAILURE, TOPIC],
  'returns false for unsubscribing a decoder that is not subscribed, and keeps the others': [
    CONTRADICTED,
    [true, 'a']
  ],
  'reports an encoder that returns nothing': [CONTRADICTED, [0, 'Generic error']],
  'sends to one node': ['apps for abe9f3f count on two successes, and readers get one message', 2],
  'throws for a query at an unknown node': [CONTRADICTED, []],
  'ends an ordered query with the message for which the callback returns true': [
    'that was a wrong result: apps need the rest of the page',
    ['0', '1', '2']
  ]
}

export const OF_ABE9F3F: Exceptions = {
  'remembers a node that was hung up, and returns to it if there is no other': [
    MERE_FAILURE, // It threw for a text that is no node.
    [true, true, true]
  ],
  'returns an open stream from dial, of the first protocol that the node offers': [
    MERE_FAILURE, // It threw for an empty list of protocols.
    [
      ['store-query', false],
      ['store-query', false],
      ['lightpush', false],
      'throws',
      ['store-query', false]
    ]
  ],
  'sends to as many nodes as numPeersToUse says, and ignores that of lightPush': [
    'an app for 3108709 gets the three nodes that it asks for, and no app gets fewer',
    [[2], [3], [1], [3]]
  ],
  'lists a failure for each node that has not taken a message, also beside a success': [
    'apps for 3108709 send again after any failure',
    [
      [1],
      [1],
      [0, 'Payload is empty 0', 'Payload is empty 1'],
      [0, 'Remote peer rejected 0', 'Remote peer rejected 1'],
      [0, 'No peer available -1']
    ]
  ],
  'refuses no decoders, and decoders of several shards, in one call of filter': [
    MERE_FAILURE,
    ['Cannot subscribe with 0 decoders.', 'Cannot unsubscribe with 0 decoders.', false, false]
  ],
  'calls back with undefined if a decoder returns that, and not if it throws': [
    'any stranger could crash a callback that was written for 3108709',
    ['a']
  ],
  'looks up hashes with any decoders, and with nothing else': [
    MERE_FAILURE,
    [[undefined], ['0'], [['0']], [['0']]]
  ],
  'calls back with whole pages, and ends if the last call to finish returns true': [
    'apps for 3108709 count on one call at a time, and no app on a true that may be ignored',
    ['012', '345', '012', '34!5', '012', '345', '012', '345!']
  ],
  'yields undefined for each message with includeData: false': [
    'apps for 3108709 read the messages, and the others can still count them',
    [['0']]
  ]
}
