import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { expect } from 'chai'
import { json, openChannel } from 'waku-light/channel'
import { createKey, encrypted, formatKey } from 'waku-light/encryption'
import { createLightNode } from 'waku-light/node'
import { type FleetNode, startFleet } from '../../scripts/lib/fleet.ts'
import { isLong } from '../helpers/property.ts'
import { waitFor } from '../helpers/wait-for.ts'

/** `BOT_KILLS=20` is the full size: 500 commands, and five kills of the node. */
const KILLS = Number(process.env['BOT_KILLS'] ?? (isLong ? 3 : 1))
const COMMANDS_PER_KILL = 25
const SOURCES = new URL('../../scripts/use-sources.js', import.meta.url).href

interface Bot {
  output: string
  readonly ended: Promise<unknown[]>
  kill(): Promise<void>
}

describe('the example bot', () => {
  let folder: string
  const bots: Bot[] = []

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'waku-light-bot-'))
  })

  afterEach(async () => {
    await Promise.all(bots.splice(0).map((bot) => bot.kill()))
    await rm(folder, { recursive: true, force: true })
  })

  /** @param fatal - the bot is killed as soon as it prints this, which is while it answers */
  function startBot(args: readonly string[], fatal?: string): Bot {
    const child = spawn(
      process.execPath,
      [`--import=${SOURCES}`, resolve('examples/bot.ts'), ...args],
      { cwd: folder }
    )
    const bot: Bot = {
      output: '',
      ended: once(child, 'close'),
      async kill() {
        child.kill('SIGKILL')
        await bot.ended
      }
    }
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (data) => {
        bot.output += String(data)
        if (fatal !== undefined && bot.output.includes(fatal)) child.kill('SIGKILL')
      })
    }
    bots.push(bot)
    return bot
  }

  for (const [key, kills] of [
    [undefined, 1],
    [createKey(), KILLS]
  ] as const) {
    it(`answers each ${key ? 'encrypted' : 'plain'} command once through crashes, and none from before its first start [slow]`, async () => {
      const files = { url: join(folder, 'node.db'), directory: folder }
      const [node] = (await startFleet(1, files as Parameters<typeof startFleet>[1])) as [FleetNode]
      const args = [node.address, ...(key ? [`#${formatKey(key)}\n`] : [])]
      const codec = json<{ nick: string; text: string; type?: string; target?: string }>()
      const chat = await openChannel(`/waku-light-chat/1/bots/${key ? 'rfc26' : 'json'}`, {
        codec: key ? encrypted(codec, { key }) : codec,
        history: 'all',
        connect: () => createLightNode({ serviceNodes: [node.address] })
      })
      const expected: string[] = []
      const command = async (text: string): Promise<void> => {
        expected.push(`You said: ${text}`)
        await chat.send({ nick: 'Ada', text })
      }
      const replies = (): string[] =>
        chat.messages.filter(({ isOwn }) => !isOwn).map(({ data }) => data.text)
      try {
        const target = await chat.send({ nick: 'Ada', text: 'history' })
        await chat.flush()
        for (let round = 1; round <= kills; round++) {
          const bot = startBot(args, `${round}/${(round * 7) % COMMANDS_PER_KILL}.`)
          await waitFor('the first start', () => round > 1 || bot.output.includes('Join the room'))
          for (let index = 0; index < COMMANDS_PER_KILL; index++) {
            await command(`${round}/${index}.`)
          }
          expect(await bot.ended, bot.output).to.deep.equal([null, 'SIGKILL'])
          if (round % 4 === 0) {
            const bystander = startBot(args)
            await waitFor('the bot', () => bystander.output.includes('Join the room'))
            await node.kill()
            await node.restart()
            await waitFor('the replies so far', () => replies().length >= expected.length)
            await bystander.kill()
          }
        }
        startBot(args)
        for (const type of ['reaction', 'edit', 'deletion', 'reply']) {
          await chat.send({ nick: 'Ada', text: type, type, target })
        }
        expected.push('You said: reply')
        await command('last') // A second reply to an earlier one would be sent before this one's.
        await waitFor('all replies', () => new Set(replies()).size >= expected.length)
        await chat.synced()
        expect(replies().sort()).to.deep.equal(expected.sort())

        const second = startBot(args)
        expect(await second.ended).to.deep.equal([1, null])
        expect(second.output).to.contain('bot.db is in use by another process')
      } finally {
        await chat.close()
        await node.kill()
      }
    })
  }
})
