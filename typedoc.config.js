// The reference as Markdown, with an overview of each public subpath and a page for each name; every warning is an error.
import { subpaths } from './scripts/lib/package.js'

const [root, ...others] = subpaths

export default {
  // A name is documented under the first subpath that exports it, so a client is under its own and the root links to it.
  entryPoints: [...others, root].map(({ source }) => source),
  groupOrder: [
    ...['Functions', 'Classes', 'Variables', 'Interfaces', 'Type Aliases'],
    ...['Constructors', 'Properties', 'Accessors', 'Methods'],
    '*'
  ],
  groupReferencesByType: true,
  tsconfig: 'tsconfig.build.json',
  plugin: ['typedoc-plugin-markdown', './scripts/lib/typedoc-plugin.js'],
  out: '.cache/reference',
  entryFileName: 'modules',
  hidePageHeader: true,
  useCustomAnchors: true,
  hideBreadcrumbs: true,
  parametersFormat: 'table',
  interfacePropertiesFormat: 'table',
  classPropertiesFormat: 'table',
  typeAliasPropertiesFormat: 'table',
  typeDeclarationFormat: 'table',
  tableColumnSettings: { hideInherited: true, hideModifiers: true, hideOverrides: true },
  readme: 'none',
  excludeInternal: true,
  excludePrivate: true,
  excludeExternals: true,
  gitRevision: 'main',
  disableSources: true,
  treatWarningsAsErrors: true,
  logLevel: 'Warn',
  // types that callers never name
  intentionallyNotExported: ['ChannelArchive', 'ChannelArchiveInit', 'ErrorByCode', 'ProgressOf'],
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
