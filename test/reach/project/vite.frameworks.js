import { svelte } from '@sveltejs/vite-plugin-svelte'
import vue from '@vitejs/plugin-vue'

export default {
  plugins: [svelte(), vue()],
  base: './',
  build: {
    outDir: 'out/frameworks',
    rollupOptions: {
      input: ['vue.js', 'svelte.js', 'feeds.js'],
      output: { entryFileNames: '[name].js' }
    }
  }
}
