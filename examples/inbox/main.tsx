// A support inbox. messaging.ts talks to Waku; the other files are the user interface.
import { type ReactNode, StrictMode } from 'react'
import { createRoot } from 'react-dom/client'
import { deleteStorage } from 'waku-light/channel'
import { encrypt, loadKeyPair, parseKey } from 'waku-light/encryption'
import { recipient, serviceNodes } from './address.ts'
import { Agent } from './agent.tsx'
import { idOf, type User } from './messaging.ts'
import { Card, messageOf } from './parts.tsx'
import { Visitor } from './visitor.tsx'

const root = createRoot(document.getElementById('page') as HTMLElement)
const show = (page: ReactNode): void => root.render(<StrictMode>{page}</StrictMode>)

start().catch((error: unknown) =>
  show(
    <Card title="Something went wrong">
      <p role="alert">{messageOf(error)}</p>
    </Card>
  )
)

async function start(): Promise<void> {
  if (serviceNodes.length === 0) {
    show(<NodeForm />)
  } else if (recipient === null) {
    const me = await logIn('waku-light-inbox agent')
    show(<Agent me={me} onLogOut={() => logOut(me)} />)
  } else {
    const agent = await readAgent(recipient)
    const me = await logIn(`waku-light-inbox visitor ${idOf(agent)}`)
    show(<Visitor me={me} agent={agent} onLogOut={() => logOut(me)} />)
  }
}

async function readAgent(text: string): Promise<Uint8Array> {
  try {
    const publicKey = parseKey(text.replace(/[).,]+$/, '')) // Links are pasted with the end of their sentence.
    await encrypt(new Uint8Array(), { publicKey }) // One wrong character makes it no public key.
    return publicKey
  } catch (cause) {
    throw new Error(`This link is invalid. Please copy it again. (${messageOf(cause)})`, { cause })
  }
}

async function logIn(storage: string): Promise<User> {
  // Another tab would go on with the deleted key.
  new BroadcastChannel(`${storage} left`).addEventListener('message', showLeft)
  return { ...(await loadKeyPair(`${storage}/keys`)), storage }
}

async function logOut({ storage }: User): Promise<void> {
  await deleteStorage(storage)
  for (const name of Object.keys(localStorage).filter((one) => one.startsWith(storage))) {
    localStorage.removeItem(name)
  }
  new BroadcastChannel(`${storage} left`).postMessage(null)
  showLeft()
}

function showLeft(): void {
  show(
    <Card title="You have left the chat">
      <p>Your messages and your key have been deleted from this browser.</p>
      <a href={location.href}>Start again</a>
    </Card>
  )
}

function NodeForm(): ReactNode {
  return (
    <Card title="Support inbox">
      <form>
        {recipient !== null && <input type="hidden" name="to" value={recipient} />}
        <label>
          Service node address
          <input name="node" required placeholder="ws://127.0.0.1:8100" />
        </label>
        <button className="primary">Connect</button>
      </form>
    </Card>
  )
}
