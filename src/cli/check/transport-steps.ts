import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { isIP } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { wallNow } from '../../lib/clock.ts'
import type { Context } from '../context.ts'
import {
  askForWebSocket,
  type Endpoint,
  guessAdminPort,
  guessProtocol,
  openTcp,
  openTls,
  type Route
} from './probes.ts'
import { Fault, type Steps } from './steps.ts'

const FIREWALL = 'Check the host and the port, and that no firewall drops the connection.'
const OTHER_PORT = "Use the port of the node's /ws or /wss address."
const UPGRADE =
  'Check the path and the port. A proxy must pass on the headers Upgrade and Connection, with HTTP/1.1.'

/** Checks name, port, TLS and websocket, each with a connection of its own. */
export async function checkTransport(
  { environment }: Context,
  steps: Steps,
  endpoint: Endpoint,
  origin: string | undefined
): Promise<void> {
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
        throw new Error(`${host} cannot be looked up (${error.code})`)
      })
      return `${host} is ${ips.join(', ')}`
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
  if (endpoint.isSecure) {
    await steps.run('tls', OTHER_PORT, async (signal) => {
      const socket = await openTls(route, signal).catch((error: Error) =>
        explainSilence(route, error, signal)
      )
      return checkCertificate(socket, host)
    })
  }
  await steps.run('websocket', OTHER_PORT, async (signal) => {
    const response = await askForWebSocket(route, origin, signal).catch((error: Error) =>
      explainSilence(route, error, signal)
    )
    if (response.statusCode !== 101) {
      throw await explainStatus(route, response, origin, signal)
    }
    return `${endpoint.url.href} opens${origin ? ` for pages from ${origin}` : ''}`
  })
}

async function lookUpInSystem(host: string): Promise<string[]> {
  return (await lookup(host, { all: true })).map(({ address }) => address)
}

function explainPort({ errors }: AggregateError, port: number): never {
  const codes = (errors as NodeJS.ErrnoException[]).map(({ code }) => code)
  if (codes.includes('ECONNREFUSED')) {
    throw new Fault(
      `nothing listens on port ${port}`,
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
    throw new Fault("this is libp2p's plain tcp port, which has no websocket", OTHER_PORT)
  }
  if (protocol === 'tls' && !route.isSecure) {
    throw expectsTls()
  }
  if (protocol === 'http' && route.isSecure) {
    throw (
      (await explainAdminPort({ ...route, isSecure: false }, signal)) ??
      new Fault(
        'the port does not speak TLS',
        'Use ws:// instead of wss://, or the port that has the certificate.'
      )
    )
  }
  throw new Fault(
    `the port ends the connection, or speaks another protocol (${error.code ?? error.message})`,
    `${OTHER_PORT} If it is that port, the node may have too many connections: see its log.`
  )
}

function expectsTls(): Fault {
  return new Fault('the port expects TLS', 'Use wss:// instead of ws://.')
}

async function explainAdminPort(route: Route, signal: AbortSignal): Promise<Fault | undefined> {
  const addresses = await guessAdminPort(route, signal)
  const listed = addresses?.length ? ` It listens on ${addresses.slice(0, 3).join(' and ')}` : ''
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
      'Renew it, and make the node or its proxy load the new one.'
    )
  }
  if (code === 'CERT_NOT_YET_VALID') {
    throw new Fault(
      `the certificate is not valid before ${from}`,
      'Check the clock of this machine.'
    )
  }
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') {
    throw new Fault(
      `the certificate is for ${names ?? 'another name'}, not for ${host}`,
      'Use a name that it lists, or get a certificate for this one.'
    )
  }
  if (code.includes('SELF_SIGNED')) {
    throw new Fault(
      'the certificate is self-signed, so browsers refuse it',
      'Get one from a public authority. To trust it in Node.js, name its file in NODE_EXTRA_CA_CERTS.'
    )
  }
  throw new Fault(
    `the certificate is not trusted (${code})`,
    'Serve the whole chain, such as fullchain.pem. Name the file of a private authority in NODE_EXTRA_CA_CERTS.'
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
          'the server is up, but refuses this client',
          'Check the access rules of the node and its proxy. If they go by origin, try --origin.'
        )
      : fault(
          `the server is up, but refuses pages from ${origin}`,
          'Add this origin to the allowed ones of the node or its proxy.'
        )
  }
  if (statusCode === 429) {
    return fault(
      'the server is up, but has too many connections or requests',
      'Try again later, or raise its limits.'
    )
  }
  if (statusCode >= 500) {
    return fault(
      'a proxy answers, but the node behind it does not',
      "Start the node, and check that the proxy forwards to the node's /ws port."
    )
  }
  if (statusCode >= 300 && statusCode < 400) {
    return fault(
      `a redirect to ${headers.location ?? 'nowhere'}`,
      'Websockets follow no redirects. Use the final address, with wss:// for https://.'
    )
  }
  // nginx answers so if it gets plain HTTP on a port for TLS.
  if (statusCode === 400 && !route.isSecure && (await guessProtocol(route, signal)) === 'tls') {
    return expectsTls()
  }
  return (
    (await explainAdminPort(route, signal)) ??
    fault(`a web server answers, but has no websocket at the path ${route.url.pathname}`, UPGRADE)
  )
}
