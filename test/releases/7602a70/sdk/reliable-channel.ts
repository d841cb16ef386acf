import { type Behaviour, bytes, textOf } from '../../../../sdk/test/rig.ts'
import { waitFor } from '../../../helpers/wait-for.ts'

export const RELIABLE_CHANNEL: readonly Behaviour[] = [
  {
    name: 'delivers and acknowledges the messages of a ReliableChannel',
    async run(rig) {
      const { ReliableChannel, ReliableChannelEvent } = rig.sdk
      const service = await rig.service()
      const join = async (name: string) => {
        const { node, encoder, decoder } = await rig.user([service])
        const channel = await ReliableChannel.create(node, 'room', name, encoder, decoder, {
          queryOnConnect: false,
          retryIntervalMs: 0,
          syncMinIntervalMs: 100,
          processTaskMinElapseMs: 10
        })
        // In the original, a message that arrives after `stop` starts a timer that throws.
        rig.add({
          async close() {
            Object.assign(channel, { syncMinIntervalMs: 0 })
            channel.stop()
          }
        })
        return channel
      }
      const [writer, reader] = [await join('writer'), await join('reader')]
      const received: unknown[] = []
      const acknowledged: string[] = []
      reader.addEventListener(ReliableChannelEvent.MessageReceived, ({ detail }) =>
        received.push(textOf(detail))
      )
      writer.addEventListener('message-acknowledged', ({ detail }) => acknowledged.push(detail))
      const id = writer.send(bytes('abc'))
      await waitFor('the acknowledgement', () => acknowledged.includes(id))
      return [
        writer instanceof ReliableChannel,
        received,
        id,
        id === ReliableChannel.getMessageId(bytes('abc')),
        Object.values(ReliableChannelEvent).length
      ]
    },
    expected: [
      true,
      ['abc'],
      'ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad', // SHA-256
      true,
      7
    ]
  }
]
