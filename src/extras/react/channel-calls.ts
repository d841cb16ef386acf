// All that the hook needs to run a channel. `waku-light/react/lazy` loads this file with `import()`.
export { isSending, openChannel, rowsOf } from '../channel/calls/channel.ts'
export { reopenChannel } from '../channel/calls/reopen.ts'
