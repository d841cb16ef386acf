import { FILTER } from './filter.ts'
import { LIVE } from './live.ts'
import { MESSAGES } from './messages.ts'
import { NODE } from './node.ts'
import { RELIABLE_CHANNEL } from './reliable-channel.ts'
import { SENDING } from './sending.ts'
import { STORE } from './store.ts'

export const BEHAVIOURS = [NODE, MESSAGES, SENDING, LIVE, FILTER, STORE, RELIABLE_CHANNEL].flat()
