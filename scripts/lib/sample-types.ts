// Generates the protobuf types that samples of the manual import, as the guide tells its readers to.
import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, join, resolve } from 'node:path'

/**
 * Writes the guide's files into a folder, and runs the guide's command there. The result is `generated/post.ts`.
 *
 * @param otherProto - replaces the guide's `.proto` file
 */
export function generateSampleTypes(folder: string, otherProto?: string): void {
  const guide = readFileSync('docs/protobuf.md', 'utf8')
  const [, proto = ''] = /^```proto\n([^]*?)^```/m.exec(guide) ?? []
  const [, settings = ''] = /^```yaml\n([^]*?)^```/m.exec(guide) ?? []
  const [, args = ''] = /^npx buf (.*)/m.exec(guide) ?? []
  mkdirSync(join(folder, 'proto'))
  writeFileSync(join(folder, 'proto/post.proto'), otherProto ?? proto)
  writeFileSync(join(folder, 'buf.gen.yaml'), settings)
  const buf = resolve('node_modules/@bufbuild/buf/bin/buf')
  const PATH = [resolve('node_modules/.bin'), process.env.PATH].join(delimiter) // as with npx
  const env = { ...process.env, PATH }
  execFileSync(process.execPath, [buf, ...args.split(' ')], { cwd: folder, env })
}
