export function readSdkSample(text: string): string
export function readSdkChat(): string
