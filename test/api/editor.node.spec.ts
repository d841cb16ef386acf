import { globSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { expect } from 'chai'
import { ESLint } from 'eslint'
import ts from 'typescript'

/** Lists the doc comments of the built declarations, with the tags that TypeScript 6 finds. */
function readComments() {
  const comments: { where: string; tags: string[] }[] = []
  for (const file of globSync(['dist/**/*.d.ts', '*/dist/**/*.d.ts'])) {
    const source = ts.createSourceFile(
      file,
      readFileSync(file, 'utf8'),
      ts.ScriptTarget.Latest,
      true
    )
    const visit = (node: ts.Node): void => {
      for (const comment of ts.getJSDocCommentsAndTags(node).filter(ts.isJSDoc)) {
        const { line } = source.getLineAndCharacterOfPosition(comment.pos)
        const tags = comment.tags?.map(({ tagName }) => tagName.text) ?? []
        comments.push({ where: `${file}:${line + 1}`, tags })
      }
      ts.forEachChild(node, visit)
    }
    visit(source)
  }
  return comments
}

/** Returns what an editor offers at each `|`. */
function complete(code: string) {
  const file = resolve('app.mts').replaceAll('\\', '/')
  const text = code.replaceAll('|', ' ')
  const read = (name: string) => (name === file ? text : ts.sys.readFile(name))
  const service = ts.createLanguageService({
    fileExists: ts.sys.fileExists,
    readFile: read,
    getCurrentDirectory: () => process.cwd(),
    getScriptFileNames: () => [file],
    getScriptVersion: () => '1',
    getScriptSnapshot: (name) => ts.ScriptSnapshot.fromString(read(name) ?? ''),
    getCompilationSettings: () => ({ strict: true, module: ts.ModuleKind.NodeNext, types: [] }),
    getDefaultLibFileName: ts.getDefaultLibFilePath
  })
  return [...code.matchAll(/\|/g)].flatMap(({ index }) =>
    (service.getCompletionsAtPosition(file, index, {})?.entries ?? []).map(({ name }) => {
      const details = service.getCompletionEntryDetails(
        file,
        index,
        name,
        {},
        undefined,
        {},
        undefined
      )
      const isStruck = details?.kindModifiers.includes('deprecated')
      return { name, isStruck, summary: ts.displayPartsToString(details?.documentation) }
    })
  )
}

describe('the API in an editor with TypeScript 6 [slow]', () => {
  it('has no link that falls out of its tag', () => {
    const comments = readComments()
    expect(comments.filter(({ tags }) => tags.includes('throws'))).to.have.length.above(100)
    expect(comments.filter(({ tags }) => tags.includes('link'))).to.deep.equal([])
  })

  it('marks each internal name as deprecated, once', () => {
    const internal = readComments().filter(({ tags }) => tags.includes('internal'))
    const marksOf = (tags: string[]) => tags.filter((tag) => tag === 'deprecated').length
    expect(internal).to.have.length.above(10)
    expect(internal.filter(({ tags }) => marksOf(tags) !== 1)).to.deep.equal([])
  })

  it('still offers internal members, but strikes through only them and deprecated ones', () => {
    const offered = complete(`import { LightPushClient } from 'waku-light'
      import { createLightNode } from 'waku-light/node'
      const lightPush = new LightPushClient(await createLightNode({ | }))
      lightPush.|push({ contentTopic: '', payload: new Uint8Array() }, { | })`)
    expect(offered.map(({ name }) => name)).to.include.members(['serviceNodes', 'push', 'retry'])
    expect(offered.filter(({ isStruck }) => isStruck).map(({ name }) => name)).to.have.members([
      ...['isKeyGenerated', 'pushWithSender', 'sender'],
      ...['clusterId', 'shardCount', 'pubsubTopics', 'sendAhead']
    ])
  })

  it('has a summary for each method of the clients, even if its first overload is hidden', () => {
    const offered = complete(`import { LightPushClient, StoreClient } from 'waku-light'
      import { FilterClient } from 'waku-light/filter'
      LightPushClient.prototype.|push
      StoreClient.prototype.|page
      FilterClient.prototype.|subscribe`)
    expect(offered.map(({ name }) => name)).to.include.members(['push', 'follow', 'subscribe'])
    expect(offered.filter(({ isStruck, summary }) => !isStruck && summary === '')).to.deep.equal([])
  })

  it('is protected by a lint rule against a brace right after a tag', async () => {
    const tags = ['@throws {@link A} if', '@returns { a, b }', '@exception\n * { @link A}']
    const eslint = new ESLint()
    const lint = async (tag: string) => {
      const code = `/**\n * Runs.\n * ${tag}\n */\nexport function run(): void {}\n`
      const [result] = await eslint.lintText(code, { filePath: 'sdk/src/run.ts' })
      return result?.messages.map(({ ruleId }) => ruleId)
    }
    for (const tag of tags) {
      expect(await lint(tag), tag).to.deep.equal(['local/word-before-brace'])
      expect(await lint(tag.replace('{', 'an {')), tag).to.deep.equal([])
    }
  })
})
