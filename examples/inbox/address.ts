// The address says where the page connects, and who it is for: ?node=MULTIADDR for the agent, and &to=PUBLIC_KEY for a visitor.
import { readNodes } from '../chat/address.ts'

const parameters = new URLSearchParams(location.search)

export const serviceNodes = readNodes(parameters)
/** The agent's public key as text, on a visitor's page. */
export const recipient = parameters.get('to')

export function toVisitorLink(to: string): string {
  const query = new URLSearchParams([['to', to], ...serviceNodes.map((node) => ['node', node])])
  return new URL(`?${String(query).replaceAll('%2F', '/')}`, location.href).href
}
