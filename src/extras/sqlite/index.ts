/**
 * `waku-light/sqlite`: file-based channel storage for bots and scripts in Node.js.
 *
 * @module sqlite
 */
export { type SqliteStorage, sqliteStorage } from './sqlite-storage.ts'
