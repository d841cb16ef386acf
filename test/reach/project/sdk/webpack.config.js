import { resolve } from 'node:path'
import alias from './alias.js' // written from the guide

export default {
  ...alias,
  mode: 'production',
  entry: { page: './sdk/page.js' },
  output: { path: resolve('out/sdk-webpack') }
}
