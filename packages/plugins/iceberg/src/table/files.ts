// Access to table files by absolute location. A completed write survives a power loss.

import { RetriableError } from '@odradek/connect'
import { exactBackoffMs, sleep, type World } from '@odradek/world'

const ATTEMPTS = 5
const BACKOFF = { initialMs: 200, maxMs: 5000 }
const REQUESTED_WAIT_MS_MAX = 5000

/** Not empty, and without the byte at `end`. */
export interface ByteRange {
  readonly start: number
  readonly end: number
}

export interface Files {
  /** Throws a MissingFileError. */
  read(location: string, range?: ByteRange): Promise<Buffer>
  /** For a new file that nothing refers to yet. */
  write(location: string, bytes: Buffer): Promise<void>
  /** Atomic. False when the file exists, which it may also do after a lost response to this call. */
  create(location: string, bytes: Buffer): Promise<boolean>
  /** Atomic. */
  replace(location: string, bytes: Buffer): Promise<void>
  remove(location: string): Promise<void>
  /** The names of the files whose locations start with `prefix`. */
  list(prefix: string): Promise<string[]>
}

/** Either the table is damaged, or another task's maintenance has overtaken the reader. */
export class MissingFileError extends Error {
  constructor(location: string) {
    super(`the file ${location} of the table is missing`)
  }
}

export function ignoreMissing(error: unknown): undefined {
  if (!(error instanceof MissingFileError)) throw error
}

export const isInBucket = (location: string): boolean => /^s3[an]?:\/\/[^/]/.test(location)
export const isOnDisk = (location: string): boolean => /^(file:|[a-z]:)?\//i.test(location)

/** The server's Retry-After, as far as a task can wait for it without polling. */
export const requestedWaitMs = ({ retryAfterMs = 0 }: RetriableError): number =>
  Math.min(retryAfterMs, REQUESTED_WAIT_MS_MAX)

/** Retries through a brief outage, because an error makes the task reread all its uncommitted records. */
export async function retried<T>(world: World, call: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await call()
    } catch (error) {
      if (!(error instanceof RetriableError) || attempt === ATTEMPTS) throw error
      await sleep(world, Math.max(exactBackoffMs(BACKOFF, attempt - 1), requestedWaitMs(error)))
    }
  }
}
