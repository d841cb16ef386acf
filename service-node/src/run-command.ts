import type { ServiceNodeOptions } from './options.ts'

/**
 * Runs the program `waku-light-service-node` with options that have no flag, such as `authorize`. The flags, the log and the handling
 * of signals are those of the program. Like it, this prints an error and sets `process.exitCode` instead of rejecting.
 *
 * @param args - the flags
 * @param options - each replaces what the flags say about it
 * @returns when the node has stopped
 * @example
 * ```ts
 * await runCommand(process.argv.slice(2), { authorize: ({ action }) => action !== 'push' })
 * ```
 */
export async function runCommand(
  args: readonly string[],
  options: ServiceNodeOptions = {}
): Promise<void> {
  const { main } = await import('./cli/main.ts') // Programs that only embed a node do not load the logger.
  await main([...args], options)
}
