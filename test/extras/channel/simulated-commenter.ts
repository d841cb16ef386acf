import type { Channel, ChannelMessage } from 'waku-light/channel'
import type { Random } from '../../fuzz/random.ts'
import { collect } from '../../helpers/collect.ts'
import { parse, signerOf } from './related-texts.ts'
import type { Browser } from './simulated-browser.ts'
import type { Network } from './simulated-network.ts'

/** Invents reactions, edits and deletions, and knows what every reader has to make of them. */
export class Commenter {
  /** All related texts. */
  readonly texts = new Set<string>()
  /** The text of each id that was a target. */
  readonly #targets = new Map<string, string>()
  readonly #random: Random
  readonly #network: Network
  readonly #problem: (text: string) => void

  constructor(random: Random, network: Network, problem: (text: string) => void) {
    this.#random = random
    this.#network = network
    this.#problem = problem
  }

  /** Returns a text about something that a channel shows, or has shown. Authors like to change their own messages. */
  invent(name: string, number: number, channel: Channel<string>): string {
    const random = this.#random
    const shown = channel.messages
      .flatMap((one) => [one, ...(random.chance(0.3) ? (one.related ?? []) : [])])
      .filter(({ isDeleted }) => !isDeleted)
    const own = shown.filter(({ data }) => parse(data).author === name)
    const message = random.pick(own.length > 0 && random.chance(0.6) ? own : shown)
    if (message !== undefined) {
      this.#targets.set(message.id, message.data)
    }
    const earlier = random.pick([...this.#targets.keys(), 'f'.repeat(32)])
    const target = message !== undefined && random.chance(0.7) ? message.id : earlier
    const text = `${name}-${number} ${random.pick(['likes', 'edits', 'deletes'])} ${target}`
    this.texts.add(text)
    return text
  }

  /** Whether a reader may have erased a text. */
  mayBeDeleted(text: string): boolean {
    const { kind, target = '' } = parse(text)
    const edited = kind === 'edits' ? this.#targets.get(target) : undefined
    return (
      this.#deletionsOf(text).length > 0 ||
      (edited !== undefined && isByAuthor(text, edited) && this.mayBeDeleted(edited))
    )
  }

  /**
   * Returns what all readers have to agree on, in order: the stored messages, each followed by itself, a tab and a related one.
   * A placeholder counts as its
   * text. Leaves out what depends on a deletion that only some readers got, because no store node has it.
   */
  toStoredTexts(messages: readonly ChannelMessage<string>[]): string[] {
    const isStored = (text: string): boolean => this.#network.fates.get(text)?.isStored === true
    return messages.flatMap(({ id, data, related = [] }) => {
      const text = this.#targets.get(id) ?? data
      const deletions = this.#deletionsOf(text)
      const isOpen = deletions.length > 0 && !deletions.some(isStored)
      return isStored(text)
        ? [
            text,
            ...(isOpen
              ? []
              : this.toStoredTexts(related)
                  .filter((one) => !this.mayBeDeleted(one))
                  .map((one) => `${text}\t${one}`))
          ]
        : []
    })
  }

  /**
   * Compares a whole list and its storage with what the store nodes have.
   *
   * @param dropped - texts that junk has pushed out of the storage
   */
  async check(
    browser: Browser,
    messages: readonly ChannelMessage<string>[],
    dropped: readonly string[]
  ): Promise<void> {
    const problem = (text: string): void => this.#problem(`${browser.name} ${text}`)
    const isStored = (text: string): boolean => this.#network.fates.get(text)?.isStored === true
    const isDeleted = (text: string): boolean => this.#deletionsOf(text).some(isStored)
    for (const [id, text] of this.#targets) {
      if (
        isStored(text) &&
        !this.texts.has(text) &&
        !dropped.includes(text) &&
        !messages.some((one) => one.id === id)
      ) {
        problem(`has neither ${text} nor its placeholder`)
      }
    }
    for (const { id, data, related = [], mayLackRelated, isDeleted: isPlaceholder } of messages) {
      const text = this.#targets.get(id) ?? data
      const shown = related.map((one) => one.data)
      if (isPlaceholder ? !this.mayBeDeleted(text) : isDeleted(text) || data !== text) {
        problem(`shows ${text} as ${data}`)
      }
      if (this.texts.has(data) || mayLackRelated) {
        problem(`lists ${data} wrongly`)
      }
      const due = [...this.texts].filter((one) => {
        const { kind, target } = parse(one)
        const counts = kind === 'likes' ? !isPlaceholder : isByAuthor(one, text)
        return target === id && counts && (kind === 'deletes' || !isPlaceholder)
      })
      const lacking = due.filter(
        (one) => isStored(one) && !this.mayBeDeleted(one) && !shown.includes(one)
      )
      const surplus = shown.filter((one) => !due.includes(one) || isDeleted(one))
      if (lacking.length + surplus.length > 0 || new Set(shown).size < shown.length) {
        problem(`shows ${text} with ${shown.join()}; lacking: ${lacking.join()}`)
      }
    }
    const unsent = (await browser.outbox.entries()).map(({ id }) => browser.outbox.message(id))
    const kept = [...(await collect(browser.archive.walk())), ...(await Promise.all(unsent))]
    for (const text of kept.map((one) => new TextDecoder().decode(one?.payload))) {
      if (isDeleted(text)) {
        problem(`has ${text} in its storage`)
      }
    }
  }

  /** Returns the deletions that apply to a text, whatever has become of them. */
  #deletionsOf(text: string): string[] {
    const { kind, target } = parse(text)
    return [...(kind === 'deletes' ? [] : this.texts)].filter((one) => {
      const other = parse(one)
      const isMeant =
        this.#targets.get(other.target ?? '') === text ||
        (kind === 'edits' && other.target === target)
      return other.kind === 'deletes' && isMeant && isByAuthor(one, text)
    })
  }
}

function isByAuthor(text: string, target: string): boolean {
  return signerOf(text) !== undefined && parse(text).author === parse(target).author
}
