// The types of the calls that take a codec. Apps subclass, wrap and mock the clients, and that code has to see the types of a call
// without one. So these calls are generic in the codec itself, and fall back to their plain types as long as it is not known.
// The overload without a codec has the same type parameter, unused. Otherwise the parameters of a mock would get no types.

import type { Codec } from './codec.ts'

/** The type of the option `codec` while it is not known whether a call has one. */
export type MaybeCodec = Partial<Codec<unknown, never>>

/** `Typed` for a call with a codec, and `Plain` for one without. */
export type IfCodec<C, Typed, Plain> = C extends unknown
  ? MaybeCodec extends C
    ? Plain
    : Typed
  : never

/** The data that readers get from a codec. */
export type OutputOf<C> = C extends Pick<Codec<infer T, never>, 'decode'> ? T : never

/** The data that senders pass to a codec. */
export type InputOf<C> = C extends Pick<Codec<unknown, infer Input>, 'encode'> ? Input : never
