import { execFileSync } from 'node:child_process'
import { mkdirSync, readdirSync } from 'node:fs'
import { join } from 'node:path'

/**
 * Unpacks a Debian package into a directory. Unlike installing, this needs no root, and starts no service.
 *
 * @throws if the system has no apt, or cannot fetch the package
 */
export function unpackDebianPackage(name: string, directory: string): void {
  mkdirSync(join(directory, 'lists/partial'), { recursive: true })
  const run = (program: string, ...args: string[]): void => {
    execFileSync(program, args, { cwd: directory, stdio: 'pipe' })
  }
  // The lists of the system may be missing or out of date.
  const own = ['-o', `Dir::State::Lists=${directory}/lists`, '-o', `Dir::Cache=${directory}`]
  run('apt-get', ...own, 'update')
  run('apt-get', ...own, 'download', name)
  for (const file of readdirSync(directory).filter((each) => each.endsWith('.deb'))) {
    run('dpkg', '--extract', file, '.')
  }
}
