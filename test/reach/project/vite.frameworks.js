import { svelte } from '@sveltejs/vite-plugin-svelte'

export default {
  plugins: [svelte()],
  base: './',
  build: {
    outDir: 'out/frameworks',
    rollupOptions: { input: ['vue.js', 'svelte.js'], output: { entryFileNames: '[name].js' } }
  }
}
