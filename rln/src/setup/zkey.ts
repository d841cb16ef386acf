// Rewrites the crate's proving key from arkworks' layout into the .zkey layout, the only one that zerokit's WebAssembly reads.
import { fromLittleEndian, ORDER, toLittleEndian } from '../field.ts'

/** The modulus of BN254's coordinates. */
const MODULUS = 21888242871839275222246405745257275088696311157297823662689037894645226208583n
const INFINITY_FLAG = 0x40
const GROTH16 = 1

class KeyReader {
  #rest: Uint8Array

  constructor(bytes: Uint8Array) {
    this.#rest = bytes
  }

  bytes(length: number): Uint8Array {
    const taken = this.#rest.subarray(0, length)
    this.#rest = this.#rest.subarray(length)
    return taken
  }

  number(length: number): bigint {
    return fromLittleEndian(this.bytes(length))
  }

  list<T>(readItem: () => T): T[] {
    return Array.from({ length: Number(this.number(8)) }, readItem)
  }

  /** Returns a point in Montgomery form, without its two flag bits. Infinity is all zeros. */
  point(coordinates: number): Uint8Array {
    const isInfinity = ((this.#rest[32 * coordinates - 1] ?? 0) & INFINITY_FLAG) !== 0
    const values = Array.from({ length: coordinates }, () => BigInt.asUintN(254, this.number(32)))
    return Buffer.concat(
      values.map((value) => toLittleEndian(isInfinity ? 0 : (value << 256n) % MODULUS))
    )
  }
}

export function toZkey(arkzkey: Uint8Array): Uint8Array<ArrayBuffer> {
  const key = new KeyReader(arkzkey)
  const g1 = (): Uint8Array => key.point(2)
  const g2 = (): Uint8Array => key.point(4)
  const [alpha1, beta2, gamma2, delta2, ic, beta1, delta1] = [
    g1(),
    g2(),
    g2(),
    g2(),
    key.list(g1),
    g1(),
    g1()
  ]
  const [a, b1, b2, h, l] = [key.list(g1), key.list(g1), key.list(g2), key.list(g1), key.list(g1)]
  key.bytes(6 * 8) // Counts that the lists repeat.
  const coefficients = readCoefficients(key, ic.length)
  const header = [
    ...[MODULUS, ORDER].flatMap((prime) => [uint32(32), toLittleEndian(prime)]),
    ...[a.length, ic.length - 1, h.length].map(uint32),
    ...[alpha1, beta1, beta2, gamma2, delta1, delta2]
  ]
  const sections = [[uint32(GROTH16)], header, ic, coefficients, a, b1, b2, l, h].map((parts) =>
    Buffer.concat(parts)
  )
  return Buffer.concat([
    Buffer.from('zkey'),
    uint32(1),
    uint32(sections.length),
    ...sections.flatMap((section, index) => [
      uint32(index + 1),
      toLittleEndian(section.length, 8),
      section
    ])
  ])
}

function readCoefficients(key: KeyReader, publicValues: number): Uint8Array[] {
  const readMatrix = (): { factor: bigint; position: number }[][] =>
    key.list(() => key.list(() => ({ factor: key.number(32), position: Number(key.number(8)) })))
  // A .zkey also has a row for each public value, which arkworks leaves out.
  const publicRows = Array.from({ length: publicValues }, (_, position) => [
    { factor: 1n, position }
  ])
  const entries = [[...readMatrix(), ...publicRows], readMatrix()].flatMap((rows, matrix) =>
    rows.flatMap((terms, row) =>
      terms.map(({ factor, position }) =>
        Buffer.concat([
          ...[matrix, row, position].map(uint32),
          toLittleEndian((factor << 512n) % ORDER)
        ])
      )
    )
  )
  return [uint32(entries.length), ...entries]
}

function uint32(value: number): Uint8Array {
  return toLittleEndian(value, 4)
}
