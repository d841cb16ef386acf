import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { globSync } from 'node:fs'

/** A running WebKitGTK. */
export interface WebKit {
  /** Resolves with its output when its processes have ended, for whatever reason. */
  readonly ended: Promise<string>
  close(): Promise<void>
}

/**
 * Runs a command with a display and a home folder of its own. Ends the whole process group when the command ends or the input closes,
 * so that nothing stays even if the tests are killed.
 */
const SUPERVISOR = `
  exec 2>&1 3<&0
  profile=$(mktemp -d) || exit
  export HOME="$profile" TMPDIR="$profile" XDG_RUNTIME_DIR="$profile"
  trap : TERM PIPE
  # Collecting the output waits for every process that has inherited it.
  output=$(
    exec 2>&1
    { read -r _ <&3; kill 0; } &
    Xvfb -displayfd 1 -nolisten tcp | { read -r number && DISPLAY=":$number" "$@"; kill 0; }
  )
  rm -rf "$profile"
  echo "$output"`

/** Starts the browser that comes with WebKitGTK, with a tab for each URL. It keeps its databases on disk, which it does not under WebDriver. */
export function startWebKit(...urls: readonly string[]): WebKit {
  const child = spawn('sh', ['-c', SUPERVISOR, 'sh', findWebKit(), ...urls], {
    detached: true,
    env: {
      PATH: process.env['PATH'],
      LANG: 'C.UTF-8',
      DBUS_SESSION_BUS_ADDRESS: 'disabled:', // GTK would start a daemon that outlives it.
      NO_AT_BRIDGE: '1',
      WEBKIT_DISABLE_COMPOSITING_MODE: '1'
    }
  })
  let output = ''
  child.stdout.on('data', (text) => (output += text))
  const ended = once(child, 'close').then(() => output)
  return {
    ended,
    async close() {
      child.stdin.destroy()
      await ended
    }
  }
}

function findWebKit(): string {
  const found = process.env['WEBKIT_BIN'] || globSync('/usr/lib/*/webkit2gtk-4.1/MiniBrowser')[0]
  if (found === undefined) {
    throw new Error(
      'no WebKitGTK found: install it (on Debian: sudo apt-get install libwebkit2gtk-4.1-0 xvfb), or set WEBKIT_BIN to the path of its MiniBrowser'
    )
  }
  return found
}
