/** What is read of esbuild's report on a bundle. */
interface Metafile {
  readonly outputs: Record<string, { readonly inputs: Record<string, { bytesInOutput: number }> }>
}

interface BundledPackage {
  readonly title: string
}

export function listBundledPackages(metafile: Metafile, workingDir?: string): BundledPackage[]
export function readPackage(folder: string): BundledPackage
export function formatNotices(packages: readonly BundledPackage[]): string
export function toLegalComment(text: string): string
