// Runs in pages that are killed, frozen and offline.

import { createIndexedDbArchive } from 'waku-light/archive'
import { FilterClient } from 'waku-light/filter'
import { createLightNode } from 'waku-light/node'
import { createResume, type Resume, type ResumeComponents } from 'waku-light/resume'
import { StoreClient } from 'waku-light/store'
import { scriptFilter } from '../../helpers/scripted-clients.ts'

/** The parameters of a page. */
export interface PageInit {
  readonly topic: string
  readonly serviceNodes: readonly string[]
  readonly network: { readonly clusterId: number; readonly shards: readonly number[] }
  /** The page is killed during this call to the archive. */
  readonly lastCall?: number
  /** A push with this text is lost. */
  readonly lost?: string
}

/** Kills the page. */
declare const die: () => Promise<never>

/** Texts in the order in which the archive reported them. */
export const added: string[] = []
let resume: Resume

export async function open(init: PageInit): Promise<void> {
  const { topic, serviceNodes, network, lastCall, lost } = init
  const node = await createLightNode({
    network,
    serviceNodes,
    minRedialMs: 100,
    maxRedialMs: 1_000
  })
  const archive = await createIndexedDbArchive(topic)
  archive.onAdd((messages) => added.push(...messages.map(toText)))
  let calls = 0
  const guard = async <T>(running: Promise<T>): Promise<T> => {
    if (++calls === lastCall) {
      await die()
    }
    return await running
  }
  const filter = new FilterClient(node)
  const components: ResumeComponents = {
    archive: {
      putMany: (...given) => guard(archive.putMany(...given)),
      has: (...given) => guard(archive.has(...given)),
      getCoverage: (...given) => guard(archive.getCoverage(...given)),
      walkKeys: (...given) => archive.walkKeys(...given)
    },
    filter: scriptFilter({
      subscribe: (criteria, onMessage, options) =>
        filter.subscribe(
          criteria,
          (message) => toText(message) !== lost && onMessage(message),
          options
        )
    }),
    store: new StoreClient(node),
    node
  }
  const options = { contentTopics: [topic], intervalMs: 1_000, pollIntervalMs: 1_000 }
  resume = createResume(components, options)
  resume.follow().catch(console.error)
}

export function status(): string | undefined {
  return resume?.state.status
}

/** All texts in the archive, in its order. */
export async function texts(topic: string): Promise<string[]> {
  const archive = await createIndexedDbArchive(topic)
  const found: string[] = []
  for await (const message of archive.walk()) {
    found.push(toText(message))
  }
  await archive.close()
  return found
}

function toText({ payload }: { readonly payload: Uint8Array }): string {
  return new TextDecoder().decode(payload)
}
