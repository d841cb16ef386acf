<script>
import { json, openChannel } from 'waku-light/channel'
import { createLightNode } from 'waku-light/node'

const { serviceNode, name, onStored } = $props()
const room = $state({ messages: [] })

async function start() {
  room.draft = { name }
  room.options = { serviceNodes: [serviceNode] }
  room.node = await createLightNode(room.options)
  room.chat = await openChannel(`/reach/1/${name}/json`, {
    codec: json(),
    storage: name,
    connect: async () => room.node
  })
  room.chat.onChange(() => (room.messages = room.chat.messages))
  await room.chat.send(room.draft)
}

start().catch((error) => onStored(Promise.reject(error)))
$effect(() => {
  if (room.messages[0]?.status === 'stored') onStored()
})
</script>

{#each room.messages as { id, data } (id)}<p>{data.name}</p>{/each}
