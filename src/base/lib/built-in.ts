/** The parts of Node's modules that code for all platforms uses if they are there. */
interface BuiltIns {
  'node:crypto': {
    createHash(name: string): { update(bytes: Uint8Array): unknown; digest(): Uint8Array }
    createCipheriv(name: string, key: Uint8Array, nonce: Uint8Array, options: object): unknown
  }
  'node:net': object
}

/**
 * Returns a module of Node.js, or undefined where there is none. An import would fail in a page, and
 * in Next's edge runtime, `process.getBuiltinModule` exists but throws.
 */
export function findBuiltIn<Name extends keyof BuiltIns>(name: Name): BuiltIns[Name] | undefined {
  try {
    // eslint-disable-next-line no-restricted-properties -- this is the one place
    return globalThis.process?.getBuiltinModule?.(name) as BuiltIns[Name] | undefined
  } catch {
    return undefined
  }
}
