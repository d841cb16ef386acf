import type { Stream } from '@libp2p/interface'
import { expect } from 'chai'
import { hooksOf, watchTraffic } from '../../src/base/peers/transport/connection-hooks.ts'
import { MAX_LINGERING_STREAMS } from '../../src/base/peers/transport/streams.ts'
import { releaseAnswers } from '../../src/node/nagle.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { closeMemoryConnections, connectInMemory, PROTOCOL } from './helpers/memory-connection.ts'

const ROUND_TRIP_MS = 100

/** Connects to a node that answers nothing and never ends a stream. */
function connect() {
  const received: string[] = []
  const { connection, streams } = connectInMemory((stream) => {
    const index = received.push('') - 1
    stream.addEventListener('message', ({ data }) => {
      received[index] += new TextDecoder().decode(data.subarray())
    })
  })
  const createStream = (): Promise<Stream> => connection.newStream([PROTOCOL])
  releaseAnswers(connection, createStream, ROUND_TRIP_MS)
  return { connection, received, streams }
}

describe('releaseAnswers', () => {
  afterEach(closeMemoryConnections)

  it('asks for lists of protocols after a request whose answer would wait', async () => {
    const { connection, received } = connect()
    hooksOf(connection).onRequest?.(true)
    await waitFor('the last request for a list', () => received[0]?.length === 40)
    expect(received).to.deep.equal([`\x13/multistream/1.0.0\n${'\x03ls\n'.repeat(5)}`])
  })

  it('asks only if the stream is new or the node has just sent something', async () => {
    const quiet = connect()
    hooksOf(quiet.connection).onRequest?.()
    const busy = connect()
    watchTraffic(busy.connection, new EventTarget() as Stream)
    hooksOf(busy.connection).onRequest?.()
    await waitFor('a request for lists', () => busy.received.length === 1)
    expect(quiet.received).to.deep.equal([])
  })

  it('keeps few streams that the node does not end', async () => {
    const { connection, received, streams } = connect()
    for (let count = 1; count <= MAX_LINGERING_STREAMS + 3; count++) {
      hooksOf(connection).onRequest?.(true)
      await waitFor('a request for lists', () => received.length === count)
    }
    await waitFor('the oldest streams to end', () => streams().ours <= MAX_LINGERING_STREAMS)
  })
})
