import { LIVE } from './live.ts'
import { MESSAGES } from './messages.ts'
import { NODE } from './node.ts'
import { STORE } from './store.ts'

export const BEHAVIOURS = [...NODE, ...MESSAGES, ...LIVE, ...STORE]
