// Evaluates graph.bin, the circuit as a list of operations. zerokit's WebAssembly leaves this step to its caller.
import { reader } from 'protons-runtime'
import { fromLittleEndian, ORDER } from './field.ts'

export interface CircuitInputs {
  readonly secret: bigint
  readonly limit: number
  readonly index: number
  readonly path: readonly bigint[]
  readonly messageId: number
  readonly x: bigint
  readonly externalNullifier: bigint
}

type Step = (values: readonly bigint[], inputs: readonly bigint[]) => bigint

const MAGIC_BYTES = 14
const OPERATIONS: Readonly<Record<number, (a: bigint, b: bigint) => bigint>> = {
  0: (a, b) => (a * b) % ORDER,
  2: (a, b) => (a + b) % ORDER,
  3: (a, b) => (a - b + ORDER) % ORDER,
  16: (a, b) => a >> b,
  18: (a, b) => a & b
}

/** Returns the function that computes a witness. It knows only what the one graph with the expected hash uses. */
export function parseGraph(graph: Uint8Array): (inputs: CircuitInputs) => bigint[] {
  const length = Number(fromLittleEndian(graph.subarray(MAGIC_BYTES, MAGIC_BYTES + 8)))
  const records = reader(graph.subarray(MAGIC_BYTES + 8))
  const steps = Array.from({ length }, () => parseStep(records.bytes()))
  const packed = reader(firstField(records.bytes()))
  const outputs: number[] = []
  while (packed.pos < packed.len) {
    outputs.push(packed.uint32())
  }
  return (given) => {
    const { x, externalNullifier, secret, limit, messageId, path } = given
    const inputs = [
      1,
      x,
      externalNullifier,
      secret,
      limit,
      messageId,
      ...path,
      ...toSides(given)
    ].map(BigInt)
    const values: bigint[] = []
    for (const step of steps) {
      values.push(step(values, inputs))
    }
    return outputs.map((position) => values[position] ?? 0n)
  }
}

/** For each level of the tree, 1 if the member is on the right. */
export function toSides({ index, path }: CircuitInputs): number[] {
  return path.map((_, level) => (index >> level) & 1)
}

function parseStep(record: Uint8Array): Step {
  const kind = reader(record).uint32() >> 3
  const body = firstField(record)
  if (kind === 2) {
    const constant = fromLittleEndian(firstField(firstField(body)))
    return () => constant
  }
  const [, first = 0, left = 0, right = 0] = numberFields(body)
  if (kind === 1) {
    return (_, inputs) => inputs[first] ?? 0n
  }
  const operation = OPERATIONS[first]
  if (kind !== 4 || operation === undefined) {
    throw new Error(`the circuit graph contains an unknown operation ${kind}/${first}`)
  }
  return (values) => operation(values[left] ?? 0n, values[right] ?? 0n)
}

function firstField(message: Uint8Array): Uint8Array {
  return message.length === 0 ? message : reader(message.subarray(1)).bytes()
}

function numberFields(message: Uint8Array): number[] {
  const input = reader(message)
  const fields: number[] = []
  while (input.pos < input.len) {
    fields[input.uint32() >> 3] = input.uint32()
  }
  return fields
}
