// The entry of dist/waku-light.min.js, for pages without a bundler.
/* eslint-disable no-restricted-syntax -- the rooms list their names */

export * from './base/message/index.ts'
export * from './errors.ts'
export * from './extras/channel/index.ts'
export * from './extras/encryption/index.ts'
export * from './extras/filter/index.ts'
export * from './extras/networks/index.ts'
export * from './extras/post/index.ts'
export * from './light-push/index.ts'
export * from './node/index.ts'
export * from './store/index.ts'
