// Topics whose settings decide what is kept of the same records. The records come first and the settings after them, so
// that the outcome does not depend on how fast a broker is.
import { encodeBatch } from '@odradek/protocol'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
export const NOW = Date.now()

export interface SettingsCase {
  /** The settings with which the topic is created. */
  readonly before?: Readonly<Record<string, string>>
  readonly batches: readonly Buffer[]
  /** The settings that are applied after the records are written. */
  readonly after?: Readonly<Record<string, string>>
  /** The start offset of the log, and the offsets of its records with their codec. */
  readonly kept: string
}

const at = (agoMs: number, key: string, value: string | Buffer | null): Buffer =>
  encodeBatch({ records: [{ key, value }], timestamp: NOW - agoMs })

/** Two of them fill a segment of 1 MiB, the smallest that there is. */
const large = (agoMs: number): Buffer => at(agoMs, 'large', Buffer.alloc(400_000, 'x'))
const small = { 'segment.bytes': '1048576' }
/** Each record in its own segment. */
const hourly = { 'segment.ms': String(HOUR_MS) }
const versions = [
  at(5 * DAY_MS, 'a', '1'),
  at(4 * DAY_MS, 'a', '2'),
  at(3 * DAY_MS, 'b', '1'),
  at(2 * DAY_MS, 'b', null),
  at(0, 'c', '1')
]
const compact = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0' }

export const settingsCases: Readonly<Record<string, SettingsCase>> = {
  'old-records': { batches: [at(2 * DAY_MS, 'a', '1')], after: { 'retention.ms': String(DAY_MS) }, kept: '1:' },
  'old-segments': {
    before: small,
    batches: [large(2 * DAY_MS), large(2 * DAY_MS), large(2 * DAY_MS), large(0), large(0)],
    after: { 'retention.ms': String(DAY_MS) },
    kept: '2: 2 3 4'
  },
  'young-before-old': {
    before: small,
    batches: [large(0), large(0), large(2 * DAY_MS), large(2 * DAY_MS), large(0)],
    after: { 'retention.ms': String(DAY_MS) },
    kept: '0: 0 1 2 3 4'
  },
  'no-time': {
    batches: [encodeBatch({ records: [{ value: 'x' }], timestamp: -1 })],
    after: { 'retention.ms': String(DAY_MS) },
    kept: '0: 0'
  },
  'future-records': { batches: [at(-HOUR_MS / 2, 'a', '1')], after: { 'retention.ms': '1' }, kept: '0: 0' },
  'bytes-for-three': {
    before: small,
    batches: Array.from({ length: 9 }, () => large(0)),
    after: { 'retention.bytes': '1300000' },
    kept: '4: 4 5 6 7 8'
  },
  'bytes-for-none': {
    before: small,
    batches: Array.from({ length: 5 }, () => large(0)),
    after: { 'retention.bytes': '0' },
    kept: '5:'
  },
  'bytes-and-time': {
    before: small,
    batches: [large(2 * DAY_MS), large(2 * DAY_MS), large(0), large(0), large(0), large(0), large(0)],
    after: { 'retention.bytes': '900000', 'retention.ms': String(DAY_MS) },
    kept: '4: 4 5 6'
  },
  'no-policy': {
    batches: [at(2 * DAY_MS, 'a', '1')],
    after: { 'cleanup.policy': '', 'retention.ms': '1', 'retention.bytes': '0' },
    kept: '0: 0'
  },
  'compact-only': {
    batches: [at(2 * DAY_MS, 'a', '1')],
    after: { 'cleanup.policy': 'compact', 'retention.ms': '1' },
    kept: '0: 0'
  },
  'append-time': {
    before: { 'message.timestamp.type': 'LogAppendTime', 'message.timestamp.before.max.ms': '1' },
    batches: [at(2 * DAY_MS, 'a', '1')],
    after: { 'retention.ms': String(DAY_MS) },
    kept: '0: 0'
  },
  compacted: { before: hourly, batches: versions, after: compact, kept: '0: 1 3 4' },
  'compacted-later': {
    before: hourly,
    batches: versions,
    after: { ...compact, 'min.compaction.lag.ms': String(3.5 * DAY_MS) },
    kept: '0: 1 2 3 4'
  },
  'compacted-in-time': {
    before: hourly,
    batches: versions,
    after: { ...compact, 'min.cleanable.dirty.ratio': '1', 'max.compaction.lag.ms': String(DAY_MS) },
    kept: '0: 1 3 4'
  },
  'not-dirty-enough': {
    before: hourly,
    batches: versions,
    after: { ...compact, 'min.cleanable.dirty.ratio': '1' },
    kept: '0: 0 1 2 3 4'
  },
  recompressed: {
    before: { 'compression.type': 'gzip' },
    batches: [
      encodeBatch({ records: [{ value: 'a' }, { value: 'b' }], timestamp: NOW, compression: 'lz4' }),
      encodeBatch({ records: [{ value: 'c' }], timestamp: NOW })
    ],
    kept: '0: gzip 0 1 gzip 2'
  },
  decompressed: {
    before: { 'compression.type': 'uncompressed', 'max.message.bytes': '1000' },
    batches: [
      encodeBatch({ records: [{ value: 'a' }], timestamp: NOW, compression: 'zstd' }),
      encodeBatch({ records: [{ value: 'x'.repeat(5000) }], timestamp: NOW, compression: 'zstd' })
    ],
    kept: '0: 0'
  }
}
