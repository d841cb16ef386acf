import { randomInt } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer } from 'node:net'

/** Browsers and `fetch` refuse some ports up to 10080. */
const FIRST_PORT = 10_081

/** From here on, systems hand out ports for outgoing connections and for port 0. */
export const FIRST_EPHEMERAL_PORT = 32_768

/**
 * Finds a loopback port that stays free while nothing listens on it, for a server that restarts or starts late.
 * Vite needs one too: for port 0, it gives up the port that it got, and then binds it again.
 *
 * The system never hands it out. To keep tests in other processes away too, this process holds the UDP port of the same number until it ends.
 */
export async function findPort(): Promise<number> {
  const port = randomInt(FIRST_PORT, FIRST_EPHEMERAL_PORT)
  const reservation = createSocket('udp4').unref()
  try {
    await once(reservation.bind(port, '127.0.0.1'), 'listening')
    const probe = createServer().listen(port, '127.0.0.1')
    await once(probe, 'listening')
    await once(probe.close(), 'close')
    return port
  } catch (error) {
    reservation.close()
    if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') {
      throw error
    }
    return await findPort()
  }
}
