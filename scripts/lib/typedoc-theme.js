// The pages of the API reference: their addresses, and how they differ from those of typedoc-plugin-markdown.
import { ReflectionKind } from 'typedoc'
import { MarkdownTheme, MarkdownThemeContext, MemberRouter } from 'typedoc-plugin-markdown'

/** @import { DeclarationReflection, Reflection } from 'typedoc' */
/** @import { MarkdownPageEvent } from 'typedoc-plugin-markdown' */

/** Lets site/.vitepress/theme/reference.css select these pages. */
const FRONT_MATTER = '---\npageClass: api\n---\n\n'

/** These headings add nothing to the signature or the heading next to them. */
const NEEDLESS_HEADINGS = ['Call Signature', 'Get Signature', 'Constructor']

/** Puts an overview at `store.md`, and each of its names at an address like `store/StoreClient.md`. */
export class SiteRouter extends MemberRouter {
  /** @param {Reflection} reflection */
  getIdealBaseName(reflection) {
    return reflection.getFullName('/')
  }
}

export class SiteTheme extends MarkdownTheme {
  /** @param {MarkdownPageEvent} page */
  getRenderContext(page) {
    return new SiteContext(this, page, this.application.options)
  }

  /** @param {MarkdownPageEvent} page */
  render(page) {
    return FRONT_MATTER + toLabels(super.render(page), page.model)
  }
}

class SiteContext extends MarkdownThemeContext {
  /** @param {ConstructorParameters<typeof MarkdownThemeContext>} args */
  constructor(...args) {
    super(...args)
    const { partials, helpers } = this
    const { model } = this.page
    this.partials = {
      ...partials,
      pageTitle: () => formatTitle(this),
      body: (owner, options) =>
        owner.kindOf(ReflectionKind.Module) ? formatOverview(this) : partials.body(owner, options),
      // Shows the type of what a listener receives, which no table does.
      functionType: (signatures, options) =>
        partials.functionType(signatures, { ...options, forceParameterType: true }),
      // The top of a page says what it extends. That is not repeated for each member.
      inheritance: () => '',
      // The signature already shows the type.
      signatureReturns: (signature, options) =>
        signature.comment?.getTag('@returns') || helpers.hasUsefulTypeDetails(signature.type)
          ? partials.signatureReturns(signature, options)
          : ''
    }
    this.helpers = {
      ...helpers,
      // Properties get headings like the methods next to them, so that the outline and the search have both.
      useTableFormat: (key, kind) =>
        key === 'properties' && (hasMethods(model) || hasParagraphs(model))
          ? false
          : helpers.useTableFormat(key, kind)
    }
  }

  /** @param {Reflection} reflection */
  urlTo(reflection) {
    return super.urlTo(toOriginal(reflection))
  }
}

/**
 * Follows a re-export to the name that is documented.
 * @param {Reflection} reflection
 * @returns {Reflection}
 */
function toOriginal(reflection) {
  return reflection.isReference() ? reflection.getTargetReflectionDeep() : reflection
}

/** @param {DeclarationReflection} reflection */
function hasMethods(reflection) {
  return reflection.children?.some((child) => child.kindOf(ReflectionKind.Method)) ?? false
}

/**
 * Whether the comment of a member has several paragraphs, which a table cell would run together.
 * @param {DeclarationReflection} reflection
 */
function hasParagraphs({ children = [] }) {
  return children.some(({ comment }) => comment?.summary.some(({ text }) => text.includes('\n\n')))
}

/** @param {Reflection} overview */
function toSpecifier({ name }) {
  return name === 'index' ? 'waku-light' : `waku-light/${name}`
}

/**
 * Returns the title of a page. Below the title of a name, a line says where to import it from.
 * @param {SiteContext} context
 */
function formatTitle(context) {
  const { model, project } = context.page
  if (model.isProject()) return model.name
  if (model.kindOf(ReflectionKind.Module)) return toSpecifier(model)
  const links = project.children
    .filter(({ children }) => children.some((child) => toOriginal(child) === model))
    .map((overview) => `[${toSpecifier(overview)}](${context.urlTo(overview)})`)
  const kind = ReflectionKind.singularString(model.kind)
  return `${model.name}\n\n${kind} in ${new Intl.ListFormat('en').format(links)} {.api-origin}`
}

/**
 * Returns a table for each group of names. The library's own tables leave out re-exports, and quote whole paragraphs.
 * @param {SiteContext} context
 */
function formatOverview(context) {
  const tables = context.page.model.groups.map(({ title, children }) => {
    const rows = children.map((child) => {
      const summary = summarize(context, toOriginal(child))
      return `| [\`${child.name}\`](${context.urlTo(child)}) | ${summary} |`
    })
    return [`## ${title}`, '', '| Name | Summary |', '| --- | --- |', ...rows].join('\n')
  })
  return tables.join('\n\n')
}

/**
 * Returns the first sentence of the comment.
 * @param {SiteContext} context
 * @param {DeclarationReflection} reflection
 */
function summarize(context, reflection) {
  const comment = reflection.comment ?? reflection.signatures?.find((one) => one.comment)?.comment
  const text = context.helpers.getCommentParts(comment?.summary ?? [])
  // A full stop inside backticks does not end a sentence.
  const [sentence] = /^(`[^`]*`|[^`])*?(\.(?=\s)|(?=\n\n)|$)/.exec(text)
  return sentence.replace(/\s+/g, ' ').replaceAll('|', '\\|')
}

/**
 * Turns headings such as "Parameters" and "Throws" into labels. Only the title, the groups and their members stay headings.
 * Members are recognised by their anchors, as in `### page() {#page}`.
 * @param {string} markdown
 * @param {DeclarationReflection} model
 */
function toLabels(markdown, model) {
  const groups = model.groups?.map(({ title }) => `## ${title}`) ?? []
  return markdown.replace(/^```[^]*?^```|^#{2,} (.+)/gm, (match, heading) => {
    const isCode = heading === undefined
    if (isCode || groups.includes(match) || /\{#.+\}$/.test(heading)) return match
    return NEEDLESS_HEADINGS.includes(heading) ? '' : `${heading} {.api-label}`
  })
}
