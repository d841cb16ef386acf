/** An optional generation, then application, version, name and encoding. */
const CONTENT_TOPIC = /^(?:\/\d{1,9})?\/([^/]+)(?:\/[^/]+){3}$/

/** Whether a content topic belongs to one of the applications. A malformed topic belongs to none. Undefined allows every topic. */
export function isOfApplications(
  contentTopic: string,
  applications: readonly string[] | undefined
): boolean {
  return applications?.includes(CONTENT_TOPIC.exec(contentTopic)?.[1] ?? '') ?? true
}
