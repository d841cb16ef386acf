import type { WorkerRequest } from './engine.ts'
import { download } from './files.ts'
import { serve } from './zerokit.ts'

const handle = serve(download, (answer) => postMessage(answer))
addEventListener('message', ({ data }: MessageEvent<WorkerRequest>) => handle(data))
