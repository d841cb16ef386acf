import { createMemoryArchive } from 'waku-light/archive'
import { createMemoryChannelArchive } from '../../src/archive/memory-channel-archive.ts'
import { channelArchiveContract } from './channel-contract.ts'
import { archiveContract } from './contract.ts'
import { archiveProperties } from './properties.ts'

const create = async (): Promise<ReturnType<typeof createMemoryArchive>> => createMemoryArchive()

archiveContract('createMemoryArchive', create)
archiveProperties('createMemoryArchive', create, 100)
channelArchiveContract('createMemoryChannelArchive', async (init) =>
  createMemoryChannelArchive(init)
)
