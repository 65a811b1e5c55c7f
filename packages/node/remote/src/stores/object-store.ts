import { type ByteRange, isRemoteNotFound, remoteCorrupt } from '../remote-storage.ts'

/** A single buffer, or chunks that are produced on demand. Each chunk is valid until the store requests the next. */
export type ObjectContent = Buffer | AsyncIterable<Buffer>

/**
 * Objects by key, which may contain `/`. Calls reject like those of RemoteStorage. Messages have only the last part of
 * a key, because the prefix may be a secret.
 */
export interface ObjectStore {
  readonly location: string
  /** Resolves when the object is durable, to its size. */
  put(key: string, content: ObjectContent, signal: AbortSignal): Promise<number>
  /** Exactly the bytes of `range`; REMOTE_CORRUPT when the object ends before. */
  getRange(key: string, range: ByteRange, signal: AbortSignal): Promise<Buffer>
  /** A whole object of at most WHOLE_BYTES_MAX. A store may read it into the buffer that `allocate` gives. */
  get(key: string, signal: AbortSignal, allocate?: ByteRange['allocate']): Promise<Buffer>
  /**
   * Succeeds if the object does not exist. `bytesMax` determines whether an interrupted `put` may have left multipart
   * upload parts.
   */
  delete(key: string, signal: AbortSignal, options?: { bytesMax: number }): Promise<void>
  /** The names of the objects whose keys are `folder`, a slash and that name. */
  list(folder: string, signal: AbortSignal): Promise<string[]>
}

/** The key is the same at every startup, so that interrupted checks leave at most one object. */
export async function checkAccess(
  store: ObjectStore,
  { prefix, nodeId }: { prefix: string; nodeId: number },
  signal: AbortSignal
): Promise<void> {
  const key = `${prefix}odradek-access-check-${nodeId}`
  const content = Buffer.from(objectName(key))
  await store.put(key, content, signal)
  if (!content.equals(await store.get(key, signal)))
    throw remoteCorrupt(`${store.location} returns bytes that differ from those written`)
  await store.delete(key, signal)
}

/** A crash may leave the file of a folder store empty. */
export async function readMark(store: ObjectStore, key: string, signal: AbortSignal): Promise<string | undefined> {
  try {
    return String(await store.get(key, signal)) || undefined
  } catch (error) {
    if (!isRemoteNotFound(error)) throw error
    return undefined
  }
}

export const WHOLE_BYTES_MAX = 256 * 1024 * 1024

export const objectName = (key: string): string => key.slice(key.lastIndexOf('/') + 1)
