import { ReflectionGroup, ReflectionKind } from 'typedoc'
import { MAIN_NAMES } from './reference-order.js'

/** Typedoc makes its groups at priority -100. */
const AFTER_GROUPING = -1000

/** A typedoc plugin: see its three functions. */
export function load(app) {
  app.converter.addUnknownSymbolResolver(findPublicName)
  app.converter.on('resolveBegin', ({ project }) => nameParameters(project))
  app.converter.on('resolveEnd', ({ project }) => orderNames(project), AFTER_GROUPING)
}

/**
 * Resolves `{@link Name}` to the public name, wherever it is documented. Without it, a link in `@throws`, which TypeScript reads
 * as a type, only finds exports of the same module.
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

/** Puts the main names of a page first and its deprecated names last, and deprecated members after the other members. */
function orderNames(project) {
  for (const { groups = [] } of Object.values(project.reflections)) {
    for (const { children } of groups) children.sort((a, b) => isDeprecated(a) - isDeprecated(b))
  }
  for (const page of project.children) {
    const main = MAIN_NAMES[page.name]?.map((name) => page.getChildByName([name]))
    if (main === undefined || main.includes(undefined)) {
      throw new Error(`list the main exports of ${page.name} in scripts/lib/reference-order.js`)
    }
    const deprecated = page.children.filter(isDeprecated)
    const isOther = (child) => !main.includes(child) && !deprecated.includes(child)
    page.groups = [
      ['Start here', main],
      ...page.groups.map(({ title, children }) => [title, children.filter(isOther)]),
      ['Deprecated', deprecated]
    ]
      .filter(([, children]) => children.length > 0)
      .map(([title, children]) => Object.assign(new ReflectionGroup(title, page), { children }))
  }
}

function isDeprecated(reflection) {
  return (reflection.tryGetTargetReflectionDeep?.() ?? reflection).isDeprecated()
}
