import { deserialize, serialize } from 'node:v8'
import { expect } from 'chai'
import { withV8Version } from '../../test/helpers/v8-version.ts'
import { decodeMark, encodeMark } from '../src/resume/marks.ts'

describe("the progress of resume, in a runtime with version 16 of V8's format", () => {
  const coverage = { since: 1n, compared: [{ from: 1n, to: 2n ** 62n }], settled: [] }

  it('is written so that older runtimes read it', () => {
    expect(deserialize(withV8Version(16, () => encodeMark(coverage)))).to.deep.equal(coverage)
  })

  it('is read as an earlier release has written it', () => {
    expect(decodeMark(withV8Version(16, () => serialize(coverage)))).to.deep.equal(coverage)
  })
})
