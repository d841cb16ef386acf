import { mount } from 'svelte'
import Room from './Room.svelte'

/** Sends a message with a channel in Svelte's state, and returns what the component shows once it is stored. */
globalThis.run = async (serviceNode, name) => {
  await new Promise((onStored) =>
    mount(Room, { target: document.body, props: { serviceNode, name, onStored } })
  )
  return document.body.innerText
}
