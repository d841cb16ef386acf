import { readFileSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'
import { expect } from 'chai'
import { build } from 'esbuild'
import { createElement } from 'react'
import { renderToString } from 'react-dom/server'
import { text } from 'waku-light/channel'
import { useChannel } from 'waku-light/react'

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

  it('is marked as client code', () => {
    for (const file of ['src/react/index.ts', 'src/react/lazy/index.ts']) {
      expect(readFileSync(file, 'utf8')).to.match(/^\/\*[^]*?\*\/\s*'use client'/)
    }
  })
})

describe('waku-light/react in a build', () => {
  it('adds no script to an app that splits its code', async () => {
    const { outputFiles } = await build({
      entryPoints: ['src/react/index.ts'],
      outdir: 'out',
      bundle: true,
      splitting: true,
      format: 'esm',
      write: false
    })
    expect(outputFiles).to.have.length(1)
  })
})
