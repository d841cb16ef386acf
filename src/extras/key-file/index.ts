/**
 * `waku-light/key-file`: saves a key pair to a file and loads it again, in Node.js.
 *
 * @module key-file
 */
export { loadKeyFile, saveKeyFile } from './key-file.ts'
