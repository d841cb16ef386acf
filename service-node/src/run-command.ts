import type { ServiceNodeOptions } from './options.ts'

/**
 * Runs the program `waku-light-service-node` with options that have no flag, such as `authorize`. The flags, the log and the handling
 * of signals are those of the program. Like it, this prints an error and sets `process.exitCode` instead of rejecting.
 *
 * @param args - the flags
 * @param options - are added to the flags, and win where both set a value
 * @returns when the node has stopped or could not start. Then close whatever else keeps your program running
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
