// The reference as Markdown, one page for each public subpath; every warning is an error.
import { subpaths } from './scripts/lib/package.js'

const [root, ...others] = subpaths

export default {
  // A name is documented on the first page that exports it, so a client is on its own page and the root links to it.
  entryPoints: [...others, root].map(({ source }) => source),
  groupOrder: ['Functions', 'Classes', 'Variables', 'Interfaces', 'Type Aliases', '*'],
  tsconfig: 'tsconfig.build.json',
  plugin: ['typedoc-plugin-markdown', './scripts/lib/typedoc-plugin.js'],
  out: '.cache/reference',
  outputFileStrategy: 'modules',
  entryFileName: 'modules',
  hidePageHeader: true,
  useHTMLAnchors: true,
  hideBreadcrumbs: true,
  parametersFormat: 'table',
  interfacePropertiesFormat: 'table',
  classPropertiesFormat: 'table',
  typeDeclarationFormat: 'table',
  tableColumnSettings: { hideInherited: true, hideModifiers: true, hideOverrides: true },
  pageTitleTemplates: {
    module: ({ name }) => (name === 'index' ? 'waku-light' : `waku-light/${name}`)
  },
  readme: 'none',
  excludeInternal: true,
  excludePrivate: true,
  excludeExternals: true,
  gitRevision: 'main',
  disableSources: true,
  treatWarningsAsErrors: true,
  logLevel: 'Warn',
  // types that callers never name
  intentionallyNotExported: [
    'ChannelArchive',
    'ChannelArchiveInit',
    'CountedSharding',
    'DeprecatedOutboxComponents',
    'DeprecatedPushProgress',
    'DeprecatedSyncComponents',
    'ErrorByCode',
    'Locks',
    'TabChannel'
  ],
  validation: { notExported: true, invalidLink: true, rewrittenLink: true, notDocumented: true },
  requiredToBeDocumented: [
    'Class',
    'Interface',
    'Function',
    'Variable',
    'TypeAlias',
    'Method',
    'Accessor'
  ]
}
