// Inputs that no schema describes: regular expressions, pushed metrics, SASL messages, and state that grows with each
// request.
import { zstdCompressSync } from 'node:zlib'
import * as protocol from '@odradek/protocol'
import { encode, type HostileInput } from './inputs.ts'

export interface SpecialInput extends HostileInput {
  readonly user: string
  readonly isForController?: boolean
}

const PATTERNS: Readonly<Record<string, string>> = {
  'folded ranges': `(?i)${'[B-\u{1E942}]'.repeat(680)}`,
  'folded escaped ranges': `(?i:${'[\\x42-\\x{1E942}]'.repeat(250)})`,
  'many small folded ranges': `(?i)${'[A-z]'.repeat(800)}`,
  'Unicode classes': '\\pL'.repeat(1_300),
  'folded Unicode classes': `(?i)[${'\\p{Ll}'.repeat(600)}]`,
  'few folded Unicode classes': `(?i)${'\\p{Ll}\\PL'.repeat(8)}`,
  'repeated Unicode classes': `^${'\\pL{1000}'.repeat(4)}$`,
  'an anchored Unicode class': '^\\pL{1,450}$',
  alternatives: Array.from({ length: 800 }, (_, index) => `a${index}`).join('|'),
  nesting: `${'(a|'.repeat(900)}b${')'.repeat(900)}`,
  options: `^${'a?'.repeat(2_000)}$`,
  'open classes': '['.repeat(4_000)
}

function field(number: number, ...parts: Buffer[]): Buffer {
  const head = [number * 8 + 2]
  let length = parts.reduce((sum, part) => sum + part.length, 0)
  for (; length >= 0x80; length >>>= 7) head.push((length & 0x7f) | 0x80)
  return Buffer.concat([Buffer.from([...head, length]), ...parts])
}

/** MetricsData with one gauge, and a point for each set of labels. */
export function pushedGauge(name: string, points: readonly Readonly<Record<string, string>>[]): Buffer {
  const label = ([key, text]: [string, string]) =>
    field(7, field(1, Buffer.from(key)), field(2, field(1, Buffer.from(text))))
  const value = Buffer.from([4 * 8 + 1, 0, 0, 0, 0, 0, 0, 0xf0, 0x3f])
  const encoded = points.map((labels) => field(1, value, ...Object.entries(labels).map(label)))
  return field(1, field(2, field(2, field(1, Buffer.from(name)), field(5, Buffer.concat(encoded)))))
}

export function specialInputs({ subscriptionId }: { subscriptionId: number }): SpecialInput[] {
  const input = (
    name: string,
    [codec, version]: [protocol.MessageCodec<unknown>, number],
    body: (serial: number) => object,
    { user = 'few', connections = 4, repeats = 1 } = {}
  ): SpecialInput => ({
    name,
    user,
    connections,
    repeats,
    frame: (serial) => encode({ codec, version }, body(serial), 'hostile')
  })
  const push = (name: string, metrics: Buffer, repeats: number) => {
    const compressed = zstdCompressSync(metrics)
    const body = (serial: number) => ({
      clientInstanceId: Buffer.from(`${serial}`.padStart(16)).toString('base64url'),
      subscriptionId,
      compressionType: 4,
      metrics: compressed
    })
    return input(`metrics: ${name}`, [protocol.PushTelemetryRequest, 0], body, { user: 'nobody', repeats })
  }
  const points = (length: number) => Array.from({ length: 500 }, (_, index) => ({ a: `${index}`.padEnd(length, 'x') }))
  const join = { memberId: 'm', memberEpoch: 0, rebalanceTimeoutMs: 1, topicPartitions: [] }
  const commit = [{ name: 'topic', partitions: [{ partitionIndex: 0, committedMetadata: 'm'.repeat(4_096) }] }]
  const longId = (prefix: string, serial: number) => `${prefix}${serial}`.padEnd(16_000, 'x')
  const often = { connections: 20, repeats: 400 }
  return [
    ...Object.entries(PATTERNS).flatMap(([name, pattern]) => [
      input(`pattern: ${name}`, [protocol.ListTransactionsRequest, 2], () => ({ transactionalIdPattern: pattern }), {
        user: 'nobody'
      }),
      input(`subscription: ${name}`, [protocol.ConsumerGroupHeartbeatRequest, 1], (serial) => ({
        ...join,
        groupId: `modern${serial}`,
        subscribedTopicRegex: pattern
      }))
    ]),
    push('millions of fields', Buffer.alloc(9_000_000, 8), 1),
    push('long labels', pushedGauge('a', points(16_000)), 12),
    push('a long name', pushedGauge('a'.repeat(4_000_000), points(1)), 1),
    push('many clients', pushedGauge('a', points(200)), 150),
    push('labels that collide', pushedGauge('a', [{ 'a.b': '1' }, { a_b: '1' }, { client_id: 'x' }, {}]), 1),
    input(
      'growth: groups',
      [protocol.OffsetCommitRequest, 9],
      (serial) => ({ groupId: longId('group', serial), topics: commit }),
      often
    ),
    input(
      'growth: transactional ids',
      [protocol.InitProducerIdRequest, 4],
      (serial) => ({ transactionalId: longId('open', serial), transactionTimeoutMs: 1_000 }),
      often
    ),
    input(
      'growth: producer ids',
      [protocol.ProduceRequest, 12],
      (producerId) => {
        const records = protocol.encodeBatch({
          records: [{ value: '' }],
          timestamp: Date.now(),
          producerId,
          producerEpoch: 0,
          baseSequence: 0
        })
        return { acks: 1, timeoutMs: 30_000, topicData: [{ name: 'topic', partitionData: [{ index: 0, records }] }] }
      },
      { connections: 40, repeats: 1_400 }
    ),
    input(
      'growth: fetch sessions',
      [protocol.FetchRequest, 12],
      (serial) => ({
        sessionEpoch: 0,
        topics: Array.from({ length: 30 }, (_, index) => ({ topic: longId(`${index}-`, serial), partitions: [{}] }))
      }),
      { user: 'nobody', connections: 8, repeats: 50 }
    ),
    input(
      'logins: ApiVersions with tags',
      [protocol.ApiVersionsRequest, 3],
      () => ({ unknownTaggedFields: Array.from({ length: 60_000 }, (_, tag) => ({ tag, data: Buffer.alloc(0) })) }),
      { user: 'stranger', connections: 60 }
    )
  ]
}
