/** Opens a channel to other tabs that doesn't keep a Node.js process running. */
export function openChannel(name: string): BroadcastChannel {
  const channel = new BroadcastChannel(name)
  ;(channel as { unref?: () => void }).unref?.()
  return channel
}
