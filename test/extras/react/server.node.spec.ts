import { readFileSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'
import { expect } from 'chai'
import { build } from 'esbuild'
import { createElement } from 'react'
import { renderToString } from 'react-dom/server'
import { text } from 'waku-light/channel'
import { useChannel } from 'waku-light/react'
import { createPage } from './pages.ts'

describe('useChannel on a server', () => {
  it('renders a closed channel, and opens nothing', async () => {
    const calls: string[] = []
    const fail = (name: string) => () => Promise.reject(new Error(String(calls.push(name))))
    function Room() {
      const { messages, status, channel } = useChannel('/app/1/room/text', {
        codec: text(),
        storage: { name: 'app', open: fail('open') },
        connect: fail('connect')
      })
      return createElement('p', null, `${messages.length} ${status.connection} ${typeof channel}`)
    }
    expect(renderToString(createElement(Room))).to.equal('<p>0 offline undefined</p>')
    await setImmediate()
    expect(calls).to.deep.equal([])
  })

  it('renders as many posts of the initial page as the channel will list', () => {
    const topic = '/app/1/room/text'
    const initialPage = createPage(topic, 'one', 'two', '<three>')
    const connect = () => Promise.reject(new Error('not on a server'))
    const Room = () =>
      useChannel(topic, { codec: text(), connect, initialPage, pageSize: 2 })
        .messages.map(({ data }) => data)
        .join()
    expect(renderToString(createElement(Room))).to.equal('two,&lt;three&gt;')
  })

  it('is marked as client code', () => {
    for (const file of ['src/extras/react/index.ts', 'src/extras/react/lazy/index.ts']) {
      expect(readFileSync(file, 'utf8')).to.match(/^\/\*[^]*?\*\/\s*'use client'/)
    }
  })
})

describe('waku-light/react in a build', () => {
  it('adds no script to an app that splits its code', async () => {
    const { outputFiles } = await build({
      entryPoints: ['src/extras/react/index.ts'],
      outdir: 'out',
      bundle: true,
      splitting: true,
      format: 'esm',
      write: false
    })
    expect(outputFiles).to.have.length(1)
  })
})
