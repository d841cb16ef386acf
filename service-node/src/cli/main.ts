import { readFileSync, watchFile } from 'node:fs'
import { type Logger, pino } from 'pino'
import { InvalidArgumentError } from 'waku-light/errors'
import { errorMessage } from '../errors.ts'
import { hideSecrets } from '../input/text.ts'
import type { ServiceNodeOptions } from '../options.ts'
import type { ServiceNode } from '../service-node.ts'
import { runBackup } from './backup.ts'
import { parseCommand, type RunCommand, readTls } from './cli-options.ts'
import { runCopy } from './copy.ts'
import { toFlagMessage, UsageError } from './flags.ts'
import { HELP } from './help.ts'
import { runRemove } from './remove.ts'

const EXIT_FAILURE = 1
const EXIT_USAGE = 2
const WATCH_INTERVAL_MS = 5_000

/**
 * Runs the command line program.
 *
 * @param args - the arguments after the name of the script
 * @param options - are added to those of the flags
 */
export async function main(args: string[], options: ServiceNodeOptions = {}): Promise<void> {
  try {
    if (args[0]?.trim() === 'backup') {
      process.stdout.write(`${await runBackup(args.slice(1))}\n`)
      return
    }
    if (args[0]?.trim() === 'copy') {
      const result = await runCopy(args.slice(1), (line) => process.stderr.write(`${line}\n`))
      process.stdout.write(`${result}\n`)
      return
    }
    if (args[0]?.trim() === 'import') {
      const { runImport } = await import('./import.ts')
      const result = await runImport(args.slice(1), (line) => process.stderr.write(`${line}\n`))
      process.stdout.write(`${result}\n`)
      return
    }
    if (args[0]?.trim() === 'remove') {
      process.stdout.on('error', () => {}) // A pipe that closes early must not stop a removal halfway.
      await runRemove(args.slice(1), (line) => process.stdout.write(`${line}\n`))
      return
    }
    const command = parseCommand(args)
    if (command.kind === 'run') {
      await serve({ ...command, options: merge(command.options, options) })
    } else {
      process.stdout.write(command.kind === 'help' ? HELP : `${readVersion()}\n`)
    }
  } catch (error) {
    const isOption = error instanceof InvalidArgumentError
    const text = isOption ? toFlagMessage(error) : errorMessage(error)
    process.stderr.write(`waku-light-service-node: ${hideSecrets(text)}\n`)
    process.exitCode = isOption || error instanceof UsageError ? EXIT_USAGE : EXIT_FAILURE
  }
}

async function serve({ options, logLevel, tlsFiles }: RunCommand): Promise<void> {
  const logger = pino({ level: logLevel, base: undefined }, pino.destination({ fd: 2, sync: true }))
  // Registered before the node starts, so that a signal during the start closes it afterwards.
  const stopped = Promise.withResolvers<void>()
  const stop = (): void => stopped.resolve()
  process.once('SIGINT', stop).once('SIGTERM', stop)
  try {
    const { createServiceNode } = await import('../service-node.ts') // slow, and --help does not need it
    const node = await createServiceNode({ ...options, logger: options.logger ?? logger })
    process.stdout.write(`${node.multiaddrs.join('\n')}\n`)
    if (tlsFiles !== undefined) {
      watchCertificate(tlsFiles, node, logger)
    }
    await stopped.promise
    await node.close()
  } finally {
    process.off('SIGINT', stop).off('SIGTERM', stop)
  }
}

/** Overwrites the values that `added` defines. Groups such as `filter` keep their other values. */
function merge<T extends object>(base: T, added: T): T {
  const isGroup = (value: unknown): value is object => value?.constructor === Object
  const entries = Object.entries(added)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]: [string, unknown]) => {
      const earlier: unknown = base[name as keyof T]
      return [name, isGroup(earlier) && isGroup(value) ? merge(earlier, value) : value] as const
    })
  return { ...base, ...Object.fromEntries(entries) }
}

/** Uses the new certificate when its files have changed. */
function watchCertificate(
  { certFile, keyFile }: NonNullable<RunCommand['tlsFiles']>,
  node: ServiceNode,
  logger: Logger
): void {
  const renew = (): void => {
    try {
      const tls = readTls(certFile, keyFile)
      if (tls !== undefined) {
        node.setCertificate(tls)
        logger.info('certificate renewed')
      }
    } catch (error) {
      // The files are replaced one after the other, so the next change may complete the pair.
      logger.warn(
        { reason: errorMessage(error) },
        'cannot load the new certificate; keeping the old one until the files change again'
      )
    }
  }
  for (const file of [certFile, keyFile]) {
    watchFile(file, { persistent: false, interval: WATCH_INTERVAL_MS }, renew)
  }
}

function readVersion(): string {
  const file = new URL('../../package.json', import.meta.url)
  return (JSON.parse(readFileSync(file, 'utf8')) as { version: string }).version
}
