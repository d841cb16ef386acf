import { createLightNode } from 'waku-light/node'
import { run } from './app.js'
import { transfer } from './transfer.js'

export default {
  async test(_, { SERVICE_NODE, NAME }) {
    await transfer(createLightNode, SERVICE_NODE, NAME)
    console.log(await run(SERVICE_NODE, NAME))
  }
}
