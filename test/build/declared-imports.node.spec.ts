import { globSync, readFileSync } from 'node:fs'
import { expect } from 'chai'
import { readJson } from '../../sdk/switch/json-file.ts'

const IMPORTED_PACKAGE =
  /(?<=^(?:import |(?:import|export|\})[^'"\n]* from )['"])(?:@[\w.-]+\/)?\w[\w.-]*(?=[/'"])/gm

for (const folder of ['.', 'sdk', 'rln', 'service-node']) {
  const { name, dependencies, peerDependencies } = readJson(`${folder}/package.json`)

  describe(`the package ${name}`, () => {
    it('declares what its code and its types import', () => {
      const imported = globSync(`${folder}/dist/**/*.{js,ts}`).flatMap(
        (file) => readFileSync(file, 'utf8').match(IMPORTED_PACKAGE) ?? []
      )
      const declared = [name, ...Object.keys({ ...dependencies, ...peerDependencies })]
      expect(imported).not.to.have.length(0)
      expect([...new Set(imported)].filter((one) => !declared.includes(one))).to.eql([])
    })
  })
}
