'use client'

import { useEffect, useState } from 'react'
import { run } from '../../app.js'
import { Room } from '../../room.jsx'

/** The server renders one room. After hydration, the page changes to another, and shows a message there. */
export function Client() {
  const [room, setRoom] = useState({ name: 'empty' })
  useEffect(() => {
    globalThis.run = async (serviceNode, name) => {
      await run(serviceNode, name)
      return await new Promise((onShow) => setRoom({ serviceNode, name, onShow }))
    }
  }, [])
  return <Room {...room} />
}
