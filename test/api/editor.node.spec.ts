import { globSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { expect } from 'chai'
import { ESLint } from 'eslint'
import ts from 'typescript'

/** Lists the doc comments of the built declarations, with the tags that TypeScript 6 finds. */
function readComments() {
  const comments: { where: string; tags: string[] }[] = []
  for (const file of globSync(['dist/**/*.d.ts', '*/dist/**/*.d.ts'], {
    exclude: ['sdk/dist/original']
  })) {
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
    getCompilationSettings: () => ({
      strict: true,
      module: ts.ModuleKind.NodeNext,
      types: ['node']
    }),
    getDefaultLibFileName: ts.getDefaultLibFilePath
  })
}

function toFileName(name: string) {
  return resolve(name).replaceAll('\\', '/')
}

/** Returns a program that imports each entry point of the built packages. */
function importAll() {
  const { exports } = JSON.parse(readFileSync('package.json', 'utf8'))
  const names = Object.keys(exports)
    .filter((subpath) => subpath !== './package.json')
    .map((subpath) => subpath.replace('.', 'waku-light'))
  const code = [...names, 'waku-light-service-node', 'waku-light-rln', 'waku-light-sdk']
    .map((name, index) => `export * as entry${index} from '${name}'`)
    .join('\n')
  return openEditor(new Map([[toFileName('app.mts'), code]])).getProgram() as ts.Program
}

/** Lists the nodes of our own declarations that pass a test. */
function findInDeclarations(program: ts.Program, test: (node: ts.Node) => boolean) {
  const found: string[] = []
  const visit = (node: ts.Node): void => {
    if (test(node)) found.push(`${node.getSourceFile().fileName}: ${node.parent.getText()}`)
    ts.forEachChild(node, visit)
  }
  program.getTypeChecker() // sets the parents of nodes
  const own = program.getSourceFiles().filter(({ fileName }) => !fileName.includes('node_modules'))
  expect(own).to.have.length.above(100)
  own.forEach(visit)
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
      return { name, summary: ts.displayPartsToString(details?.documentation) }
    })
  )
}

describe('the API in an editor with TypeScript 6 [slow]', () => {
  it('has no link that falls out of its tag', () => {
    const comments = readComments()
    expect(comments.filter(({ tags }) => tags.includes('throws'))).to.have.length.above(100)
    expect(comments.filter(({ tags }) => tags.includes('link'))).to.deep.equal([])
  })

  it('has no internal or deprecated name', () => {
    const isMarked = (tag: string) => tag === 'internal' || tag === 'deprecated'
    expect(readComments().filter(({ tags }) => tags.some(isMarked))).to.deep.equal([])
  })

  describe('from every entry point', function () {
    this.timeout(120_000)
    let program: ts.Program
    before(() => {
      program = importAll()
    })

    it('has no `any`', () => {
      const isAny = (node: ts.Node) =>
        node.kind === ts.SyntaxKind.AnyKeyword ||
        (ts.isIndexedAccessTypeNode(node) &&
          Boolean(program.getTypeChecker().getTypeFromTypeNode(node).flags & ts.TypeFlags.Any))
      // The SDK's libp2p modules have to be assignable to and from those of `@waku/sdk`.
      const found = findInDeclarations(program, isAny)
      expect(found.filter((place) => !place.endsWith('Record<Modules, any>'))).to.deep.equal([])
    })

    it('has at most two signatures for each call', () => {
      const hasMore = (node: ts.Node) => {
        const name = ts.isFunctionLike(node) && node.name
        const symbol = name ? program.getTypeChecker().getSymbolAtLocation(name) : undefined
        return Number(symbol?.declarations?.length) > 2
      }
      expect(findInDeclarations(program, hasMore)).to.deep.equal([])
    })
  })

  it('has a summary for each method of the clients', () => {
    const offered = complete(`import { LightPushClient, StoreClient } from 'waku-light'
      import { FilterClient } from 'waku-light/filter'
      LightPushClient.prototype.|push
      StoreClient.prototype.|page
      FilterClient.prototype.|subscribe`)
    expect(offered.map(({ name }) => name)).to.include.members(['push', 'page', 'subscribe'])
    expect(offered.filter(({ summary }) => summary === '')).to.deep.equal([])
  })

  it('offers nothing on the service peers of a light node', () => {
    const offered = complete(`import type { LightNode } from 'waku-light/node'
      declare const node: LightNode
      node.servicePeers.|request
      node.state.|status`)
    const names = offered.map(({ name }) => name)
    expect(names).to.include('status')
    expect(names.filter((name) => /^(request|candidates|pushHost)$/.test(name))).to.deep.equal([])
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
