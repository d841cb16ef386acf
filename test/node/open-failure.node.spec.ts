import { expect } from 'chai'
import { describeOpenFailure } from '../../src/node/open-failure.ts'

describe('describeOpenFailure', () => {
  it('blames a proxy only if the error names another host or port than the URL', () => {
    const refused = (port: number) => ({ code: 'ECONNREFUSED', port })
    const allRefused = (port: number) => ({ code: 'ECONNREFUSED', errors: [refused(port)] })
    const unknown = (hostname: string) => ({ code: 'ENOTFOUND', hostname })
    for (const [url, atNode, atProxy] of [
      ['wss://node.example/', refused(443), refused(80)],
      ['ws://node.example/', refused(80), refused(443)],
      ['wss://[::1]:8000/', refused(8000), refused(443)],
      ['wss://node.example/', allRefused(443), allRefused(9050)],
      ['wss://node.example/', unknown('node.example'), unknown('proxy.example')]
    ] as const) {
      expect(describeOpenFailure('onError', [atNode], url)).not.to.include('proxy')
      expect(describeOpenFailure('onError', [atProxy], url)).to.include('proxy cannot be reached')
    }
  })
})
