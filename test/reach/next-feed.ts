// Builds the feeds of docs/channels/server-feed.md and docs/feed.md with Next, and uses them in Chromium. Runs in the project that main.ts has installed.
import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { chromium } from 'playwright-core'
import { findPort } from '../../scripts/lib/ports.ts'
import { chromiumOptions } from '../helpers/browsers.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { writeFeedApp, writeLobbyApp } from '../samples/feed-app.ts'

const { SERVICE_NODE = '', NAME = '' } = process.env
const project = process.cwd()
const folder = join(project, 'next-feed')
const next = join(project, 'node_modules/next/dist/bin/next')
const options = { cwd: folder, env: { ...process.env, NEXT_TELEMETRY_DISABLED: '1' } }

process.chdir(join(import.meta.dirname, '../..'))
writeFeedApp(join(folder, 'app'), SERVICE_NODE, `/reach/1/${NAME}/json`)
// Other set-ups run the README's program, which posts to the guide's own topic.
writeLobbyApp(join(folder, 'app/lobby'), SERVICE_NODE, 'next-feed')
cpSync(join(project, 'next/app/layout.jsx'), join(folder, 'app/layout.jsx'))
const config = JSON.stringify({ turbopack: { root: project } })
writeFileSync(join(folder, 'next.config.js'), `export default ${config}`)
await promisify(execFile)(process.execPath, [next, 'build'], options)

const port = String(await findPort())
const url = `http://127.0.0.1:${port}/`
const args = [next, 'start', '--hostname', '127.0.0.1', '--port', port]
const browser = await chromium.launch(chromiumOptions())
const server = spawn(process.execPath, args, { ...options, stdio: ['ignore', 'ignore', 'inherit'] })
const readHtml = async (path = ''): Promise<string> => await (await fetch(url + path)).text()
async function findInScripts(path: string): Promise<string[]> {
  const scripts = (await readHtml(path)).match(/(?<=<script src="\/_next\/)[^"]+/g) ?? []
  const code = scripts.map((one) => readFileSync(join(folder, '.next', one), 'utf8')).join()
  return ['initialPage', '/vac/waku/', 'indexedDB'].filter((word) => code.includes(word))
}
try {
  await waitFor('Next has started', () => readHtml().then(Boolean, () => false))
  const tab = await browser.newPage()
  const errors: Error[] = []
  tab.on('pageerror', (error) => errors.push(error))
  await tab.goto(url)
  await tab.getByText('live', { exact: true }).waitFor()
  await tab.getByLabel('New post').fill(NAME)
  await tab.getByLabel('New post').press('Enter')
  await tab.getByText('stored').waitFor()
  await waitFor('the post is in the HTML', async () => (await readHtml()).includes(`<li>${NAME}`))
  await tab.reload()
  await tab.getByText('live', { exact: true }).waitFor()
  assert.deepEqual([await tab.locator('li').allTextContents(), errors], [[`${NAME} stored`], []])

  const found = await findInScripts('')
  assert.deepEqual(found, ['initialPage'], 'the first scripts have neither protocols nor a storage')

  await tab.goto(`${url}lobby`)
  await tab.getByLabel('New post').fill(NAME)
  await tab.getByLabel('New post').press('Enter')
  await waitFor('the post is in the lobby', async () =>
    (await readHtml('lobby')).includes(`<li>${NAME}`)
  )
  await tab.locator('li').waitFor()
  await tab.reload()
  await tab.getByLabel('New post').fill('hydrated')
  assert.deepEqual([await tab.locator('li').allTextContents(), errors], [[NAME], []])
  assert.deepEqual(await findInScripts('lobby'), ['initialPage', '/vac/waku/', 'indexedDB'])
  console.log(NAME)
} finally {
  server.kill('SIGKILL')
  await browser.close()
}
