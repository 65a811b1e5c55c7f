export { FolderStore } from './folder-store.ts'
export type { ObjectStore } from './object-store.ts'
export { S3Store } from './s3-store.ts'
