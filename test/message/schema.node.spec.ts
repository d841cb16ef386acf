import { type } from 'arktype'
import { expect } from 'chai'
import * as v from 'valibot'
import { json } from 'waku-light/message'
import { z } from 'zod'
import { failureOf, messageAt } from '../helpers/collect.ts'

const toNumber = async (text: string) => Number(text)

describe('json with a schema', () => {
  for (const [name, codec] of Object.entries({
    zod: json(z.object({ n: z.string().transform(Number) })),
    valibot: json(v.object({ n: v.pipe(v.string(), v.transform(Number)) })),
    arktype: json(type({ n: 'string.numeric.parse' })),
    'async zod': json(z.object({ n: z.string().transform(toNumber) })),
    'async valibot': json(v.objectAsync({ n: v.pipeAsync(v.string(), v.transformAsync(toNumber)) }))
  })) {
    it(`sends the input as it was at the call, reads the output, and names a wrong field: ${name}`, async () => {
      const data = { n: '1', unknown: true }
      const encoding = codec.encode(data)
      data.n = '2'
      expect(encoding instanceof Promise).to.equal(name.startsWith('async'))
      expect(new TextDecoder().decode((await encoding).payload)).to.equal(
        '{"n":"1","unknown":true}'
      )
      expect(await codec.decode(messageAt(1n, '{"n":"1"}'))).to.deep.equal({ data: { n: 1 } })
      for (const run of [
        () => codec.encode({ n: 1 as never }),
        () => codec.decode(messageAt(1n, '{"n":1}'))
      ]) {
        expect((await failureOf('ERR_INVALID_ARGUMENT', run)).message).to.contain(
          'not valid at n: '
        )
      }
    })
  }

  it('refuses to send what no reader would accept', async () => {
    await failureOf('ERR_INVALID_ARGUMENT', () => json(z.date()).encode(new Date()))
    expect(await json(z.coerce.date()).encode(new Date())).to.have.property('payload')
  })
})
