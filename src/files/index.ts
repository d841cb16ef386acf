/**
 * `waku-light/files`
 *
 * @packageDocumentation
 */
export {}
