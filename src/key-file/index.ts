/**
 * `waku-light/key-file`
 *
 * @packageDocumentation
 */
export {}
