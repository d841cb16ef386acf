import { setImmediate } from 'node:timers/promises'
import { expect } from 'chai'
import { Permissions } from '../src/filter/permissions.ts'

describe("a subscriber's permissions", () => {
  it('hold its pushes until the checks of all its topics have passed', async () => {
    const passes: (() => void)[] = []
    let renewals = 0
    const permissions = new Permissions({
      nowMs: () => 0,
      check: () => new Promise((resolve) => passes.push(resolve)),
      onRenewed: () => renewals++,
      onWithdrawn: () => {}
    })
    permissions.renew('/app/1/a/text')
    permissions.renew('/app/1/b/text')
    const states = []
    for (const pass of passes) {
      pass()
      await setImmediate()
      states.push([permissions.isChecking, renewals])
    }
    expect(states).to.deep.equal([
      [true, 0],
      [false, 1]
    ])
  })
})
