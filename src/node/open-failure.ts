/** Causes by the code of Node's error. The texts are fixed, so that nothing a server sends gets into an error. */
const CAUSES: readonly (readonly [RegExp, string])[] = [
  [/^ECONNREFUSED$/, 'the node is not running, or the port is wrong'],
  [/^ENOTFOUND$/, 'the host name was not found'],
  [/^EAI_/, 'the host name could not be looked up'],
  [/^E(HOST|NET)UNREACH$/, 'there is no route to the host'],
  [/^(ETIMEDOUT|UND_ERR_\w+_TIMEOUT)$/, 'the host did not respond'],
  [/^UND_ERR_SOCKS5_REPLY_\d/, 'the proxy could not connect to the node'],
  [/^UND_ERR_SOCKS5_AUTH/, 'the proxy needs a valid username and password'],
  [/^UND_ERR_SOCKS5_VERSION$/, 'the proxy does not support SOCKS5'],
  [/^CERT_HAS_EXPIRED$/, 'the certificate has expired'],
  [/^CERT_NOT_YET_VALID$/, 'the certificate is not valid yet'],
  [/^ERR_TLS_CERT_ALTNAME_INVALID$/, 'the certificate is for a different host name'],
  [/SELF_SIGNED/, 'the certificate is self-signed'],
  [/^UNABLE_TO_(VERIFY|GET_ISSUER)/, "the certificate's issuer is not trusted"],
  [/^ERR_SSL_(WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG)$/, 'the port does not use TLS'],
  [/^ERR_SSL_/, 'the TLS handshake failed'],
  [
    /^(ECONNRESET|EPIPE|UND_ERR_SOCKET|HPE_\w+)$/,
    "the server sent no HTTP response; check that this is the node's WebSocket port, that the scheme (ws:// or wss://) is right, and that the node has not reached its connection limit"
  ]
]

/** The fields of Node's errors that say what has failed, and where. */
interface SocketError {
  readonly code?: unknown
  readonly name?: unknown
  readonly hostname?: unknown
  readonly port?: unknown
  /** One for each IP address of a host. */
  readonly errors?: readonly SocketError[]
}

/** Says why a websocket does not open, given a call of undici to its handler. Returns undefined if the call is no failure. */
export function describeOpenFailure(
  method: string,
  args: readonly unknown[],
  url: string
): string | undefined {
  if (/^on(Headers|ResponseStart)$/.test(method)) {
    const status = args.find((value) => typeof value === 'number') ?? 0
    return status < 200 ? undefined : `${describeStatus(status)} (HTTP ${status})`
  }
  if (!/^on(Response)?Error$/.test(method)) {
    return undefined
  }
  const error = (args.at(-1) ?? {}) as SocketError
  const { code, name } = error
  const known = name === 'HTTPParserError' ? 'HPE_INVALID' : code
  if (typeof known !== 'string') {
    return undefined
  }
  return isElsewhere(error, new URL(url))
    ? `the proxy cannot be reached (${known})`
    : describeCode(known)
}

/** True if an error names another host or port than the URL does. The app's dispatcher has then tried to reach a proxy. */
function isElsewhere(error: SocketError, url: URL): boolean {
  const ownPort = url.port || (url.protocol === 'wss:' ? 443 : 80)
  const { hostname = url.hostname, port = ownPort } = error.errors?.[0] ?? error
  return hostname !== url.hostname || Number(port) !== Number(ownPort)
}

/** Adds the likely cause to the code of Node's error. */
export function describeCode(code: string): string {
  const cause = CAUSES.find(([pattern]) => pattern.test(code))?.[1]
  return cause === undefined ? code : `${cause} (${code})`
}

function describeStatus(status: number): string {
  if (status === 401 || status === 403 || status === 429) {
    return 'the server rejected this client'
  }
  return status >= 500
    ? 'the server is overloaded, or is a proxy that cannot reach the node'
    : "the server rejected the WebSocket upgrade; the path may be wrong, or this may be the node's admin port"
}
