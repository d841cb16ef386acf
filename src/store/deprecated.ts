import { definedOnly } from '../base/lib/checks.ts'
import type { WakuMessage } from '../base/message/message.ts'
import { legacySortKey } from '../base/message/order.ts'
import type { MessagePage } from './model/page.ts'
import type { StoreProtocol } from './model/protocol-version.ts'
import type { WalkStrategy } from './walk/strategy.ts'

/** @deprecated Use {@link WalkStrategy}. */
export type Walker<Page extends MessagePage = MessagePage> = WalkStrategy<Page>

/** @deprecated Use {@link SortKey}. */
export interface OrderKey {
  readonly time: bigint
  readonly tie: Uint8Array<ArrayBuffer>
}

/** @deprecated Use {@link StoreProtocol}. */
export interface StoreGeneration extends Omit<StoreProtocol, 'sortKey'> {
  /** @deprecated Use `sortKey`. */
  orderKey(message: WakuMessage, messageHash: Uint8Array<ArrayBuffer>): OrderKey
}

/** Deprecated options for {@link StoreClient}. */
export interface DeprecatedStoreInit {
  /** @deprecated Use `protocols`. */
  readonly generations?: readonly StoreGeneration[] | undefined
  /** @deprecated Use fake timers in tests. */
  readonly sleep?: ((ms: number, signal: AbortSignal) => Promise<void>) | undefined
  /** @deprecated Use fake timers in tests. */
  readonly now?: (() => number) | undefined
}

export function upgradeInit<Init extends DeprecatedStoreInit>(init: Init): Init {
  const { generations, sleep, now, ...rest } = init
  const protocols = generations?.map(toProtocol)
  return { protocols, platform: definedOnly({ sleep, now }), ...rest } as unknown as Init
}

/** Translates `walker` to `strategy`. */
export function upgradeWalker<Options extends { readonly walker?: Walker | undefined }>(
  options: Options
): Options {
  const { walker, ...rest } = options
  return { strategy: walker, ...rest } as unknown as Options
}

export function upgradeSourcesOptions<
  Options extends { readonly walker?: Walker | undefined; readonly patienceMs?: number | undefined }
>(options: Options): Options {
  const { patienceMs, ...rest } = upgradeWalker(options)
  return { nodeTimeoutMs: patienceMs, ...rest } as unknown as Options
}

export const orderByHash: StoreGeneration['orderKey'] = ({ timestamp = 0n }, tie) => ({
  time: timestamp,
  tie
})

export const orderByDigest: StoreGeneration['orderKey'] = (message) =>
  orderByHash(message, new Uint8Array(legacySortKey(message).messageHash))

function toProtocol(generation: StoreGeneration): StoreProtocol {
  return {
    ...generation,
    encode: (query, requestId) => generation.encode(query, requestId),
    decode: (bytes, context) => generation.decode(bytes, context),
    sortKey(message) {
      const { time, tie } = generation.orderKey(message, message.messageHash)
      return { timestamp: time, messageHash: tie }
    }
  }
}
