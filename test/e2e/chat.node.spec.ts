import { expect } from 'chai'
import { type Browser, chromium, type Locator, type Page } from 'playwright-core'
import type { PreviewServer } from 'vite'
import { LightPushClient } from 'waku-light/light-push'
import { createLightNode } from 'waku-light/node'
import { createServiceNode, type ServiceNode } from 'waku-light-service-node'
import { chromiumOptions } from '../helpers/browsers.ts'
import { isLong } from '../helpers/property.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { type RelayingNode, startRelayingNode } from './relaying-node.ts'
import { serveExample } from './serve-example.ts'

const ROOM = 'tea room'
const STORED = /^(Sent and saved|Saved, but)/
const NETWORK = { clusterId: 66, shardCount: 8 }
const TIMEOUT_MS = 150_000

describe('the example page [slow]', () => {
  let server: PreviewServer
  let browser: Browser
  let pageUrl: string
  let first: ServiceNode | undefined
  let second: RelayingNode | undefined
  const errors: string[] = []
  const requests: string[] = []

  before(async () => {
    server = await serveExample('chat')
    pageUrl = server.resolvedUrls?.local[0] ?? ''
    browser = await chromium.launch(chromiumOptions())
    first = await createServiceNode({ ...NETWORK, listen: ['/ip4/127.0.0.1/tcp/0/ws'] })
    second = await startRelayingNode(first, NETWORK)
  })

  after(async () => {
    await browser?.close()
    await server?.close()
    await second?.close()
    await first?.close()
  })

  /** The address of a node without its peer id. */
  const addressOf = (node: ServiceNode | RelayingNode): string =>
    'address' in node ? node.address : node.multiaddrs[0]!.split('/p2p/')[0]!

  /** Opens the page in a browser profile of its own. */
  async function open(parameters: Record<string, string>, hash = ''): Promise<Page> {
    const context = await browser.newContext({ locale: 'en-GB' })
    context.setDefaultTimeout(TIMEOUT_MS)
    const page = await context.newPage()
    page.on('pageerror', ({ message }) => errors.push(message))
    page.on('request', (request) => requests.push(request.url()))
    await page.goto(`${pageUrl}?${new URLSearchParams(parameters).toString()}${hash}`)
    return page
  }

  async function join(nick: string, node: ServiceNode | RelayingNode, room = ROOM): Promise<Page> {
    const page = await open({ nick, room, node: addressOf(node) })
    await page.getByText('Connected').waitFor()
    return page
  }

  async function publish(room: string, texts: readonly string[]): Promise<void> {
    const node = await createLightNode({ serviceNodes: first!.multiaddrs })
    const lightPush = new LightPushClient(node)
    const contentTopic = `/waku-light-chat/1/${encodeURIComponent(room)}/json`
    for (const text of texts) {
      const payload = new TextEncoder().encode(JSON.stringify({ nick: 'Ada', text }))
      await lightPush.push({ contentTopic, payload })
    }
    await node.close()
  }

  it('asks for a name when an invitation is opened', async () => {
    const page = await open({ room: ROOM, node: addressOf(first!) })
    await page.getByRole('heading', { name: `Join #${ROOM}` }).waitFor()
    await page.getByLabel('Your name').fill('Ada')
    await page.keyboard.press('Enter')
    await page.getByText('Nobody has said anything yet').waitFor()
    await page.context().close()
  })

  it('lets two people chat through different nodes, and shows the status of a message', async () => {
    const ada = await join('Ada', first!)
    const grace = await join('Grace', second!)
    await say(ada, 'Hello!')
    await message(grace, 'Hello!').waitFor()
    await say(grace, 'Hello, Ada.')
    await message(ada, 'Hello, Ada.').waitFor()
    await message(ada, 'Hello!').getByRole('img', { name: STORED }).waitFor()
    expect(await ada.locator('.own').count()).to.equal(1)
    await Promise.all([ada, grace].map((page) => page.context().close()))
  })

  it('shows a private room only to people with its link, and marks a name whose key has changed', async () => {
    const ada = await open({ node: addressOf(first!) })
    await ada.getByLabel('Your name').fill('Ada')
    await ada.getByLabel('Room').fill(ROOM)
    await ada.getByLabel('Private').check()
    await ada.keyboard.press('Enter')
    await ada.getByText('Connected').waitFor()
    const { hash } = new URL(ada.url())
    expect(hash).to.have.length(44)
    await say(ada, 'A secret')

    const grace = await open({ room: ROOM, node: addressOf(second!) }, hash)
    await grace.getByLabel('Your name').fill('Grace')
    await grace.keyboard.press('Enter')
    await message(grace, 'A secret').waitFor()
    expect(await message(grace, 'A secret').locator('.key').innerText()).to.match(/^[0-9a-f]{8}$/)

    const other = await open({ nick: 'Ada', room: ROOM, node: addressOf(second!) }, `${hash}).`)
    await other.getByText('Connected').waitFor()
    await say(other, 'It is me')
    await message(grace, 'It is me').getByText('New key').waitFor()
    expect(await message(grace, 'A secret').getByText('New key').isVisible()).to.equal(false)

    const stranger = await open(
      { nick: 'Eve', room: ROOM, node: addressOf(second!) },
      `#${'A'.repeat(42)}E`
    )
    await stranger.getByText('2 unreadable messages hidden.').waitFor()
    expect(await stranger.locator('#messages li').count()).to.equal(0)

    // A public room with the same name is another room, without keys.
    await grace.goto(grace.url().replace(/#.*/, ''))
    const inPublic = await join('Ada', first!)
    await say(inPublic, 'Hello, everybody')
    const greeting = message(grace, 'Hello, everybody')
    await greeting.waitFor()
    expect(await greeting.getByText('New key').isVisible()).to.equal(false)
    await Promise.all([ada, grace, other, stranger, inPublic].map((page) => page.context().close()))
  })

  it('lets people react, reply, edit and delete, and shows the same after a reload', async () => {
    const enter = (nick: string): Promise<Page> =>
      open({ nick, room: 'plans', node: addressOf(first!) }, `#${'Z'.repeat(42)}E`)
    const [ada, grace] = await Promise.all([enter('Ada'), enter('Grace')])
    const post = (page: Page): Locator => page.locator('#messages li').first()
    const like = (page: Page, name: string): Locator =>
      post(page).getByRole('button', { name, exact: true })
    const quote = (page: Page): Locator => message(page, 'Fine').getByRole('blockquote')
    const choose = async (page: Page, name: string, answer?: string): Promise<void> => {
      await post(page).getByRole('button', { name: 'Actions' }).press('Enter')
      await Promise.all([
        page.waitForEvent('dialog').then((dialog) => dialog.accept(answer)),
        post(page).getByRole('button', { name }).press('Enter')
      ])
    }
    await say(ada, 'Tea at five?')
    await like(grace, 'Like').click()
    await like(ada, 'Like 1').click()
    await like(grace, 'Like 2').click() // takes hers back
    await like(ada, 'Like 1').waitFor()

    await choose(grace, 'Reply', 'Fine')
    await quote(ada).getByText('Tea at five?').waitFor()
    expect(await post(grace).locator('.for-author').getAttribute('hidden')).to.equal('')
    await choose(ada, 'Edit', 'Tea at <b>six</b>?')
    await quote(grace).getByText('Tea at <b>six</b>?').waitFor()
    await grace.reload()
    await like(grace, 'Like 1').waitFor()
    await post(grace).getByText('edited').waitFor()
    expect(await grace.locator('.text').allInnerTexts()).to.deep.equal([
      'Tea at <b>six</b>?',
      'Fine'
    ])

    await choose(ada, 'Delete')
    await quote(grace).getByText('This message was deleted.').waitFor()
    expect(await grace.content()).not.to.contain('Tea at')
    for (const page of [ada, grace]) {
      await page.reload()
      await quote(page).getByText('This message was deleted.').waitFor()
      expect(await page.content()).not.to.contain('Tea at')
      await page.context().close()
    }
  })

  it('keeps the brackets of a link, but not those of the sentence around it', async () => {
    const links = {
      'https://wiki.example/Rust_(language)': 'https://wiki.example/Rust_(language)',
      '(see https://wiki.example/Go_(game)).': 'https://wiki.example/Go_(game)',
      '(https://wiki.example/plain), then': 'https://wiki.example/plain',
      '[name](https://wiki.example/C_(a_(b)))s': 'https://wiki.example/C_(a_(b))',
      'https://shop.example/?ids[]': 'https://shop.example/?ids[]',
      '“https://wiki.example/quoted”': 'https://wiki.example/quoted'
    }
    const text = Object.keys(links).join(' ')
    await publish('links', [text])
    const ada = await join('Ada', first!, 'links')
    await message(ada, 'Rust').waitFor()
    expect(await ada.locator('#messages .text a').allTextContents()).to.deep.equal(
      Object.values(links)
    )
    expect(await ada.locator('#messages .text').textContent()).to.equal(text)
    await ada.context().close()
  })

  it('opens one room however its name is spelled in the link', async () => {
    await publish('th\u00e9', ['Bonjour'])
    for (const room of ['the\u0301', '# th\u00e9\u200b']) {
      const ada = await join('Ada', first!, room)
      await ada.locator('#empty:not([hidden]), #messages li').first().waitFor()
      expect(await ada.locator('#messages .text').allTextContents()).to.deep.equal(['Bonjour'])
      await ada.context().close()
    }
  })

  it('shows markup as text, and links only where they show their host', async () => {
    const ada = await join('<b>Ada</b>', first!)
    await say(
      ada,
      '<img src=x> (https://waku.org/a?b), https://bank.example@evil.example javascript:x'
    )
    const sent = message(ada, '<img src=x>')
    await sent.waitFor()
    expect(await sent.locator('a').evaluateAll((links) => links.map(String))).to.deep.equal([
      'https://waku.org/a?b'
    ])
    expect(await ada.locator('#messages img').count()).to.equal(0)
    await ada.context().close()
  })

  it('keeps what was written without a connection, also after a reload, and sends it later', async () => {
    const grace = await join('Grace', first!)
    const ada = await join('Ada', second!)
    await second!.stop()
    await ada.getByText('Cannot reach a service node').waitFor()
    await say(ada, 'Written without a connection')
    await message(ada, 'Written without').getByRole('img', { name: 'Waiting' }).waitFor()
    await ada.reload()
    await message(ada, 'Written without').getByRole('img', { name: 'Waiting' }).waitFor()
    await second!.start()
    await message(grace, 'Written without').waitFor()
    await message(ada, 'Written without').getByRole('img', { name: STORED }).waitFor()
    expect(await message(grace, 'Written without').count()).to.equal(1)
    await Promise.all([ada, grace].map((page) => page.context().close()))
  })

  it('stays in place while older messages are loaded and new ones arrive', async () => {
    const texts = Array.from({ length: 60 }, (_, index) => `number ${index + 1}.`)
    const typedCount = isLong ? texts.length : 5 // the others are published without a page, which is faster
    await publish('long room', texts.slice(0, -typedCount))
    const ada = await join('Ada', first!, 'long room')
    await ada.getByLabel('Message', { exact: true }).evaluate((field, given) => {
      for (const text of given) {
        const input = field as HTMLTextAreaElement
        input.value = text
        input.form?.requestSubmit()
      }
    }, texts.slice(-typedCount))
    await message(ada, 'number 60.').getByRole('img', { name: STORED }).waitFor()
    const grace = await join('Grace', first!, 'long room')
    await message(grace, 'number 11.').waitFor()
    await grace.reload() // shows the newest 50
    await grace.getByText('Connected').waitFor() // notices about the connection move the list
    const old = message(grace, 'number 11.').locator('.bubble')
    const before = await old.evaluate((bubble) => {
      bubble.scrollIntoView()
      return bubble.getBoundingClientRect().top
    })
    expect(await grace.evaluate(() => scrollY), 'only the list scrolls').to.equal(0)
    await message(grace, 'number 1.').waitFor()
    await say(ada, 'Are you there?')
    const hint = grace.getByRole('button', { name: '1 new message' })
    await hint.waitFor()
    expect((await old.boundingBox())?.y).to.be.closeTo(before, 2)
    await hint.click()
    await hint.waitFor({ state: 'hidden' })
    await grace.getByText('This is the beginning of #long room.').waitFor()
    expect(await grace.getByText(/^number \d+\.$/).allInnerTexts()).to.deep.equal(texts)
    await Promise.all([ada, grace].map((page) => page.context().close()))
  })

  it('shows who is online and typing, and counts what arrives in other rooms', async () => {
    const [ada, grace] = [
      await join('Ada', first!, 'caf\u00e9'),
      await join('Grace', first!, 'hall')
    ]
    await grace.getByLabel('Join another').fill(' #cafe\u0301 ')
    await grace.keyboard.press('Enter')
    await grace.getByText('Ada is online').waitFor()
    await ada.getByText('Grace is online').waitFor()
    await waitFor('the signal', async () => {
      await ada.getByLabel('Message', { exact: true }).press('a')
      return await grace.getByText('Ada is typing…').isVisible()
    })
    await say(ada, 'Done')
    await grace.getByText('Ada is typing…').waitFor({ state: 'hidden' })

    await publish('hall', ['one', 'two'])
    const hall = grace.getByRole('link', { name: '#hall 2 unread' })
    await hall.waitFor()
    await grace.reload()
    await hall.waitFor()
    const otherTab = await grace.context().newPage()
    await otherTab.goto((await hall.getAttribute('href')) ?? '')
    await grace.getByRole('link', { name: '#hall', exact: true }).waitFor()
    expect(await grace.locator('#messages .text').allInnerTexts()).to.deep.equal(['Done'])
    await Promise.all([ada, grace].map((page) => page.context().close()))
  })

  it('goes offline by its switch, in all tabs and after a reload, and catches up afterwards', async () => {
    const grace = await open({
      nick: 'Grace',
      room: 'tunnel',
      node: `["${addressOf(first!)}",\r\n]`
    })
    const leading = await join('Ada', first!, 'tunnel')
    const ada = await leading.context().newPage()
    await ada.goto(leading.url())
    await ada.getByText('Connected').waitFor()
    await ada.getByRole('switch').check()
    await leading.getByText('You are offline.').waitFor()
    await say(ada, 'From the tunnel')
    await message(ada, 'From the tunnel').waitFor()
    await say(grace, 'Meanwhile')
    await message(grace, 'Meanwhile').getByRole('img', { name: STORED }).waitFor()
    await ada.reload()
    await message(ada, 'From the tunnel').getByRole('img', { name: 'Waiting' }).waitFor()
    expect(await message(ada, 'Meanwhile').count()).to.equal(0)
    await ada.getByRole('switch').uncheck()
    await message(ada, 'Meanwhile').waitFor()
    await message(grace, 'From the tunnel').waitFor()
    await Promise.all([ada, grace].map((page) => page.context().close()))
  })

  it('keeps a draft for each room and name, until it is sent or the room is left', async () => {
    const page = await join('Ada', first!, 'drafts')
    const field = page.getByRole('textbox', { name: 'Message', exact: true })
    const draft = async (): Promise<string> => {
      await field.waitFor()
      return await field.inputValue()
    }
    const draftAt = async (url: string): Promise<string> => {
      await page.goto('about:blank') // A new hash alone would not load the page.
      await page.goto(url)
      return await draft()
    }
    const publicRoom = page.url()
    const privateRoom = `${publicRoom}#${'Z'.repeat(42)}E`
    await field.fill('Two\nlines')
    expect(await draftAt(privateRoom)).to.equal('')
    await field.fill('A secret')
    await page.reload()
    expect(await draft()).to.equal('A secret')
    expect(await draftAt(publicRoom.replace('Ada', 'Grace'))).to.equal('')
    expect(await draftAt(publicRoom.replace('drafts', 'other'))).to.equal('')
    expect(await draftAt(publicRoom)).to.equal('Two\nlines')

    await field.press('Enter')
    await message(page, 'lines').getByRole('img', { name: STORED }).waitFor()
    expect(await draftAt(publicRoom)).to.equal('')
    expect(await draftAt(`${privateRoom}).`)).to.equal('A secret')
    await page.getByRole('link', { name: 'Leave' }).click()
    await page.getByLabel('Your name').waitFor()
    expect(await draftAt(privateRoom)).to.equal('')
    await page.context().close()
  })

  it('wraps a long room name on a phone', async () => {
    const room = 'w'.repeat(40)
    await publish(room, ['Hello'])
    const page = await open({ room, node: addressOf(first!) })
    await page.setViewportSize({ width: 320, height: 568 })
    const findTooWide = (): Promise<string[]> =>
      page
        .locator('html, #join h2, #room-name, #scroller')
        .evaluateAll((all) =>
          all.filter((one) => one.scrollWidth > one.clientWidth).map((one) => one.id || one.tagName)
        )
    await page.getByLabel('Your name').fill('Ada')
    expect(await findTooWide()).to.deep.equal([])
    await page.keyboard.press('Enter')
    await page.getByText('This is the beginning of').waitFor()
    expect(await findTooWide()).to.deep.equal([])
    await page.context().close()
  })

  it('causes no uncaught errors, and loads nothing from elsewhere', () => {
    expect(errors).to.deep.equal([])
    expect(
      requests.filter((url) => !url.startsWith(pageUrl) && !url.startsWith('data:'))
    ).to.deep.equal([])
  })
})

async function say(page: Page, text: string): Promise<void> {
  const field = page.getByLabel('Message', { exact: true })
  await field.fill(text)
  await field.press('Enter')
}

function message(page: Page, text: string): Locator {
  return page.locator('#messages li').filter({ hasText: text })
}
