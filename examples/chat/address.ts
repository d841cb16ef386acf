// What the example pages read from their address, which people type and paste.

/** Returns every `node`. One may list several addresses, as they stand in a configuration file. */
export function readNodes(parameters: URLSearchParams): string[] {
  return parameters
    .getAll('node')
    .map((list) => list.replace(/\p{Cf}/gu, ''))
    .map((list) => list.replace(/(^|\s)(#|\/\/\s).*/g, '')) // a comment
    .map((list) => list.replace(/\s*(\/p2p\/)\s*(?=\w{4})/gi, '$1')) // A peer id stays with its address.
    .flatMap((list) => list.split(/[\s,;"'`“”‘’]+/))
    .filter((node) => /\w/.test(node))
}

/** Keyboards spell "é" in two ways, which would be two topics. */
export function cleanName(typed: string): string {
  return typed
    .replace(/[\u00ad\u200b\u2060]/g, '')
    .trim()
    .replace(/^#\s*/, '')
    .normalize()
}
