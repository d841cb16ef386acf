import { find } from './dom.ts'
import { setOffline } from './room.ts'
import { recall, remember } from './storage.ts'

/** The switch holds for all tabs of a user, because any of them may have the connection. */
export function enableOfflineSwitch(user: string): HTMLInputElement {
  const input = find('#offline', HTMLInputElement)
  const name = `offline ${user}`
  const restore = (): void => {
    input.checked = recall(name) !== ''
    setOffline(input.checked)
  }
  input.addEventListener('change', () => {
    remember(name, input.checked ? 'yes' : '')
    setOffline(input.checked)
  })
  addEventListener('storage', ({ key }) => key?.endsWith(name) && restore())
  restore()
  return input
}
