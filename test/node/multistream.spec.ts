import type { MessageStream } from '@libp2p/interface'
import { multiaddrConnectionPair } from '@libp2p/utils'
import { expect } from 'chai'
import { Uint8ArrayList } from 'uint8arraylist'
import { encodeNegotiation, Negotiation } from '../../src/node/multistream.ts'

const PROTOCOL = '/waku-light/test/1.0.0'
const ANSWER = Uint8Array.of(3, 9, 8, 7)

const text = (line: string): Uint8Array =>
  Uint8Array.of(line.length + 1, ...new TextEncoder().encode(`${line}\n`))
const bytes = (...parts: Uint8Array[]): Uint8Array =>
  Uint8Array.from(parts.flatMap((part) => [...part]))

const HEADER = text('/multistream/1.0.0')
const REFUSAL = bytes(HEADER, text('na'))

describe('Negotiation', () => {
  /** Negotiates on one end of a stream in memory. */
  function negotiate(
    protocol = PROTOCOL,
    mayLackHeader = false
  ): {
    readonly negotiation: Negotiation
    readonly received: () => number[]
    readonly outcomes: (Error | undefined)[]
    readonly sent: number[]
    readonly ours: MessageStream
    receive(data: Uint8Array): void
  } {
    const [ours, theirs] = multiaddrConnectionPair({ capacity: 1000 })
    const received = new Uint8ArrayList()
    const outcomes: (Error | undefined)[] = []
    const sent: number[] = []
    const send = ours.send.bind(ours)
    ours.send = (data) => {
      sent.push(...data.subarray())
      return send(data)
    }
    theirs.addEventListener('message', () => undefined)
    const negotiation = new Negotiation(
      ours,
      protocol,
      (error) => void outcomes.push(error),
      mayLackHeader
    )
    ours.addEventListener('message', ({ data }) => received.append(data))
    return {
      negotiation,
      outcomes,
      sent,
      ours,
      received: () => [...received.subarray()],
      receive: (data) => (ours as unknown as { onData(data: Uint8Array): void }).onData(data)
    }
  }

  it('removes the reply and delivers the data behind it, wherever they are split', () => {
    const whole = bytes(encodeNegotiation(PROTOCOL), ANSWER)
    for (let cut = 0; cut <= whole.length; cut++) {
      const { negotiation, receive, received, outcomes } = negotiate()
      negotiation.send()
      expect(negotiation.state).to.equal('pending')
      receive(whole.subarray(0, cut))
      expect(negotiation.state, String(cut)).to.equal(
        cut < encodeNegotiation(PROTOCOL).length ? 'pending' : 'agreed'
      )
      receive(whole.subarray(cut))
      expect(received(), String(cut)).to.deep.equal([...ANSWER])
      expect(outcomes).to.deep.equal([undefined])
    }
  })

  it('accepts a reply on a socket whose header has come before anything listened', () => {
    for (const mayLackHeader of [true, false]) {
      for (const header of [HEADER, new Uint8Array()]) {
        const { negotiation, receive, received } = negotiate(PROTOCOL, mayLackHeader)
        negotiation.send()
        receive(header)
        receive(bytes(text(PROTOCOL), ANSWER))
        const isValid = mayLackHeader || header === HEADER
        expect(negotiation.state).to.equal(isValid ? 'agreed' : 'invalid')
        expect(received()).to.deep.equal(isValid ? [...ANSWER] : [])
      }
    }
  })

  it('accepts a reply that arrives byte by byte', () => {
    const { negotiation, receive, received } = negotiate()
    negotiation.send()
    for (const byte of bytes(encodeNegotiation(PROTOCOL), ANSWER)) {
      receive(Uint8Array.of(byte))
    }
    expect(received()).to.deep.equal([...ANSWER])
  })

  it('recognises a refusal wherever it is split, and delivers nothing', () => {
    for (let cut = 0; cut < REFUSAL.length; cut++) {
      const { negotiation, receive, received, outcomes } = negotiate()
      negotiation.send()
      receive(REFUSAL.subarray(0, cut))
      expect(negotiation.state, String(cut)).to.equal('pending')
      receive(REFUSAL.subarray(cut))
      expect(negotiation.state, String(cut)).to.equal('refused')
      expect(outcomes[0]).to.include({ name: 'UnsupportedProtocolError' })
      expect(received()).to.deep.equal([])
    }
  })

  it('rejects any other reply', () => {
    for (const wrong of [
      Uint8Array.of(0),
      ANSWER,
      text('/multistream/2.0.0'),
      text('na'),
      bytes(HEADER, text('no')),
      bytes(HEADER, text('/waku-light/test/1.0.1')),
      bytes(HEADER, HEADER)
    ]) {
      const { negotiation, receive, received, outcomes } = negotiate()
      negotiation.send()
      receive(wrong)
      expect(negotiation.state, String(wrong)).to.equal('invalid')
      expect(outcomes).to.have.length(1)
      expect(outcomes[0]).to.include({ code: 'ERR_PROTOCOL_VIOLATION', detail: 'negotiation' })
      expect(received()).to.deep.equal([])
    }
  })

  it('sends the negotiation in one piece with the next data, once', () => {
    const { negotiation, sent, ours } = negotiate()
    negotiation.sendWithNext()
    expect(sent).to.deep.equal([])
    expect(negotiation.state).to.equal('unsent')
    ours.send(ANSWER)
    ours.send(ANSWER)
    expect(sent).to.deep.equal([...encodeNegotiation(PROTOCOL), ...ANSWER, ...ANSWER])
    expect(negotiation.state).to.equal('pending')
  })

  it('stays unsent if sending the data fails', () => {
    const { negotiation, ours } = negotiate()
    ours.abort(new Error('gone'))
    negotiation.sendWithNext()
    expect(() => ours.send(ANSWER)).to.throw()
    expect(negotiation.state).to.equal('unsent')
  })

  it('accepts a reply that arrives before the negotiation was sent', () => {
    const { negotiation, receive } = negotiate()
    receive(encodeNegotiation(PROTOCOL))
    negotiation.send()
    expect(negotiation.state).to.equal('agreed')
  })

  it('tells a peer that delays the end of its reply from a busy page', () => {
    const { now } = performance
    const delayOf = (sentAtMs: number, firstAtMs: number, lastAtMs: number): number => {
      let timeMs = sentAtMs
      performance.now = () => timeMs
      const { negotiation, receive } = negotiate()
      negotiation.send()
      timeMs = firstAtMs
      receive(HEADER)
      timeMs = lastAtMs
      receive(text(PROTOCOL))
      return negotiation.replyDelayMs
    }
    try {
      expect(delayOf(1_000, 1_100, 1_200)).to.equal(100)
      expect(delayOf(1_000, 1_100, 1_140)).to.equal(0)
    } finally {
      performance.now = now
    }
  })

  it('encodes the length of long protocol ids in two bytes', () => {
    const long = `/${'x'.repeat(200)}`
    const proposal = encodeNegotiation(long)
    expect([...proposal.subarray(HEADER.length, HEADER.length + 2)]).to.deep.equal([
      202 - 128 + 128,
      1
    ])
    const { negotiation, receive } = negotiate(long)
    negotiation.send()
    receive(proposal)
    expect(negotiation.state).to.equal('agreed')
  })
})
