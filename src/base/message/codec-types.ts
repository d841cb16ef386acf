// The types of the calls that take a codec. Apps subclass, wrap and mock the clients, and that code has to see the types of a call
// without one. So these calls are generic in the codec itself, and fall back to their plain types as long as it is not known.
// The overload without a codec has the same type parameter, unused. Otherwise the parameters of a mock would get no types.

import type { Codec } from './codec.ts'

/** The type of the `codec` option in code that works both with and without a codec. */
export type MaybeCodec = Partial<Codec<unknown, never>>

/** `Typed` for a call with a codec, and `Plain` for one without. */
export type IfCodec<C, Typed, Plain> = C extends unknown
  ? MaybeCodec extends C
    ? Plain
    : Typed
  : never

/** The type of the decoded data that the codec `C` returns. */
export type OutputOf<C> = C extends Pick<Codec<infer T, never>, 'decode'> ? T : never

/** The type of the data that the codec `C` accepts for encoding. */
export type InputOf<C> = C extends Pick<Codec<unknown, infer Input>, 'encode'> ? Input : never
