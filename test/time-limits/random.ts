/** Draws from a seeded sequence (xorshift). */
export class Random {
  #state: number

  constructor(seed: number) {
    this.#state = Math.imul(seed ^ (seed >>> 15), 0x9e3779b1) | 1
    this.#state ^= seed << 20
    this.fill(new Uint8Array(8)) // The first values of neighbouring seeds are alike.
  }

  /** Like `Math.random`. */
  readonly next = (): number => {
    this.#state ^= this.#state << 13
    this.#state ^= this.#state >>> 17
    this.#state ^= this.#state << 5
    return (this.#state >>> 0) / 2 ** 32
  }

  /** Includes both bounds. */
  integer(min: number, max: number): number {
    return min + Math.floor(this.next() * (max - min + 1))
  }

  chance(probability: number): boolean {
    return this.next() < probability
  }

  pick<const T>(choices: readonly T[]): T {
    return choices[this.integer(0, choices.length - 1)] as T
  }

  fill(bytes: Uint8Array): void {
    for (let index = 0; index < bytes.length; index++) {
      bytes[index] = this.next() * 256
    }
  }
}
