// Reads the samples of sdk/README.md, so that tests and measurements use the code that readers see.
import { readFileSync } from 'node:fs'

/**
 * Returns the first sample that contains a text.
 *
 * @param {string} text
 * @returns {string}
 */
export function readSdkSample(text) {
  const guide = readFileSync(new URL('../../sdk/README.md', import.meta.url), 'utf8')
  const samples = [...guide.matchAll(/^```\w+\n([^]*?)^```/gm)].map(([, code]) => code)
  const sample = samples.find((code) => code.includes(text))
  if (sample === undefined) {
    throw new Error(`no sample contains ${text}`)
  }
  return sample
}

/** @returns {string} the chat that is written for @waku/sdk */
export function readSdkChat() {
  return readSdkSample('queryWithOrderedCallback')
}
