// Parts of the statements that read rows of the outbox.

/** As text, so that the result does not depend on the pool's parser for `bytea`. */
export const KEY_AND_VALUE = "encode(key, 'base64') AS key, encode(value, 'base64') AS value"

export type Encoded<T> = Omit<T, 'key' | 'value'> & Record<'key' | 'value', string | null>

export function decodeBytes(text: string | null): Buffer | null {
  return text === null ? null : Buffer.from(text, 'base64')
}

/** How long the server has worked on the current script. */
export const SCAN_MS = '(1000 * extract(epoch FROM clock_timestamp() - now()))::text'

/**
 * A scan from the lowest position passes every sent row that is not vacuumed yet, and an open transaction prevents that
 * vacuum. With this pause, a periodic scan takes a hundredth of the time.
 */
export function scanPauseMs(scanMs: string): number {
  return Math.min(100 * Number(scanMs), 60_000)
}
