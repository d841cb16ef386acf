// Code for @waku/sdk 0.0.34, which compiles with ours too.
import {
  createLightNode,
  type Failure,
  type HealthStatus,
  type LightNode,
  ProtocolError,
  type SDKProtocolResult
} from '@waku/sdk'

export async function send(
  payload: Uint8Array,
  show: (health: HealthStatus) => void
): Promise<Failure[]> {
  const node: LightNode = await createLightNode()
  node.events.addEventListener('waku:health', ({ detail }) => show(detail))
  const result: SDKProtocolResult = await node.lightPush.send(
    node.createEncoder({ contentTopic: '/a/1/b/c' }),
    { payload }
  )
  return result.failures.filter(({ error }) => error !== ProtocolError.NO_PEER_AVAILABLE)
}
