import type { Metafile } from 'esbuild'

interface BundledPackage {
  readonly title: string
}

export function listBundledPackages(metafile: Metafile, workingDir?: string): BundledPackage[]
export function readPackage(folder: string): BundledPackage
export function formatNotices(packages: readonly BundledPackage[]): string
export function toLegalComment(text: string): string
