import { existsSync } from 'node:fs'
import { privateKeyFromRaw } from '@libp2p/crypto/keys'
import type { PrivateKey } from '@libp2p/interface'
import { loadKeyFile } from '../extras/key-file/index.ts'
import type { Context } from './context.ts'
import { describeError, UsageError } from './failures.ts'
import { readKey } from './keys.ts'

/** A key in base64 or hex, given instead of a path. It must not become the name of a file. */
const KEY = /^([\w-]{43}|(0x)?[\da-f]{64})$/i

/**
 * Reads the key behind the command's peer id, and creates its file if there is none. It is not the key that signs messages, because
 * each node learns the public key of a peer id.
 *
 * @throws a {@link UsageError}
 */
export async function readPeerKey(context: Context): Promise<PrivateKey | undefined> {
  const path = context.line.flags['peer-key-file']
  if (path !== undefined && !existsSync(path) && !KEY.test(path)) {
    const { privateKey } = await loadKeyFile(path).catch((error: unknown) => {
      throw new UsageError(`--peer-key-file: ${describeError(error)}`)
    })
    context.terminal.warn(
      'the file passed to --peer-key-file did not exist, so it was created with a new key'
    )
    return privateKeyFromRaw(privateKey)
  }
  const key = await readKey(context, 'peer-key')
  return key && privateKeyFromRaw(key)
}
