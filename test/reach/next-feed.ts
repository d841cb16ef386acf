// Builds the feed of docs/channels/server-feed.md with Next, and uses it in Chromium. Runs in the project that main.ts has installed.
import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { chromium } from 'playwright-core'
import { findPort } from '../../scripts/lib/ports.ts'
import { chromiumOptions } from '../helpers/browsers.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { writeFeedApp } from '../samples/feed-app.ts'

const { SERVICE_NODE = '', NAME = '' } = process.env
const project = process.cwd()
const folder = join(project, 'next-feed')
const next = join(project, 'node_modules/next/dist/bin/next')
const options = { cwd: folder, env: { ...process.env, NEXT_TELEMETRY_DISABLED: '1' } }

process.chdir(join(import.meta.dirname, '../..'))
writeFeedApp(join(folder, 'app'), SERVICE_NODE, `/reach/1/${NAME}/json`)
cpSync(join(project, 'next/app/layout.jsx'), join(folder, 'app/layout.jsx'))
const config = JSON.stringify({ turbopack: { root: project } })
writeFileSync(join(folder, 'next.config.js'), `export default ${config}`)
await promisify(execFile)(process.execPath, [next, 'build'], options)

const port = String(await findPort())
const url = `http://127.0.0.1:${port}/`
const args = [next, 'start', '--hostname', '127.0.0.1', '--port', port]
const browser = await chromium.launch(chromiumOptions())
const server = spawn(process.execPath, args, { ...options, stdio: ['ignore', 'ignore', 'inherit'] })
const readHtml = async (): Promise<string> => await (await fetch(url)).text()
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

  const scripts = (await readHtml()).match(/(?<=<script src="\/_next\/)[^"]+/g) ?? []
  const code = scripts.map((path) => readFileSync(join(folder, '.next', path), 'utf8')).join()
  const found = ['initialPage', '/vac/waku/', 'indexedDB'].filter((word) => code.includes(word))
  assert.deepEqual(found, ['initialPage'], 'the first scripts have neither protocols nor a storage')
  console.log(NAME)
} finally {
  server.kill('SIGKILL')
  await browser.close()
}
