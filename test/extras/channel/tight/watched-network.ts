import { decodeLightPushRequest, decodeWakuMessage, LIGHT_PUSH_3_PROTOCOL } from 'waku-light/wire'
import type { FakeRequest } from '../../../helpers/fake-peers.ts'
import { type Link, Network, type ServiceNode } from '../simulated-network.ts'

/** Notices a push when it leaves the tab, which can be 40 s before a node gets it. */
export class WatchedNetwork extends Network {
  /** The texts that have left a tab. */
  readonly pushed = new Set<string>()
  /** Called before the text is added to {@link pushed}. */
  onPush: (text: string) => void = () => {}

  override answer(node: ServiceNode, link: Link, request: FakeRequest): Promise<Uint8Array> {
    if (request.protocol === LIGHT_PUSH_3_PROTOCOL) {
      const { payload } = decodeWakuMessage(decodeLightPushRequest(request.bytes).message)
      const text = new TextDecoder().decode(payload)
      this.onPush(text)
      this.pushed.add(text)
    }
    return super.answer(node, link, request)
  }
}
