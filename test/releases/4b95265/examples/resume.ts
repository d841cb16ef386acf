// npx node examples/resume.ts MULTIADDR
import { createMemoryArchive } from 'waku-light/archive'
import { FilterClient } from 'waku-light/filter'
import { createLightNode } from 'waku-light/node'
import { createResume } from 'waku-light/resume'
import { StoreClient } from 'waku-light/store'

const [address = '/dns4/node.example/tcp/443/wss/p2p/16Uiu2HA...'] = process.argv.slice(2)

const node = await createLightNode({ serviceNodes: [address] })

// In a page: createIndexedDbArchive('my-chat'), and `name: 'my-chat'` below, because tabs share it.
const archive = createMemoryArchive()
archive.onAdd((messages) => {
  for (const { timestamp, payload } of messages) {
    console.log(timestamp, new TextDecoder().decode(payload))
  }
})

const resume = createResume(
  { archive, store: new StoreClient(node), filter: new FilterClient(node), node },
  { contentTopics: ['/chat/1/lobby/proto'] }
)
resume.onStateChange(({ status, checkedUntil, gaps }) => console.log(status, checkedUntil, gaps))

// Fetches what was missed, then stores new messages as they are published, for a minute here.
await resume
  .follow({ signal: AbortSignal.timeout(60_000) })
  .catch((error: unknown) => console.log('ended:', error))

// Reads 100 older messages, as when somebody scrolls back.
const hasMore = await resume.loadOlder(100)
console.log(hasMore ? 'There are older messages.' : 'There are no older messages.')

await node.close()
