/** Returns an origin in the form in which the node compares it, or undefined if `origins` cannot list it. */
export function parseOrigin(text: string): string | undefined {
  const isOrigin = /^[a-z][a-z\d+.-]*:\/\/[^/*@?#\s,;"']*\/*$/i.test(text)
  const url = isOrigin ? URL.parse(text) : null
  // `url.origin` is 'null' for files, and for the schemes of extensions and app shells.
  return url === null || /^wss?:$/.test(url.protocol)
    ? undefined
    : `${url.protocol}//${url.host}`.toLowerCase()
}

/** Returns the warning about a page that was refused. It suggests only an origin that works when it is listed. */
export function describeRefusal(origin: string): string {
  if (parseOrigin(origin) !== origin.toLowerCase()) {
    return 'refused a page whose origin cannot be allowed, such as a sandboxed frame or a local file in Firefox. If it is yours, serve it from a web server'
  }
  return origin === 'file://'
    ? 'refused a page from a local file. If it is your desktop app, add it with --origin file://, which admits any local file that somebody opens in Chromium or Electron'
    : 'refused a web page. If it is yours, add it with --origin'
}
