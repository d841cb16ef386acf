/**
 * `waku-light/sqlite`: the storage of channels in a file, for bots and scripts in Node.
 *
 * @module sqlite
 */
export { type SqliteStorage, sqliteStorage } from './sqlite-storage.ts'
