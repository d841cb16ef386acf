/**
 * Tests that install packages without a lock file take the versions of this date, so that another project's release cannot fail them.
 * Move it forward when a package.json asks for a later version.
 */
export const INSTALL_DATE = '2027-01-09T00:00:00Z'

/** Returns the environment variables that make npm and pnpm ignore later versions. pnpm takes no date, only an age in minutes. */
export function installDateEnv(): NodeJS.ProcessEnv {
  const minutes = Math.ceil((Date.now() - Date.parse(INSTALL_DATE)) / 60_000)
  return {
    npm_config_before: INSTALL_DATE,
    pnpm_config_minimum_release_age: String(Math.max(0, minutes))
  }
}
