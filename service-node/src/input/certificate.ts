import { createPrivateKey, X509Certificate } from 'node:crypto'
import { InvalidArgumentError } from 'waku-light/errors'
import { warnOnce } from './text.ts'

interface Certificate {
  readonly cert: string
  readonly key: string
}

/**
 * Returns a certificate and its key as clean PEM. OpenSSL accepts some pairs with which every handshake fails.
 *
 * @throws an {@link InvalidArgumentError} if they cannot be used together
 */
export function toCertificate(given: Certificate): Certificate {
  const [certText, keyText] = [String(given.cert), String(given.key)]
  const chain = readBlocks(certText, 'CERTIFICATE')
  const [key = ''] = readBlocks(keyText, 'PRIVATE KEY')
  if (chain.length === 0 && certText.includes('PRIVATE KEY')) {
    throw new InvalidArgumentError(
      'tls.cert',
      'contains a private key instead of a certificate. Did you swap the two?'
    )
  }
  if (/ENCRYPTED\s+PRIVATE|4,ENCRYPTED/.test(keyText)) {
    if ('passphrase' in given) {
      return given // Node.js takes it, although our types do not have it.
    }
    throw new InvalidArgumentError(
      'tls.key',
      'is protected by a passphrase. To remove the passphrase, run: openssl pkey -in key.pem -out plain-key.pem'
    )
  }
  const certificates = parse('tls.cert', 'CERTIFICATE', () =>
    (chain.length === 0 ? [''] : chain).map((pem) => new X509Certificate(pem))
  )
  const privateKey = parse('tls.key', 'PRIVATE KEY', () => createPrivateKey(key))
  const own = certificates.find((certificate) => certificate.checkPrivateKey(privateKey))
  if (own === undefined) {
    throw new InvalidArgumentError(
      'tls.key',
      'does not match the certificate. Use the key that the certificate was issued for'
    )
  }
  if (Date.parse(own.validTo) < Date.now()) {
    warnOnce(`the certificate expired on ${own.validTo}, so browsers will reject it. Renew it`)
  }
  // TLS needs the node's own certificate first.
  return { ...given, key, cert: [...new Set([own, ...certificates])].join('') }
}

/** Finds the blocks of a kind, also if they were indented, quoted, or put on one line for an environment variable. */
function readBlocks(text: string, kind: string): string[] {
  const plain = text.replace(/\p{Cf}/gu, '').replace(/(\\[rn]|\s)+/g, ' ')
  return [...plain.matchAll(/-----BEGIN ([A-Z0-9 ]+)-----([^-]*)-----END \1-----/g)]
    .filter(([, label]) => label?.endsWith(kind))
    .map(([, label, body = '']) => {
      const lines = body.replaceAll(' ', '').replace(/.{1,64}/g, '$&\n')
      return `-----BEGIN ${label}-----\n${lines}-----END ${label}-----\n`
    })
}

function parse<T>(parameter: string, kind: string, read: () => T): T {
  try {
    return read()
  } catch {
    throw new InvalidArgumentError(
      parameter,
      `does not contain a valid ${kind.toLowerCase()}. Expected a complete PEM block, from "-----BEGIN ${kind}-----" to the END line`
    )
  }
}
