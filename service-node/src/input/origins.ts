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
    return 'rejected a page with an opaque or invalid origin (such as a sandboxed frame or a local file in Firefox), which --origin cannot allow. If the page is yours, serve it from a web server'
  }
  return origin === 'file://'
    ? 'rejected a page loaded from a local file. If it is your desktop app, pass --origin file:// to allow it. Note that this also allows any other local file opened in Chromium or Electron'
    : 'rejected a connection from an origin that is not allowed. If the origin is yours, add it with --origin'
}
