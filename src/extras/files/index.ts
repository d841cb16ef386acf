/**
 * `waku-light/files`: sends files of up to 25 MB. A file is split into encrypted parts, which store
 * nodes keep, and is identified by a short reference that fits in any message.
 *
 * @example
 * ```ts
 * import { downloadFile, uploadFile } from 'waku-light/files'
 *
 * const clients = { lightPush: new LightPushClient(node), store: new StoreClient(node) }
 * const reference = await uploadFile(clients, new Blob(['hello']), {
 *   contentTopic: '/my-app/1/chat/json'
 * })
 * const blob = await downloadFile(clients, reference)
 * ```
 *
 * @module files
 */
export { type DownloadClients, downloadFile } from './download.ts'
export { describeFile, type FileInfo } from './reference.ts'
export type { FileProgress, TransferOptions } from './transfer.ts'
export { type UploadClients, type UploadOptions, uploadFile } from './upload.ts'
