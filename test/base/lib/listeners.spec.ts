import { expect } from 'chai'
import { Listeners, report } from '../../../src/base/lib/listeners.ts'

describe('Listeners', () => {
  it('notifies every listener until it is removed, even if another one throws', () => {
    const listeners = new Listeners<number>()
    const told: string[] = []
    listeners.add(() => {
      throw new Error('a listener that throws')
    })
    const note = (event: number): void => {
      told.push(`note ${event}`)
    }
    const end = listeners.add(note)
    listeners.add(note)
    listeners.emit(1)
    expect(told.splice(0)).to.deep.equal(['note 1', 'note 1'])
    end()
    end()
    listeners.emit(2)
    expect(told.splice(0)).to.deep.equal(['note 2'])
    listeners.clear()
    listeners.emit(3)
    expect(told).to.deep.equal([])
  })

  it('logs the error of a listener to the console', () => {
    const { error: original } = console
    const shown: unknown[] = []
    console.error = (error: unknown) => shown.push(error)
    const thrown = new Error('mine')
    try {
      report(() => {
        throw thrown
      }, undefined)
    } finally {
      console.error = original
    }
    expect(shown).to.deep.equal([thrown])
  })
})
