// The address says which text this is: ?name=notes&node=MULTIADDR. The page asks for what is missing.
import { createLightNode } from 'waku-light/node'
import * as Y from 'yjs'
import { cleanName, readNodes } from '../chat/address.ts'
import { find, setText } from '../chat/dom.ts'
import { Backup } from './backup.ts'
import { bindEditor } from './editor.ts'
import { share } from './share.ts'

const KEPT_MS = 3 * 60 * 60_000
const LABELS = {
  Sent: 'All changes sent',
  Sending: 'Sending…',
  Offline: 'Offline: changes will be sent later'
}

const parameters = new URLSearchParams(location.search)
const name = cleanName(parameters.get('name') ?? '') || 'notes'
const serviceNodes = readNodes(parameters)

if (serviceNodes.length === 0) {
  find('[name=name]', HTMLInputElement).value = name
  find('form', HTMLElement).hidden = false
} else {
  await edit().catch((error: Error) =>
    setText('#problem', `Could not open this document: ${error.message}`)
  )
}

async function edit(): Promise<void> {
  const editor = find('textarea', HTMLTextAreaElement)
  const doc = new Y.Doc()
  const topic = `/waku-light-text/1/${encodeURIComponent(name)}/yjs`
  const storage = ['waku-light-text', ...serviceNodes].join(' ')
  document.title = name
  setText('h1', name)
  bindEditor(editor, doc.getText())
  await share(doc, topic, {
    keptMs: KEPT_MS,
    storage,
    backup: new Backup(`${storage} ${topic}`),
    connect: () => createLightNode({ serviceNodes }),
    onState(state, error) {
      setText('#state', LABELS[state])
      setText('#problem', error?.message ?? '')
    }
  })
  editor.hidden = false
}
