import { useEffect } from 'react'
import { text } from 'waku-light/channel'
import { createLightNode } from 'waku-light/node'
import { useChannel } from 'waku-light/react'

export function Room({ serviceNode, name, onShow }) {
  const { messages } = useChannel(`/reach/1/${name}/proto`, {
    codec: text(),
    connect: () => createLightNode({ serviceNodes: [serviceNode] })
  })
  const texts = messages.map(({ data }) => data).join()
  useEffect(() => {
    if (texts !== '') onShow(texts)
  }, [texts, onShow])
  return <output>{texts}</output>
}
