import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'
import type { Resources } from './resources.ts'

/** Starts a proxy that reports every client as coming from one IP address. Returns the multiaddr to dial. */
export async function startProxy(
  resources: Resources,
  address: string,
  from: string
): Promise<string> {
  const port = Number(address.split('/')[4])
  const server = createServer((client) => {
    resources.add(() => client.destroy())
    client.once('data', (request) => {
      const node = connect(port, '127.0.0.1')
      node.write(String(request).replace('\r\n', `\r\nX-Forwarded-For: ${from}\r\n`))
      pipeline(client, node, client, () => {})
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  resources.add(() => server.close())
  return address.replace(`/tcp/${port}/`, `/tcp/${(server.address() as AddressInfo).port}/`)
}
