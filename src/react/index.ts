/**
 * `waku-light/react`
 *
 * @packageDocumentation
 */
export {}
