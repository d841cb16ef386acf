// Generates the protobuf type that a sample of the manual imports, as that guide tells its readers to.
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'

/** Writes `post.proto` of the guide into a folder, and runs the guide's command there. */
export function generateSampleTypes(folder: string): void {
  const guide = readFileSync('docs/your-data.md', 'utf8')
  const [, proto = ''] = /^```proto\n([^]*?)^```/m.exec(guide) ?? []
  const [, args = ''] = /^npx protons (.*)/m.exec(guide) ?? []
  writeFileSync(join(folder, 'post.proto'), proto)
  const protons = resolve('node_modules/protons/dist/bin/protons.js')
  execFileSync(process.execPath, [protons, ...args.split(' ')], { cwd: folder })
  const file = join(folder, 'post.ts')
  writeFileSync(
    file,
    `// @ts-nocheck: our \`erasableSyntaxOnly\` refuses its namespace\n${readFileSync(file, 'utf8')}`
  )
}
