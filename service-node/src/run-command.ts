import type { ServiceNodeOptions } from './options.ts'

/**
 * Runs the `waku-light-service-node` command from a script, so you can pass options that have no
 * flag, such as `authorize`.
 *
 * Flags, logging and signal handling work as they do on the command line. On failure, the function
 * prints the error and sets `process.exitCode` instead of rejecting.
 *
 * @param args - the command-line flags
 * @param options - additional options, which take precedence over the flags
 * @returns a promise that resolves when the service node has stopped or failed to start. At that
 * point, close anything else that keeps your process running.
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
