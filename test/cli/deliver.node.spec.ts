import { expect } from 'chai'
import { ConnectionError, UnsupportedError } from 'waku-light/errors'
import type { PushAttempt, PushDetails, PushReason, PushResult } from 'waku-light/light-push'
import { deliver } from '../../src/cli/deliver.ts'
import { toOutcome } from '../../src/light-push/protocols.ts'
import { useFakeClock } from '../helpers/fake-clock.ts'

describe('a line of pub --lines', () => {
  const clock = useFakeClock({ mode: 'auto' })

  /** Both functions get the seconds since the start. Returns the status, and the different timestamps that reached a node. */
  async function play(
    push: (second: number) => PushReason,
    isStored: (second: number) => boolean,
    ephemeral = false
  ): Promise<[status: string, stampedAtSeconds: number[]]> {
    const startMs = clock.nowMs
    const toSecond = (ms = clock.nowMs): number => (ms - startMs) / 1_000
    const stamps = new Set<number>()
    const { status } = await deliver({
      encode: async () => ({ contentTopic: '', payload: new Uint8Array(), ephemeral }),
      async push({ timestamp = BigInt(clock.nowMs) * 1_000_000n }): Promise<PushResult> {
        const outcome = toOutcome(push(toSecond()))
        if (outcome.reason !== 'not-sent') {
          stamps.add(toSecond(Number((timestamp as bigint) / 1_000_000n)))
        }
        const attempts = [{ ...outcome, retryHelps: true } as PushAttempt]
        const result: PushDetails = {
          status: outcome.status,
          timestamp: timestamp as bigint,
          attempts
        }
        return result as PushResult
      },
      isStored: async () => isStored(toSecond()),
      wait: () => clock.sleep(1_000).then(() => toSecond() < 1_000)
    })
    return [status, [...stamps]]
  }

  /** A node that dies before it answers, and is back after some seconds. */
  function crash(seconds: number, hasStored: boolean) {
    return [
      (second: number): PushReason =>
        second === 0 ? 'no-answer' : second < seconds ? 'not-sent' : 'accepted',
      (second: number): boolean => {
        if (second < seconds) {
          throw new ConnectionError('down')
        }
        return hasStored
      }
    ] as const
  }

  const noStore = (): never => {
    throw new UnsupportedError('no store')
  }

  it('is not sent a second time if the node stored it before it died', async () => {
    expect(await play(...crash(600, true))).to.deep.equal(['published', [0]])
  })

  it('keeps its timestamp after a short outage', async () => {
    expect(await play(...crash(5, false))).to.deep.equal(['published', [0]])
    expect(await play(crash(5, false)[0], noStore)).to.deep.equal(['published', [0]])
  })

  it('gets a new timestamp only when no store can accept the old one', async () => {
    expect(await play(...crash(15, false))).to.deep.equal(['published', [0, 23]])
    expect(await play(...crash(600, false))).to.deep.equal(['published', [0, 600]])
  })

  it('stays unknown if nobody can say whether it has left', async () => {
    expect(await play(crash(15, false)[0], noStore)).to.deep.equal(['unknown', [0]])
    expect(await play(...crash(15, false), true)).to.deep.equal(['unknown', [0]])
    expect(await play(...crash(Infinity, false))).to.deep.equal(['unknown', [0]])
  })

  it('waits for a node without relay peers, unless that node has stored it', async () => {
    const push = (second: number): PushReason => (second < 5 ? 'not-relayed' : 'accepted')
    expect(await play(push, () => false)).to.deep.equal(['published', [0]])
    expect(await play(push, () => true)).to.deep.equal(['unknown', [0]])
  })
})
