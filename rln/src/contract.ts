import { messageOf, RlnError } from './errors.ts'
import type { Credential } from './keystore.ts'
import type { MembershipSource } from './membership.ts'

const SELECTORS = {
  getMembershipInfo: '0x3a7592f0',
  getMerkleProof: '0x00ffef23',
  getRecentRoots: '0xe63337c3',
  membershipExpirationTimestamp: '0x3345b520'
} as const

/** Reads memberships from the contract that the keystore names. Errors show only the host, because RPC URLs often hold a key. */
export function createContractSource(
  url: URL,
  { chainId, address }: Pick<Credential, 'chainId' | 'address'>
): MembershipSource {
  async function call(
    name: keyof typeof SELECTORS,
    signal: AbortSignal,
    argument?: bigint
  ): Promise<bigint[]> {
    const data = SELECTORS[name] + (argument?.toString(16).padStart(64, '0') ?? '')
    const words = (await request(url, 'eth_call', [{ to: address, data }, 'latest'], signal)).match(
      /.{64}/g
    )
    if (words === null) {
      throw new RlnError(
        'ERR_RLN_WRONG_CHAIN',
        `the chain at ${url.host} has no membership contract at ${address}`
      )
    }
    return words.map((word) => BigInt(`0x${word}`))
  }

  return {
    async getMembership(commitment, signal) {
      const found = BigInt(`0x0${await request(url, 'eth_chainId', [], signal)}`)
      if (found !== chainId) {
        throw new RlnError(
          'ERR_RLN_WRONG_CHAIN',
          `the membership is on chain ${chainId}, but ${url.host} serves chain ${found}`
        )
      }
      const [limit = 0n, index = 0n] = await call('getMembershipInfo', signal, commitment)
      if (limit === 0n) {
        return undefined
      }
      const [path, [expiresAt]] = await Promise.all([
        call('getMerkleProof', signal, index),
        call('membershipExpirationTimestamp', signal, commitment)
      ])
      return {
        limit: Number(limit),
        index: Number(index),
        path,
        expiresAtMs: Number(expiresAt) * 1000
      }
    },
    getRoots: (signal) => call('getRecentRoots', signal)
  }
}

/** Resolves with the hex digits of the result. */
async function request(
  url: URL,
  method: string,
  params: unknown[],
  signal: AbortSignal
): Promise<string> {
  try {
    const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params })
    const response = await fetch(url, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body,
      signal
    })
    if (!response.ok) {
      await response.body?.cancel()
      throw new Error(`HTTP status ${response.status}`)
    }
    const { result, error } = ((await response.json().catch(() => null)) ?? {}) as {
      result?: unknown
      error?: { message?: string }
    }
    if (typeof result !== 'string' || !/^0x[\da-f]{0,4096}$/i.test(result)) {
      throw new Error(error?.message ?? 'the response is not a valid JSON-RPC result')
    }
    return result.slice(2)
  } catch (error) {
    signal.throwIfAborted()
    // No cause, which could quote the URL.
    throw new RlnError(
      'ERR_RLN_RPC',
      `${method} failed at ${url.host}: ${hideKey(messageOf(error), url).slice(0, 200)}`
    )
  }
}

/** Providers quote the key that they refuse. Any longer part of the path or query may be one. */
function hideKey(text: string, { pathname, search, searchParams }: URL): string {
  return [...(pathname + search).split(/[/?&=]/), ...searchParams.values()]
    .filter((part) => part.length > 4)
    .reduce((hidden, part) => hidden.replaceAll(part, '…'), text)
}
