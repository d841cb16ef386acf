import { expect } from 'chai'
import { waitFor } from '../helpers/wait-for.ts'
import { closeLightNodes, startLightNode } from './helpers/light-node.ts'
import { ECHO_PROTOCOL, startScriptedNode, stopScriptedNodes } from './helpers/scripted-node.ts'

describe('the peer store of a light node', () => {
  afterEach(async () => {
    await closeLightNodes()
    await stopScriptedNodes()
  })

  it('stores the identity of a connected peer, without its addresses', async () => {
    const service = await startScriptedNode()
    const { streamHost } = await startLightNode([service.address])
    const peer = await waitFor('identify', async () => {
      const [connection] = streamHost.getConnections()
      const known = connection && (await streamHost.peerStore.get(connection.remotePeer))
      return known?.metadata.has('AgentVersion') ? known : undefined
    })
    const agent = new TextDecoder().decode(peer.metadata.get('AgentVersion'))
    expect(agent).to.include('libp2p')
    expect(peer.protocols).to.include(ECHO_PROTOCOL)
    expect(peer.addresses.map(({ isCertified }) => isCertified)).to.not.include(true)
  })

  it('forgets a peer that disconnects', async () => {
    const service = await startScriptedNode()
    const { streamHost } = await startLightNode([service.address])
    const [connection] = await waitFor('a connection', () => {
      const open = streamHost.getConnections()
      return open.length > 0 ? open : undefined
    })
    await service.stop()
    await waitFor('the peer to be forgotten', async () => {
      const peer = connection && streamHost.peerStore.get(connection.remotePeer)
      return await Promise.resolve(peer).then(
        () => false,
        (error: Error) => error.name === 'NotFoundError'
      )
    })
  })
})
