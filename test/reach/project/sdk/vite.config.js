import alias from './alias.js' // written from the guide

export default {
  ...alias,
  build: {
    outDir: 'out/sdk-Vite',
    rollupOptions: { input: 'sdk/page.js', output: { entryFileNames: '[name].js' } }
  }
}
