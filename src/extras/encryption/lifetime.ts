import { encodeText, isSame } from '../../base/lib/bytes.ts'
import { skipBinding } from './binding.ts'

/** Random padding starts so once in 2^63 messages. */
const LASTING = /* @__PURE__ */ encodeText('wlstays1')
const EPHEMERAL = /* @__PURE__ */ encodeText('wlbrief1')

/**
 * Says whether a message is ephemeral, because anybody can change the flag of a copy. It follows the stamp and the binding in the
 * padding, where earlier releases expect random bytes.
 */
export function createLifetime(ephemeral: boolean | undefined): Uint8Array {
  return ephemeral === undefined ? new Uint8Array() : ephemeral ? EPHEMERAL : LASTING
}

/** Returns whether a message is ephemeral, or undefined if its padding does not say. */
export function readLifetime(padding: Uint8Array): boolean | undefined {
  const lifetime = skipBinding(padding).subarray(0, LASTING.length)
  return [true, false].find((ephemeral) => isSame(lifetime, createLifetime(ephemeral)))
}
