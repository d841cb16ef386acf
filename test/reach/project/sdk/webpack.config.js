import { resolve } from 'node:path'
import alias from './alias.js' // written from the guide

export default {
  ...alias,
  mode: 'production',
  optimization: { minimize: false }, // It takes most of the time, and the set-up 'webpack' does it.
  entry: { page: './sdk/page.js' },
  output: { path: resolve('out/sdk-webpack') }
}
