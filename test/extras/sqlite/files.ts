import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ChannelArchive } from '../../../src/extras/archive/channel-archive.ts'
import { sqliteStorage } from '../../../src/extras/sqlite/index.ts'

interface Files {
  /** Returns a path in the folder of the test, which has a subfolder `data`. */
  at(name: string): string
  open(path: string): Promise<ChannelArchive>
  /** Runs visitor.ts, and returns its answer. Unless it is told to stay, it has ended by then. */
  visit(path: string, ...flags: ('earlier' | 'stay' | 'leave')[]): Promise<string>
  /** Closes the archives, and kills the visitors. */
  end(): Promise<void>
}

/** Gives each test of a suite a folder, and cleans up after it. */
export function useFiles(): Files {
  let folder: string
  const endings: (() => Promise<unknown>)[] = []
  const end = async (): Promise<void> => {
    for (const ending of endings.splice(0).reverse()) await ending()
  }
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'waku-light-sqlite-'))
    mkdirSync(join(folder, 'data'))
  })
  afterEach(async () => {
    await end()
    rmSync(folder, { recursive: true, force: true })
  })
  return {
    end,
    at: (name) => join(folder, name),
    async open(path) {
      const { archive } = await sqliteStorage(path).open({})
      endings.push(() => archive.close())
      return archive
    },
    async visit(path, ...flags) {
      const args = [
        '--import=./scripts/use-sources.js',
        'test/extras/sqlite/visitor.ts',
        path,
        ...flags
      ]
      const child = spawn(process.execPath, args)
      const closed = once(child, 'close')
      endings.push(() => {
        child.kill('SIGKILL')
        return closed
      })
      const [answer] = await Promise.race([once(child.stdout, 'data'), closed])
      if (!flags.includes('stay')) await closed
      return String(answer).trim()
    }
  }
}
