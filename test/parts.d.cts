export interface Part {
  readonly name: string
  readonly paths: readonly string[]
  readonly quick?: readonly string[]
  readonly long?: readonly string[]
}

export const PARTS: readonly Part[]
