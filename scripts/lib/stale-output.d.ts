export function removeStaleOutput(folder: string): void
