import { StrictMode } from 'react'
import { createRoot } from 'react-dom/client'
import { run } from './app.js'
import { Room } from './room.jsx'

/** Publishes a message, and shows it in a component. Strict mode runs each effect twice. */
globalThis.run = async (serviceNode, name) => {
  const shown = new Promise((resolve) => {
    createRoot(document.body).render(
      <StrictMode>
        <Room serviceNode={serviceNode} name={name} onShow={resolve} />
      </StrictMode>
    )
  })
  await run(serviceNode, name)
  return await shown
}
