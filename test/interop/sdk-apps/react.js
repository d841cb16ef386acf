import { bytesToUtf8, useWaku, utf8ToBytes, WakuProvider } from '@waku/react'
import { createElement, StrictMode, useEffect, useState } from 'react'
import { createRoot } from 'react-dom/client'

function Echo() {
  const { node, error } = useWaku()
  const [text, setText] = useState('')
  useEffect(() => {
    if (node === undefined) return
    const topic = { contentTopic: '/app/1/room/plain' }
    const decoder = node.createDecoder(topic)
    node.filter
      .subscribe(decoder, ({ payload }) => setText((before) => before + bytesToUtf8(payload)))
      .then(() => node.lightPush.send(node.createEncoder(topic), { payload: utf8ToBytes('hello') }))
    return () => node.filter.unsubscribe(decoder)
  }, [node])
  return error ?? text
}

const app = createElement(
  WakuProvider,
  { options: { defaultBootstrap: true } },
  createElement(Echo)
)
createRoot(document.querySelector('main')).render(createElement(StrictMode, null, app))
