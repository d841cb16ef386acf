import { run } from '../app-waku-sdk.js'

globalThis.run = run
