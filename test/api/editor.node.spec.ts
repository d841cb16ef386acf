import { globSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { expect } from 'chai'
import { ESLint } from 'eslint'
import ts from 'typescript'
import { listGuides } from '../../scripts/lib/manual.ts'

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

/** Opens files, given as texts by name, in an app that imports the built packages. */
function openEditor(texts: Map<string, string>) {
  const read = (name: string) => texts.get(name) ?? ts.sys.readFile(name)
  return ts.createLanguageService({
    fileExists: ts.sys.fileExists,
    readFile: read,
    getCurrentDirectory: () => process.cwd(),
    getScriptFileNames: () => [...texts.keys()],
    getScriptVersion: () => '1',
    getScriptSnapshot: (name) => ts.ScriptSnapshot.fromString(read(name) ?? ''),
    getCompilationSettings: () => ({ strict: true, module: ts.ModuleKind.NodeNext, types: [] }),
    getDefaultLibFileName: ts.getDefaultLibFilePath
  })
}

function toFileName(name: string) {
  return resolve(name).replaceAll('\\', '/')
}

/** Lists the internal names that the guides' code samples use, including options. */
function findInternalsInGuides() {
  const samples = listGuides().flatMap((guide) =>
    [...readFileSync(guide, 'utf8').matchAll(/^```([jt]sx?)\n([^]*?)^```/gm)].map(
      ([, type = '', code], index) =>
        [toFileName(`${guide}.${index}.${type.replace('j', 't')}`), `${code}export {}`] as const
    )
  )
  const globals = toFileName('scripts/lib/doc-samples.d.ts')
  const texts = new Map([...samples, [globals, readFileSync(globals, 'utf8')]])
  const program = openEditor(texts).getProgram() as ts.Program
  const checker = program.getTypeChecker()
  const findOption = ({ parent: { parent: literal }, text }: ts.Identifier) => {
    const type = ts.isObjectLiteralExpression(literal) && checker.getContextualType(literal)
    return type ? type.getNonNullableType().getProperty(text) : undefined
  }
  const findSymbol = (node: ts.Identifier) => {
    const symbol = findOption(node) ?? checker.getSymbolAtLocation(node)
    return symbol && symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol
  }
  const found: string[] = []
  const visit = (node: ts.Node): void => {
    const symbol = ts.isIdentifier(node) ? findSymbol(node) : undefined
    if (symbol?.getJsDocTags(checker).some(({ name }) => name === 'internal')) {
      found.push(`${node.getSourceFile().fileName}: ${symbol.name}`)
    }
    ts.forEachChild(node, visit)
  }
  for (const [file] of samples) {
    program.getSourceFile(file)?.statements.forEach(visit)
  }
  return found
}

/** Returns what an editor offers at each `|`. */
function complete(code: string) {
  const file = toFileName('app.mts')
  const service = openEditor(new Map([[file, code.replaceAll('|', ' ')]]))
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

  it('marks no name that a code sample in a guide uses', () => {
    expect(findInternalsInGuides()).to.deep.equal([])
  }).timeout(120_000)

  it('still offers internal members, but strikes through only them and deprecated ones', () => {
    const offered = complete(`import { LightPushClient } from 'waku-light'
      import { createLightNode } from 'waku-light/node'
      const lightPush = new LightPushClient(await createLightNode({ | }))
      lightPush.|push({ contentTopic: '', payload: new Uint8Array() }, { | })`)
    expect(offered.map(({ name }) => name)).to.include.members(['serviceNodes', 'push', 'retry'])
    expect(offered.filter(({ isStruck }) => isStruck).map(({ name }) => name)).to.have.members([
      'isKeyGenerated',
      'pushWithSender',
      'sender'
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
