import type { ServiceNode } from 'waku-light-service-node'

/** Returns the value of a metric. The node needs an admin port. */
export async function metric(
  { adminUrl }: Pick<ServiceNode, 'adminUrl'>,
  name: string
): Promise<number> {
  const text = await (await fetch(`${adminUrl}/metrics`)).text()
  return Number(new RegExp(`^${name} (\\S+)$`, 'm').exec(text)?.[1])
}
