import { createReadStream } from 'node:fs'
import { parentPort } from 'node:worker_threads'
import { download } from './files.ts'
import { serve } from './zerokit.ts'

parentPort?.on(
  'message',
  serve(
    (url) => (url.protocol === 'file:' ? createReadStream(url) : download(url)),
    (answer) => parentPort?.postMessage(answer)
  )
)
