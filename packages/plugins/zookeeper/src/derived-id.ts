import { createHash } from 'node:crypto'
import type { Uuid } from '@odradek/base'

/** Derives a deterministic UUID from a string. */
export function deriveUuid(text: string): Uuid {
  const id = createHash('sha256').update(text).digest().subarray(0, 16).toString('base64url')
  // Kafka never creates ids that look like a command option.
  return id.startsWith('-') ? deriveUuid(`${text}.`) : id
}
