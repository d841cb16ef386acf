import { get } from 'node:http'
import { get as getSecure, type RequestOptions } from 'node:https'
import { readFixture } from './fixtures.ts'
import type { Resources } from './resources.ts'

/** Asks for a websocket at an http or https URL, and returns the status. The socket stays open until the test ends. */
export function requestUpgrade(
  resources: Resources,
  url: string,
  options: RequestOptions = {}
): Promise<number | undefined> {
  const headers = {
    upgrade: 'websocket',
    connection: 'upgrade',
    'sec-websocket-version': '13',
    'sec-websocket-key': 'AAAAAAAAAAAAAAAAAAAAAA==',
    ...options.headers
  }
  const request = url.startsWith('https') ? getSecure : get
  return new Promise((resolve, reject) => {
    request(url, { agent: false, ...options, headers, ca: readFixture('cert.pem') })
      .on('socket', (socket) => resources.add(() => socket.destroy()))
      .on('upgrade', ({ statusCode }) => resolve(statusCode))
      .on('response', (response) => resolve(response.resume().statusCode))
      .on('error', reject)
  })
}
