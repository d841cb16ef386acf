// Prepares typedoc's model of the API for the website. typedoc-theme.js turns that model into pages.
import { CommentTag, ReflectionGroup, ReflectionKind } from 'typedoc'
import { MAIN_NAMES } from './reference-order.js'
import { SiteRouter, SiteTheme } from './typedoc-theme.js'

/** @import { Application, ContainerReflection, ProjectReflection, Reflection } from 'typedoc' */

/** Typedoc makes its groups at priority -100. */
const AFTER_GROUPING = -1000

/** @param {Application} app */
export function load(app) {
  app.renderer.defineRouter('site', SiteRouter)
  app.renderer.defineTheme('site', SiteTheme)
  app.on('bootstrapEnd', () => {
    app.options.setValue('router', 'site')
    app.options.setValue('theme', 'site')
  })
  app.converter.addUnknownSymbolResolver(findPublicName)
  app.converter.on('resolveBegin', ({ project }) => {
    nameParameters(project)
    removeStringTags(project)
    hideServicePeers(project)
  })
  app.converter.on(
    'resolveEnd',
    ({ project }) => {
      joinThrows(project)
      orderNames(project)
    },
    AFTER_GROUPING
  )
}

/**
 * Resolves `{@link Name}` to the public name, wherever it is documented. On its own, typedoc only
 * finds names that the comment's file imports, or that belong to the same subpath.
 */
function findPublicName(reference, reflection) {
  const path = reference.symbolReference?.path?.map(({ path: name }) => name)
  if (path === undefined || path.length === 0) return undefined
  const [first, ...members] = path
  const found = Object.values(reflection.project.reflections).find(
    (one) =>
      one.name === first && one.parent?.kindOf([ReflectionKind.Project, ReflectionKind.Module])
  )
  const target = members.length === 0 ? found : found?.getChildByName(members)
  return target && { target }
}

/** Names destructured parameters after their type: `{ clusterId }: Shard` becomes `shard`. */
function nameParameters(project) {
  for (const reflection of Object.values(project.reflections)) {
    if (reflection.name === '__namedParameters') {
      reflection.name = reflection.type.name.replace(/^./, (letter) => letter.toLowerCase())
    }
  }
}

/**
 * Removes `Symbol.toStringTag`, which the clients only have for Vue's sake.
 * @param {ProjectReflection} project
 */
function removeStringTags(project) {
  for (const accessor of project.getReflectionsByKind(ReflectionKind.Accessor)) {
    if (accessor.name === '[toStringTag]') project.removeReflection(accessor)
  }
}

/**
 * Removes the members of `ServicePeers`, which is opaque to apps.
 * @param {ProjectReflection} project
 */
function hideServicePeers(project) {
  const opaque = project.getChildByName(['index', 'ServicePeers'])
  const managed = project.getChildByName(['index', 'ManagedServicePeers'])
  const inherited = managed.children.filter(({ flags }) => flags.isInherited)
  for (const member of [...opaque.children, ...inherited]) project.removeReflection(member)
  opaque.extendedTypes = undefined
}

/**
 * Makes one list of the `@throws` tags of a comment. Otherwise each of them gets its own label.
 * @param {ProjectReflection} project
 */
function joinThrows(project) {
  for (const { comment } of Object.values(project.reflections)) {
    const tags = comment?.getTags('@throws') ?? []
    if (tags.length < 2) continue
    const list = tags.flatMap(({ content }) => [{ kind: 'text', text: '\n- ' }, ...content])
    const index = comment.blockTags.indexOf(tags[0])
    comment.removeTags('@throws')
    comment.blockTags.splice(index, 0, new CommentTag('@throws', list))
  }
}

/**
 * Puts the main names of an overview first, in a group of their own.
 * @param {ProjectReflection} project
 */
function orderNames(project) {
  for (const overview of project.children) {
    const main = MAIN_NAMES[overview.name]?.map((name) => overview.getChildByName([name]))
    if (main === undefined || main.includes(undefined)) {
      throw new Error(`list the main exports of ${overview.name} in scripts/lib/reference-order.js`)
    }
    for (const group of overview.groups) {
      group.children = group.children.filter((child) => !main.includes(child))
    }
    const first = Object.assign(new ReflectionGroup('Start here', overview), { children: main })
    overview.groups = [first, ...overview.groups].filter(({ children }) => children.length > 0)
  }
}
