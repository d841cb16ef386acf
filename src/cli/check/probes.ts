import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type IncomingMessage, type OutgoingHttpHeaders, request } from 'node:http'
import { connect, isIP, type Socket } from 'node:net'
import { connect as connectTls, type TLSSocket } from 'node:tls'
import { multiaddr } from '@multiformats/multiaddr'
import { Deadline } from '../../base/lib/async/deadline.ts'
import { readStream } from '../read-stream.ts'

/** Where an address leads. */
export interface Endpoint {
  readonly host: string
  readonly port: number
  /** False for plain TCP. */
  readonly isWebSocket: boolean
  readonly isSecure: boolean
  readonly url: URL
  readonly peerId: string | undefined
}

/** An endpoint, and the IP address of its host that is tried. */
export type Route = Endpoint & { readonly ip: string }

/** The first message of a libp2p connection, which both sides send. */
const MULTISTREAM = '\x13/multistream/1.0.0\n'
const MAX_HEALTH_BYTES = 1_000_000

/** Time limit of a probe that only explains a failure, in milliseconds. */
const GUESS_MS = 3_000

/** Reads a multiaddr that a light node has accepted. */
export function toEndpoint(address: string): Endpoint {
  const components = multiaddr(address).getComponents()
  const find = (wanted: string): string | undefined =>
    components.find(({ name }) => name === wanted)?.value
  const host = find('sni') ?? components[0]?.value ?? ''
  const port = Number(find('tcp'))
  const isWebSocket = components.some(({ name }) => name === 'ws' || name === 'wss')
  const isSecure = components.some(({ name }) => name === 'wss' || name === 'tls')
  const path = (find('http-path') ?? '').replace(/^\/*/, '/')
  const url = new URL(
    `${isSecure ? 'wss' : 'ws'}://${host.includes(':') ? `[${host}]` : host}:${port}${path}`
  )
  return { host, port, isWebSocket, isSecure, url, peerId: find('p2p') }
}

/** Opens a TCP connection, which lasts until the signal is aborted. */
export async function openTcp({ ip, port }: Route, signal: AbortSignal): Promise<Socket> {
  return await whenReady(connect({ host: ip, port }), 'connect', signal)
}

/** Completes a TLS handshake with any certificate, so that the caller can say what is wrong with it. */
export async function openTls(route: Route, signal: AbortSignal): Promise<TLSSocket> {
  const { host, ip, port } = route
  // Not over a socket of `openTcp`: Node crashes if that one is destroyed first.
  const options = {
    host: ip,
    port,
    servername: isIP(host) ? undefined : host,
    rejectUnauthorized: false
  }
  return await whenReady(connectTls(options), 'secureConnect', signal)
}

async function whenReady<T extends Socket>(
  socket: T,
  event: string,
  signal: AbortSignal
): Promise<T> {
  socket.on('error', () => undefined) // whoever waits for the socket sees it
  signal.addEventListener('abort', () => socket.destroy())
  try {
    await once(socket, event, { signal })
    return socket
  } catch (error) {
    socket.destroy()
    throw error
  }
}

/** Asks for a websocket, and returns the response. */
export async function askForWebSocket(
  route: Route,
  origin: string | undefined,
  signal: AbortSignal
): Promise<IncomingMessage> {
  const headers = {
    connection: 'Upgrade',
    upgrade: 'websocket',
    'sec-websocket-version': '13',
    'sec-websocket-key': randomBytes(16).toString('base64'),
    ...(origin && { origin })
  }
  return await get(route, route.url.pathname, headers, signal)
}

async function get(
  route: Route,
  path: string,
  headers: OutgoingHttpHeaders,
  signal: AbortSignal
): Promise<IncomingMessage> {
  const socket = await (route.isSecure ? openTls : openTcp)(route, signal)
  return await new Promise((resolve, reject) => {
    request({
      path,
      headers: { host: route.url.host, ...headers },
      createConnection: () => socket,
      signal
    })
      .on('upgrade', resolve)
      .on('response', (response) => resolve(response.on('error', () => undefined)))
      .on('error', reject)
      .end()
  })
}

/** Runs a probe that only explains a failure. Returns undefined if it fails too. */
async function guess<T>(
  signal: AbortSignal,
  probe: (signal: AbortSignal) => Promise<T>
): Promise<T | undefined> {
  const deadline = Deadline.start('probe', { signal, timeoutMs: GUESS_MS }, GUESS_MS)
  const found = await deadline.run(() => probe(deadline.signal)).catch(() => undefined)
  deadline.abort() // closes the probe's sockets
  return found
}

/** Greets a port as libp2p does without a websocket. Returns false if it answers otherwise, or ends the connection. */
export async function speaksLibp2p(route: Route, signal: AbortSignal): Promise<boolean> {
  const socket = await openTcp(route, signal)
  socket.write(MULTISTREAM)
  return await new Promise((resolve) => {
    let answer = ''
    socket.on('data', (data) => {
      answer += String(data)
      if (answer.length >= MULTISTREAM.length || !MULTISTREAM.startsWith(answer)) {
        resolve(answer.startsWith(MULTISTREAM))
        socket.pause()
      }
    })
    socket.once('close', () => resolve(false))
  })
}

/** Finds out what a port speaks. */
export async function guessProtocol(
  route: Route,
  signal: AbortSignal
): Promise<'libp2p' | 'tls' | 'http' | undefined> {
  if (await guess(signal, (inner) => speaksLibp2p(route, inner))) {
    return 'libp2p'
  }
  if (await guess(signal, (inner) => openTls(route, inner))) {
    return 'tls'
  }
  const response = await guess(signal, (inner) =>
    askForWebSocket({ ...route, isSecure: false }, undefined, inner)
  )
  return response && 'http'
}

/** If the port is the admin port of our service node, returns the websocket addresses that the node lists there. */
export async function guessAdminPort(
  route: Route,
  signal: AbortSignal
): Promise<string[] | undefined> {
  return await guess(signal, async (inner) => {
    const body = await readStream(await get(route, '/health', {}, inner), MAX_HEALTH_BYTES, inner)
    const { multiaddrs } = JSON.parse(String(body)) as { multiaddrs: string[] }
    return multiaddrs.filter((address) => /\/wss?\//.test(address))
  })
}
