/**
 * `waku-light/key-file`: keep a key pair in a file, in Node.js.
 *
 * @module key-file
 */
export { loadKeyFile, saveKeyFile } from './key-file.ts'
