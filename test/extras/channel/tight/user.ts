import { type Channel, openChannel, text } from 'waku-light/channel'
import { ConnectionError, hasErrorCode } from 'waku-light/errors'
import { REFUSAL_RETRY_MS } from '../../../../src/base/lib/verdict.ts'
import type { ChannelArchive } from '../../../../src/extras/archive/channel-archive.ts'
import { createDeletedError } from '../../../../src/extras/channel/session/session.ts'
import { type TabEvent, toScope } from '../../../../src/extras/channel/tabs/tab-messages.ts'
import type { OutboxStorage } from '../../../../src/extras/outbox/storage.ts'
import { about, deletion, signed } from '../related-texts.ts'
import { Browser, type Tab } from '../simulated-browser.ts'
import { Link } from '../simulated-network.ts'
import { MINUTE, SECOND, TOPIC } from '../simulated-world.ts'
import { type Room, toText } from './room.ts'

const FEATURES = { all: { about, deletion }, about: { about }, none: {} }

/** Which options for related messages a channel has. */
type Features = keyof typeof FEATURES

/** A storage, from its creation until it is deleted. */
export class Account {
  readonly archive: ChannelArchive
  readonly outbox: OutboxStorage
  /** The texts that the archive has ever had. */
  readonly received = new Set<string>()
  isDeleted = false
  /** No channel has opened it yet. */
  isNew = true
  /** When a channel first showed that a store node had answered. */
  firstCheckMs: number | undefined

  constructor({ archive, outbox }: Browser) {
    this.archive = archive
    this.outbox = outbox
    archive.onArrival((_topic, _receipts, messages = []) => {
      messages.forEach((message) => this.received.add(toText(message)))
    })
  }
}

/** A channel in a tab. */
export interface Visit {
  readonly user: User
  readonly account: Account
  readonly tab: Tab
  readonly channel: Channel<string>
  readonly features: Features
  isClosed: boolean
}

/** Somebody who opens and closes the room in one browser, and logs out. */
export class User {
  readonly name: string
  readonly browser: Browser
  account: Account
  /** When she last opened the room while no tab of hers was there. */
  arrivedAtMs = 0
  /** The last time at which she was away, or could not ask a store node or save its answer. */
  hinderedAtMs = 0
  /** Until when the store nodes ignored her, or she did not ask them because they had refused her. */
  shutOutUntilMs = 0
  /** Called with each channel of the room, as code of its tab. */
  onOpen: (visit: Visit) => void = () => {}
  readonly #room: Room
  #visits: Visit[] = []
  #opening = 0
  /** The options of her main channel. */
  readonly #features: Features

  constructor(name: string, room: Room) {
    this.name = name
    this.#room = room
    this.browser = new Browser(name, room.time)
    this.browser.failsAllWrites = room.kind === 'related' && room.random.chance(0.7)
    this.#features = room.kind === 'related' ? 'all' : 'none'
    this.account = new Account(this.browser)
  }

  /** Her open channels. */
  get visits(): readonly Visit[] {
    this.#visits = this.#visits.filter(
      ({ isClosed, tab, account }) => !isClosed && !tab.isDead && !account.isDeleted
    )
    return this.#visits
  }

  /** Opens her main channel, unless it is open. */
  arrive(tab?: Tab): void {
    if (this.#opening === 0 && !this.visits.some(({ features }) => features === this.#features)) {
      this.open(tab)
    }
  }

  open(tab?: Tab, features = this.#features): void {
    const room = this.#room
    if (this.browser.tabs.size === 0) {
      this.arrivedAtMs = room.time.nowMs
    }
    if (this.visits.length === 0) {
      this.hinderedAtMs = room.time.nowMs
    }
    if (this.account.firstCheckMs === undefined && room.posts.length > room.limits.firstCount) {
      room.reached.add('firstCount')
    }
    const options = features === this.#features ? '' : `, with the options: ${features}`
    room.note(`${this.name} opens the room in ${tab ? 'the same' : 'a new'} tab${options}`)
    const { account } = this
    const place = tab ?? this.browser.openTab()
    this.#opening++
    this.#openTopic(place, TOPIC, features, (channel) => {
      this.#opening--
      if (channel !== undefined) {
        const visit = { user: this, account, tab: place, channel, features, isClosed: false }
        this.#visits.push(visit)
        place.run(() => this.onOpen(visit))
      }
    })
  }

  /** Opens another topic, which keeps the session of a tab open when the room is closed. */
  keepSession({ tab }: Pick<Visit, 'tab'>): void {
    this.#room.note(`${this.name} opens another topic`)
    this.#openTopic(tab, '/app/1/other/text', 'none', () => {})
  }

  close(visit: Visit): void {
    this.#room.note(`${this.name} closes the room`)
    visit.isClosed = true
    visit.tab
      .run(() => visit.channel.close())
      .catch((error) => this.#room.problem('call', `close: ${String(error)}`))
  }

  /** Closes all tabs. */
  leave(): void {
    this.#room.note(`${this.name} leaves`)
    this.browser.tabs.forEach((tab) => tab.crash())
    this.#opening = 0
  }

  /** Does what `deleteStorage` does. Call it as code of the tab. */
  async deleteStorage({ tab, account }: Visit): Promise<void> {
    this.#room.note(`${this.name} deletes her storage`)
    account.isDeleted = true
    const tabs = new BroadcastChannel(toScope(this.name))
    tabs.postMessage({ type: 'delete' } satisfies TabEvent)
    tabs.close()
    const session = tab.sessions.get(this.name)
    session?.ending.abort(createDeletedError())
    await session?.opening.catch(() => {})
    await tab.wait(async () => {})
    this.browser.wipe()
    this.account = new Account(this.browser)
  }

  /** Notes whether something keeps her from reading now. */
  noteHindrances(): void {
    const { time, network } = this.#room
    const { isOffline, isFull, storeAccess } = this.browser
    if (storeAccess !== 'open') {
      const pauseMs = storeAccess === 'forbidden' ? REFUSAL_RETRY_MS : 0
      this.shutOutUntilMs = Math.max(this.shutOutUntilMs, time.nowMs + pauseMs)
    }
    const isDown = network.nodes.some((node) => !network.isUp(node))
    if (isOffline || isFull || isDown || storeAccess !== 'open' || this.visits.length === 0) {
      this.hinderedAtMs = time.nowMs
    }
  }

  /** Whether her full disk explains why a call has rejected. */
  lacksRoom(error: unknown): boolean {
    return this.browser.isFull && hasErrorCode(error, 'ERR_STORAGE_FULL')
  }

  #openTopic(
    tab: Tab,
    topic: string,
    features: Features,
    onEnd: (channel?: Channel<string>) => void
  ): void {
    const { browser, account } = this
    const room = this.#room
    const opening = tab.run(() =>
      openChannel(topic, {
        codec: room.kind === 'related' ? signed : text(),
        ...FEATURES[features],
        storage: this.name,
        pageSize: room.pageSize,
        maxMessages: room.maxMessages,
        connect: async () => {
          await new Promise((resolve) => setTimeout(resolve, 100))
          if (browser.isOffline) {
            throw new ConnectionError('offline')
          }
          return Link.connect(tab, room.network)
        },
        platform: {
          sessions: tab.sessions,
          locks: browser.locks.of(tab),
          openStorage: tab.openStorage,
          limits: room.limits,
          resume: { intervalMs: 2 * MINUTE, pollIntervalMs: 20 * SECOND }
        }
      })
    )
    const onOpened = (channel: Channel<string>): void => {
      account.isNew = false
      onEnd(channel)
    }
    opening.then(onOpened, (error) => {
      if (account.isNew && this.lacksRoom(error)) {
        room.note(`${this.name} has no room for a new storage, and tries again later`)
        const again = (): void =>
          account.isDeleted ? onEnd() : this.#openTopic(tab, topic, features, onEnd)
        tab.run(() => setTimeout(again, 3 * SECOND))
        return
      }
      if (!(account.isDeleted && hasErrorCode(error, 'ERR_STORAGE', 'ERR_CLOSED'))) {
        room.problem('call', `${this.name} cannot open ${topic}: ${String(error)}`)
      }
      onEnd()
    })
  }
}
