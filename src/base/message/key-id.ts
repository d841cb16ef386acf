/** Makes a `keyId` whose second part changes without changing which messages the codec can read, as with a new signing key. */
export function joinKeyId(reading: string, writing: string): string {
  return `${reading}+writes-${writing}`
}

/** Returns the part of a `keyId` that says which messages its codec can read. A codec that wraps another one may have added to it. */
export function toReaderId(keyId: string | undefined): string {
  return String(keyId ?? '').replace(/\+writes-[\da-f]{32}/g, '')
}
