import { expect } from 'chai'
import { createMemoryArchive } from 'waku-light/archive'
import { createMemoryChannelArchive } from '../../../src/extras/archive/memory-channel-archive.ts'
import { collect, failure } from '../../helpers/collect.ts'
import { callAndWipe } from '../../helpers/wipe.ts'
import { channelArchiveContract } from './channel-contract.ts'
import { archiveContract } from './contract.ts'
import { archiveProperties } from './properties.ts'

const create = async (): Promise<ReturnType<typeof createMemoryArchive>> => createMemoryArchive()

archiveContract('createMemoryArchive', create)
archiveProperties('createMemoryArchive', create, 100)
channelArchiveContract('createMemoryChannelArchive', async () => createMemoryChannelArchive())

describe('a walk of the memory archive', () => {
  it('keeps its signal if the caller reuses the options', async () => {
    const archive = createMemoryArchive()
    const signal = AbortSignal.abort()
    const walking = callAndWipe(archive.walk.bind(archive), {}, { signal })
    expect(await failure(() => collect(walking).finally(() => archive.close()))).to.equal(
      signal.reason
    )
  })
})
