// The import direction of the library, as rules. Type-only imports count, except where a rule excludes them.

/** Imports run downwards: a layer may import the layers after it. Rooms that share a layer do not import each other. */
const LAYERS = [
  ['cli/'],
  ['bundle.ts'],
  ['index.ts'],
  ['sqlite/', 'react/', 'key-file/'],
  ['channel/'],
  ['outbox/', 'resume/', 'sync/', 'files/'],
  ['archive/', 'store/', 'light-push/', 'filter/', 'encryption/', 'networks/', 'node/'],
  ['peers/', 'decoding/'],
  ['wire/'],
  ['message/'],
  ['lib/'],
  ['options.ts'],
  ['errors.ts']
]

/** The same within src/extras/channel. */
const CHANNEL_PARTS = ['calls', 'deletion', 'view', 'session', 'connector', 'tabs']

const pattern = (entries) => `^src/(${entries.join('|').replaceAll('.', '\\.')})`

const layers = LAYERS.flatMap((layer, index) =>
  layer.map((room) => ({
    name: `below-${room.replace(/\W.*/, '')}`,
    severity: 'error',
    comment: `src/${room} imports only itself and the layers below it`,
    from: { path: pattern([room]) },
    to: { path: '^src/', pathNot: pattern([room, ...LAYERS.slice(index + 1).flat()]) }
  }))
)

/** Matches a package by the name that was written in the import. */
const packages = (names) => `(^|/)node_modules/(${names})(/|$)`

module.exports = {
  forbidden: [
    {
      name: 'no-cycles',
      severity: 'error',
      comment: 'type cycles included',
      from: {},
      to: { circular: true }
    },
    {
      name: 'not-resolvable',
      severity: 'error',
      comment: 'an import that leads nowhere',
      from: { path: '^(src|[^/]+/src|examples)/' },
      to: { couldNotResolve: true }
    },
    ...layers,
    ...CHANNEL_PARTS.slice(1).map((part, index) => ({
      name: `below-channel-${part}`,
      severity: 'error',
      comment: `src/extras/channel/${part} imports only the parts below it`,
      from: { path: `^src/extras/channel/${part}/` },
      to: { path: `^src/extras/channel/(${CHANNEL_PARTS.slice(0, index + 1).join('|')})/` }
    })),
    {
      name: 'command-uses-public-api',
      severity: 'error',
      comment: 'the command can do nothing that an app cannot',
      from: { path: '^src/cli/' },
      to: {
        path: '^src/',
        pathNot:
          '^src/(cli/|(lib/clock|lib/deadline|key-file/key-text)\\.ts$|errors\\.ts$|index\\.ts$|[^/]+/index\\.ts$)'
      }
    },
    {
      name: 'generated-stays-in-wire',
      severity: 'error',
      comment: 'generated types never leave wire/',
      from: { pathNot: '^(src/base/wire/|test/base/wire/)' },
      to: { path: '^src/base/wire/generated/' }
    },
    {
      name: 'no-node-built-ins',
      severity: 'error',
      comment: 'the library runs in browsers',
      from: { path: '^src/', pathNot: '^src/(cli|key-file|sqlite)/' },
      to: { dependencyTypes: ['core'] }
    },
    {
      name: 'prover-in-browsers',
      severity: 'error',
      comment: 'only the command and the files with a browser twin need Node',
      from: { path: '^rln/src/', pathNot: '^rln/src/(setup/|(platform|worker)\\.ts)' },
      to: { dependencyTypes: ['core'] }
    },
    {
      name: 'pure-rooms',
      severity: 'error',
      comment: 'message/ and wire/ use no libp2p value, and only packages that are pure',
      from: { path: '^src/(message|wire|lib)/' },
      to: {
        path: packages('libp2p|@libp2p/[^/]+|@chainsafe/[^/]+|@multiformats/[^/]+'),
        dependencyTypesNot: ['type-only']
      }
    },
    {
      name: 'only-node-builds-libp2p',
      severity: 'error',
      comment: 'this keeps libp2p out of the bundle of an app that imports a client alone',
      from: { path: '^src/', pathNot: '^src/(node/|cli/peer-key\\.ts$)' },
      to: {
        path: packages('libp2p|@chainsafe/[^/]+|@libp2p/(?!interface/|utils/)[^/]+'),
        dependencyTypesNot: ['type-only']
      }
    },
    {
      name: 'only-peers-use-libp2p-utils',
      severity: 'error',
      from: { path: '^src/', pathNot: '^src/(peers|node)/' },
      to: { path: packages('@libp2p/utils'), dependencyTypesNot: ['type-only'] }
    },
    {
      name: 'library-without-service-node',
      severity: 'error',
      from: { path: '^src/' },
      to: {
        path: '^(rln|service-node|sdk|examples|test|bench|scripts)/|(^|/)node_modules/waku-light'
      }
    },
    {
      name: 'users-import-by-name',
      severity: 'error',
      comment:
        'the other packages and examples/ use the package as everyone does: by its public names',
      from: { path: '^(rln|service-node|sdk|examples)/' },
      to: { path: '^src/', dependencyTypesNot: ['aliased', 'npm'] }
    },
    {
      name: 'sources-without-tests',
      severity: 'error',
      from: { path: '^(src|[^/]+/src|examples)/' },
      to: { path: '^(test|bench|[^/]+/test)/' }
    },
    {
      name: 'declared-packages-only',
      severity: 'error',
      comment: 'what is imported at run time stands in dependencies',
      from: { path: '^(src|[^/]+/src)/' },
      // what one workspace has at run time another may have for its tests
      to: {
        dependencyTypes: ['npm-dev', 'npm-no-pkg', 'npm-unknown'],
        dependencyTypesNot: ['npm', 'npm-peer'],
        pathNot: 'node_modules/(@libp2p/crypto|@types/node)/'
      }
    }
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    exclude: { path: '^(dist|[^/]+/dist|examples/[^/]+/dist|\\.cache)/' },
    tsPreCompilationDeps: true,
    combinedDependencies: true,
    tsConfig: { fileName: 'tsconfig.json' },
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['types', 'import', 'default'],
      extensions: ['.ts', '.js', '.json', '.d.ts']
    }
  }
}
