/**
 * `waku-light/sqlite`: the storage of channels in a file, for bots and scripts in Node.
 *
 * @packageDocumentation
 */
export { type SqliteStorage, sqliteStorage } from './sqlite-storage.ts'
