import { expect } from 'chai'
import { deleteStorage, forgetTopic, text } from 'waku-light/channel'
import { ConnectionError } from 'waku-light/errors'
import * as calls from '../../../src/extras/react/channel-calls.ts'
import { createChannelSource, type LoadCalls } from '../../../src/extras/react/channel-source.ts'
import { waitFor } from '../../helpers/wait-for.ts'
import { createPage } from './pages.ts'

const TOPIC = '/react/1/download/text'

describe('useChannel, while it downloads the channel', () => {
  let storage: string
  let unmount: () => void

  afterEach(async () => {
    unmount()
    await deleteStorage(storage)
  })

  function mount(load: LoadCalls) {
    storage = `download-${crypto.randomUUID()}`
    const connect = () => new Promise<never>(() => {})
    const options = { codec: text(), storage, connect, initialPage: createPage(TOPIC, 'page') }
    const { subscribe, getState } = createChannelSource(TOPIC, options, load)
    unmount = subscribe(() => {})
    return {
      getState,
      shown: () =>
        getState()
          .messages.map(({ data }) => data)
          .join()
    }
  }

  it('shows the page, and keeps what is sent', async () => {
    const { promise, resolve } = Promise.withResolvers<typeof calls>()
    const { getState, shown } = mount(() => promise)
    const sending = ['one', 'two'].map((data) => getState().send(data))
    expect(shown()).to.equal('page')
    resolve(calls)
    await Promise.all(sending)
    expect(shown()).to.equal('page,one,two')
  })

  it('keeps the page after a failure, and tries again', async () => {
    const errors = [new ConnectionError('offline')]
    const { getState, shown } = mount(() => (errors[0] ? Promise.reject(errors.pop()!) : calls))
    const error = await getState()
      .send('one')
      .catch((failure) => failure)
    expect([getState().error, shown()]).to.deep.equal([error, 'page'])
    await waitFor('the channel', () => getState().channel)
    expect([getState().error, shown()]).to.deep.equal([undefined, 'page'])
  })

  for (const logOut of [deleteStorage, forgetTopic]) {
    it(`drops the page at ${logOut.name}, and creates no storage afterwards`, async () => {
      const { promise, resolve } = Promise.withResolvers<typeof calls>()
      const { getState, shown } = mount(() => promise)
      const sending = getState()
        .send('one')
        .catch((error) => error)
      await logOut(storage, TOPIC)
      await waitFor('the page is gone', () => shown() === '')
      resolve(calls)
      expect(await sending).to.include({ reason: 'lost' })
      expect((await indexedDB.databases()).map(({ name }) => name)).to.not.include(storage)
    })
  }
})
