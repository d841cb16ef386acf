import { build, type PreviewServer, preview } from 'vite'
import { findPort } from '../../scripts/lib/ports.ts'

/** Builds a page of examples/, and serves it on loopback. */
export async function serveExample(name: string): Promise<PreviewServer> {
  const config = {
    root: `examples/${name}`,
    configFile: false,
    envDir: false,
    logLevel: 'error',
    build: { outDir: `../../.cache/e2e-${name}`, emptyOutDir: true },
    preview: { host: '127.0.0.1', port: await findPort() }
  } as const
  await build(config)
  return await preview(config)
}
