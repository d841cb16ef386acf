// Runs the behaviours that the parent process names with @waku/sdk, which leaves timers and rejections behind.
import * as sdk from '@waku/sdk'
import { BEHAVIOURS } from '../../../sdk/test/behaviours/index.ts'
import { observe } from '../../../sdk/test/rig.ts'

navigator.onLine = true // as in a browser; without it, the SDK never calls itself connected
process.on('unhandledRejection', () => {})
process.on('disconnect', () => process.exit())
process.on('message', async (index) => {
  const result = await observe(BEHAVIOURS[index], sdk).catch((error) => `failed: ${error.stack}`)
  process.send({ result })
})
process.send({ sdk: Object.keys(sdk), utils: Object.keys(sdk.utils), waku: Object.keys(sdk.waku) })
