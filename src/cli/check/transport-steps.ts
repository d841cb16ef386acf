import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { isIP } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { wallNow } from '../../base/lib/async/clock.ts'
import type { Context } from '../context.ts'
import {
  askForWebSocket,
  type Endpoint,
  guessAdminPort,
  guessProtocol,
  openTcp,
  openTls,
  type Route,
  speaksLibp2p
} from './probes.ts'
import { Fault, type Steps } from './steps.ts'

const FIREWALL = 'Check the host and the port, and that no firewall is blocking the connection.'
const OTHER_PORT = "Use the port of the node's /ws or /wss address."
const UPGRADE =
  'Check the path and the port. A proxy must use HTTP/1.1 and forward the Upgrade and Connection headers.'

const LIMITS =
  '--max-connections or --max-connections-per-address (and set --trusted-proxy if the node is behind a proxy)'
const FULL = `If the address is right, the node may have reached its connection limit; raise ${LIMITS}.`

/** Repeats the last of the checks. Throws a {@link Fault} if it fails now. */
export type Probe = (signal: AbortSignal) => Promise<unknown>

/** Checks name, port, and TLS and websocket or plain TCP, each with a connection of its own. */
export async function checkTransport(
  { environment }: Context,
  steps: Steps,
  endpoint: Endpoint,
  origin: string | undefined
): Promise<Probe> {
  const { host, port } = endpoint
  const { lookUp = lookUpInSystem } = environment
  let ips: readonly string[] = [host]
  let route: Route = { ...endpoint, ip: host }
  await steps.run(
    'name',
    'Check the spelling, and that the name has an A or AAAA record.',
    async (signal) => {
      if (isIP(host)) {
        return `${host} is an IP address`
      }
      const aborted = once(signal, 'abort').then(() => Promise.reject(signal.reason))
      ips = await Promise.race([lookUp(host), aborted]).catch((error: NodeJS.ErrnoException) => {
        throw new Error(`cannot resolve ${host} (${error.code})`)
      })
      return `${host} resolves to ${ips.join(', ')}`
    }
  )
  await steps.run('port', FIREWALL, async (signal) => {
    const tries = ips.map((ip) => openTcp({ ...endpoint, ip }, signal).then(() => ip))
    route = {
      ...endpoint,
      ip: await Promise.any(tries).catch((all: AggregateError) => explainPort(all, port))
    }
    return `${port} is open at ${route.ip}`
  })
  if (!endpoint.isWebSocket) {
    return await checkPlainTcp(steps, route, origin)
  }
  if (endpoint.isSecure) {
    await steps.run('tls', OTHER_PORT, async (signal) => {
      const socket = await openTls(route, signal).catch((error: Error) =>
        explainSilence(route, error, signal)
      )
      return checkCertificate(socket, host)
    })
  }
  const probe = async (signal: AbortSignal): Promise<string> => {
    const response = await askForWebSocket(route, origin, signal).catch((error: Error) =>
      explainSilence(route, error, signal)
    )
    if (response.statusCode !== 101) {
      throw await explainStatus(route, response, origin, signal)
    }
    return `${endpoint.url.href} accepts connections${origin ? ` from ${origin}` : ''}`
  }
  await steps.run('websocket', OTHER_PORT, probe)
  return probe
}

async function checkPlainTcp(
  steps: Steps,
  route: Route,
  origin: string | undefined
): Promise<Probe> {
  const advice = "Use the port of the node's plain TCP address."
  const probe = async (signal: AbortSignal): Promise<string> => {
    if (await speaksLibp2p(route, signal)) {
      return 'the port speaks libp2p'
    }
    signal.throwIfAborted()
    const protocol = await guessProtocol(route, signal)
    if (protocol === 'tls') {
      throw new Fault('the port expects TLS', 'If it is a WebSocket port, add /wss after the port.')
    }
    if (protocol === 'http') {
      throw (
        (await explainAdminPort(route, signal)) ??
        new Fault(
          'the port responded with HTTP instead of libp2p',
          'If it is a WebSocket port, add /ws after the port.'
        )
      )
    }
    throw new Fault('the server closed the connection or uses a different protocol', FULL)
  }
  await steps.run('tcp', advice, probe)
  await steps.run('websocket', advice, async () => ({
    status: origin === undefined ? 'warn' : 'failed',
    detail: 'not available: browsers cannot connect to a plain TCP address',
    advice:
      'Bots and this command can use TCP. Browsers need a wss address, either on this node or on one of its relay peers.'
  }))
  return probe
}

async function lookUpInSystem(host: string): Promise<string[]> {
  return (await lookup(host, { all: true })).map(({ address }) => address)
}

function explainPort({ errors }: AggregateError, port: number): never {
  const codes = (errors as NodeJS.ErrnoException[]).map(({ code }) => code)
  if (codes.includes('ECONNREFUSED')) {
    throw new Fault(
      `nothing is listening on port ${port}`,
      'Start the node, or correct the port. A node that listens on 127.0.0.1 cannot be reached from other machines.'
    )
  }
  throw new Error(`port ${port} cannot be reached (${[...new Set(codes)].join(', ')})`)
}

/** Explains why a port gave no answer in the protocol of the address. */
async function explainSilence(
  route: Route,
  error: NodeJS.ErrnoException,
  signal: AbortSignal
): Promise<never> {
  signal.throwIfAborted()
  const protocol = await guessProtocol(route, signal)
  if (protocol === 'libp2p') {
    throw new Fault("this is libp2p's plain TCP port, not a WebSocket port", OTHER_PORT)
  }
  if (protocol === 'tls' && !route.isSecure) {
    throw expectsTls()
  }
  if (protocol === 'http' && route.isSecure) {
    throw (
      (await explainAdminPort({ ...route, isSecure: false }, signal)) ??
      new Fault(
        'the port does not speak TLS',
        "Use ws:// instead of wss://, or use the node's TLS port."
      )
    )
  }
  const { code = error.message } = error
  throw protocol === undefined && /^(ECONNRESET|EPIPE)$/.test(code)
    ? new Fault(
        `the server accepted the connection, then closed it without responding (${code})`,
        FULL
      )
    : new Fault(
        `the server closed the connection or uses a different protocol (${code})`,
        `${OTHER_PORT} If the port is correct, check the node's log.`
      )
}

function expectsTls(): Fault {
  return new Fault('the port expects TLS', 'Use wss:// instead of ws://.')
}

async function explainAdminPort(route: Route, signal: AbortSignal): Promise<Fault | undefined> {
  const addresses = await guessAdminPort(route, signal)
  const listed = addresses?.length
    ? ` The node listens on ${addresses.slice(0, 3).join(' and ')}`
    : ''
  return (
    addresses &&
    new Fault("this is the node's admin port, for health and metrics", `${OTHER_PORT}${listed}`)
  )
}

function checkCertificate(socket: TLSSocket, host: string): string {
  const { valid_from: from, valid_to: to, subjectaltname: names } = socket.getPeerCertificate()
  const code = String(socket.authorizationError)
  if (socket.authorized) {
    return `the certificate is valid until ${to}`
  }
  if (code === 'CERT_HAS_EXPIRED') {
    throw new Fault(
      Date.parse(to) < wallNow()
        ? `the certificate expired on ${to}`
        : 'a certificate in the chain has expired',
      'Renew the certificate, then reload it on the node or its proxy.'
    )
  }
  if (code === 'CERT_NOT_YET_VALID') {
    throw new Fault(`the certificate is not valid before ${from}`, "Check this machine's clock.")
  }
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') {
    throw new Fault(
      `the certificate is for ${names ?? 'another name'}, not ${host}`,
      'Use a host name that the certificate lists, or get a certificate for this host.'
    )
  }
  if (code.includes('SELF_SIGNED')) {
    throw new Fault(
      'the certificate is self-signed, so browsers will reject it',
      'Get a certificate from a public certificate authority. To trust the self-signed one in Node.js, set NODE_EXTRA_CA_CERTS to its path.'
    )
  }
  throw new Fault(
    `the certificate is not trusted (${code})`,
    'Serve the full certificate chain (such as fullchain.pem). If you use a private CA, set NODE_EXTRA_CA_CERTS to the path of its certificate.'
  )
}

async function explainStatus(
  route: Route,
  { statusCode = 0, headers }: IncomingMessage,
  origin: string | undefined,
  signal: AbortSignal
): Promise<Fault> {
  const fault = (detail: string, advice: string): Fault =>
    new Fault(`HTTP ${statusCode}: ${detail}`, advice)
  if (statusCode === 401 || statusCode === 403) {
    return origin === undefined
      ? fault(
          'the server is up, but rejected this client',
          'Check the access rules of the node and its proxy. If they depend on the origin, try --origin.'
        )
      : fault(
          `the server is up, but rejected the origin ${origin}`,
          'Add it to the allowed origins on the node or its proxy.'
        )
  }
  // Our node answers without a body, and a proxy with a page of its own.
  if (statusCode === 429) {
    return headers['content-type'] === undefined
      ? fault(
          'the node has too many connections from this IP address',
          'Raise --max-connections-per-address on the node. If it is behind a proxy, check that the proxy sets X-Forwarded-For.'
        )
      : fault(
          'the server is up, but is receiving too many requests from this IP address',
          "Try again later, or raise the proxy's rate limit (limit_req in nginx)."
        )
  }
  if (statusCode >= 500) {
    return fault(
      'a proxy responded, but the node behind it did not',
      `The node may be stopped, or the proxy may not be forwarding to the node's /ws port. If the node is running, it may be at its connection limit; raise ${LIMITS}.`
    )
  }
  if (statusCode >= 300 && statusCode < 400) {
    return fault(
      headers.location === undefined
        ? 'the redirect has no Location header'
        : `redirected to ${headers.location}`,
      'WebSockets do not follow redirects. Use the final address, with wss:// in place of https://.'
    )
  }
  // nginx answers so if it gets plain HTTP on a port for TLS.
  if (statusCode === 400 && !route.isSecure && (await guessProtocol(route, signal)) === 'tls') {
    return expectsTls()
  }
  return (
    (await explainAdminPort(route, signal)) ??
    fault(
      `a web server responded, but it has no WebSocket endpoint at ${route.url.pathname}`,
      UPGRADE
    )
  )
}
