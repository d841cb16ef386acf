/**
 * Answers a tab that still runs a release with version 3 of the database. The upgrade has closed its archive, but it would take the
 * lead after a second without an answer. Every tab answers, because the leading one may be busy.
 */
export function answerOldTab(tabs: BroadcastChannel, message: unknown): void {
  if ((message as { readonly type?: string } | undefined)?.type === 'ask') {
    const error = new Error('another tab is running a newer version of the app; reload this page')
    tabs.postMessage({ type: 'state', state: { leader: 'newer', topics: new Map(), error } })
  }
}
