import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { expect } from 'chai'

const HEAD = `import { follow, json, type LightPushClient, type StoreClient } from 'waku-light'
import { openChannel } from 'waku-light/channel'
import type { FilterClient } from 'waku-light/filter'
import type { LightNode } from 'waku-light/node'
import { useChannel } from 'waku-light/react'
import type { Receiver } from 'waku-light/resume'
declare const lightPush: LightPushClient, store: StoreClient, filter: FilterClient, receiver: Receiver
declare const contentTopic: string, payload: Uint8Array, connect: () => Promise<LightNode>
const criteria = { contentTopics: [contentTopic] }
declare const wrong: { signal: number }
const codec = json<{ text: string }>()`

/** Each call has one mistake: the word `typo`, a wrong `signal`, or a codec's factory in place of the codec. */
const CALLS = [
  "lightPush.push({ contentTopic, data: { typo: 'a' } }, { codec })",
  "lightPush.push({ contentTopic, data: { text: 'a' } }, { codec, typo: 1 })",
  'lightPush.push({ contentTopic, payload, typo: 1 }, { retry: false })',
  'lightPush.push({ contentTopic, payload }, { typo: 1 })',
  ...['codec, ', ''].flatMap((codec) => [
    `store.page(criteria, { ${codec}typo: 1 })`,
    `store.query(criteria, { ${codec}typo: 1 })`,
    `store.queryPages(criteria, { ${codec}typo: 1 })`,
    `store.lookup([], { ${codec}typo: 1 })`,
    `store.last(criteria, 1, { ${codec}typo: 1 })`,
    `follow(store, criteria, { ${codec}typo: 1 })`,
    `filter.subscribe(criteria, () => {}, { ${codec}typo: 1 })`
  ]),
  'store.page(criteria, wrong)',
  "lightPush.push({ contentTopic, data: 'a' }, { codec: json })",
  'lightPush.push({ contentTopic, payload }).then(({ error }) => error?.typo)',
  'store.query({ typo: 1 }, { codec })',
  'filter.subscribe(criteria, ({ data }) => data.typo, { codec })',
  'receiver.subscribe({ contentTopic }, () => {}, { codec, typo: 1 })',
  'openChannel(contentTopic, { codec, connect, typo: 1 })',
  'useChannel(contentTopic, { codec, connect, typo: 1 })'
]

describe('the errors of TypeScript 7', () => {
  it('name the typo in each call that takes a codec [slow]', () => {
    mkdirSync('.cache', { recursive: true })
    const folder = mkdtempSync('.cache/typos-')
    try {
      writeFileSync(`${folder}/app.ts`, [HEAD.replaceAll('\n', ';'), ...CALLS].join('\n'))
      const flags =
        '--ignoreConfig --noEmit --pretty false --strict --skipLibCheck --module nodenext'
      const args = ['node_modules/typescript7/bin/tsc', ...flags.split(' '), `${folder}/app.ts`]
      const { stdout } = spawnSync(process.execPath, args, { encoding: 'utf8' })
      const errors = stdout.split(/^(?=\S)/m)
      const unclear = CALLS.filter((_, index) => {
        const error = errors.find((text) => text.includes(`app.ts(${index + 2},`))
        return !/'typo' does not exist|'signal' are incompatible|to type 'Pick<Codec/.test(
          error ?? ''
        )
      })
      expect([unclear, errors.length], stdout).to.deep.equal([[], CALLS.length])
    } finally {
      rmSync(folder, { recursive: true, force: true })
    }
  })
})
