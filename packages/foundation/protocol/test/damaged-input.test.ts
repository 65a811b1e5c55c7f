// Each check of compressed and old records, with an input that only this check refuses.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { crc32, gzipSync, inflateRawSync, zstdDecompressSync } from 'node:zlib'
import { writeVarint } from '@odradek/base'
import { assertFields } from '@odradek/testkit/assert-fields'
import { compress, decompress } from '../src/compression/index.ts'
import { ErrorCode } from '../src/errors.ts'
import { encodeBatch } from '../src/records/batch-builder.ts'
import { setCompression } from '../src/records/record-batch.ts'
import { type CompressionType, RecordDecodeError } from '../src/records/types.ts'
import { validateAndAssign } from '../src/records/validate.ts'
import { assignValidated, isWorthValidatingAhead, validateAhead } from '../src/records/validate-ahead.ts'
import type { RecordsConfig } from '../src/records/validate-types.ts'

const hex = (text: string) => Buffer.from(text.replaceAll(' ', ''), 'hex')
const join = (...parts: (Buffer | number)[]) =>
  Buffer.concat(parts.map((part) => (typeof part === 'number' ? varint(part) : part)))
const varint = (value: number, room = Buffer.alloc(5)) => room.subarray(0, writeVarint(room, 0, value))
const int32 = (value: number) => hex((value >>> 0).toString(16).padStart(8, '0'))
const TOPIC: RecordsConfig = {
  maxMessageBytes: 1 << 20,
  compressionType: 'producer',
  timestampType: 'CreateTime',
  timestampBeforeMaxMs: 10,
  timestampAfterMaxMs: 10,
  isCompacted: false
}
const options = (config = {}) =>
  ({
    topicPartition: 't-0',
    now: 100,
    firstOffset: 7,
    partitionLeaderEpoch: 3,
    origin: 'client',
    config: { ...TOPIC, ...config }
  }) as const
const validate = (records: Buffer, config = {}) => validateAndAssign({ ...options(config), records })

/** Numbers are varints. */
const record = (...fields: (Buffer | number)[]) => join(join(...fields).length + 3, 0, 0, 0, ...fields)
const SMALL = record(-1, -1, 0)

function batchAround(body: Buffer, compression: CompressionType): Buffer {
  const batch = join(encodeBatch({ records: [{ value: null }], timestamp: 100 }).subarray(0, 61), body)
  setCompression(batch, compression)
  return batch
}

test('a frame with a wrong header, a wrong length or too many parts is refused with its reason', () => {
  const [lz4, xerial, zstd] = ['04224d18', '82534e4150505900 00000001 00000001', '28b52ffd']
  const block = (bytes: string) =>
    `${lz4} 604082 ${int32(hex(bytes).length).reverse().toString('hex')} ${bytes} 00000000`
  const rows: [CompressionType, string, RegExp][] = [
    ['lz4', '05224d18 604082 00000000', /not an LZ4 frame/],
    ['lz4', `${lz4} 624000`, /reserved bits/],
    ['lz4', `${lz4} 604100`, /reserved bits/],
    ['lz4', `${lz4} a04000`, /unknown version/],
    ['lz4', `${lz4} 603000`, /block size/],
    ['lz4', `${lz4} 684000`, /ended early/],
    ['lz4', `${lz4} 604082 01000180`, /exceeds the frame's/],
    ...['2061', '1061 0000 00', '1061 0200 00', '1061 01', '1061 0100', 'f0'].map(
      (bytes): [CompressionType, string, RegExp] => ['lz4', block(bytes), /LZ4/]
    ),
    ['lz4', block(`1f61 0100 ${'ff'.repeat(300)}00 00`), /more than its limit/],
    ['snappy', `${xerial} 82534e41`, /truncated/],
    ['snappy', `${xerial} ${xerial.replace('5900', '5901')}`, /not a snappy stream/],
    ['snappy', `${xerial} ffffffff`, /declares -1 bytes/],
    ...['05 0061 0100', '05 0061 0102', '02 0461', '05 0061 0e01'].map((bytes): [CompressionType, string, RegExp] => [
      'snappy',
      bytes,
      /snappy/
    ]),
    ['gzip', gzipSync('').toString('hex').repeat(1025), /more than 1024/],
    ['gzip', '1f8b0802 000000000000 00', /not in gzip format/],
    ['zstd', '502a4d18 00000000'.repeat(1025), /more than 1024/],
    ['zstd', '502a4d18 01000000', /ended early/],
    ['zstd', '00000000 00000000', /not a zstd frame/],
    ['zstd', `${zstd} 0090 010000`, /asks for a window/],
    ['zstd', `${zstd} 0070 5b0000 61`, /10 bytes are allowed/],
    ['zstd', `${zstd} 0000 0b0000 61 ${`${zstd} 0070 330000 61`.repeat(2)}`, /10 bytes are allowed/],
    ['zstd', `${zstd} 0000 070000`, /malformed/]
  ]
  for (const [type, bytes, message] of rows)
    assert.throws(
      () => decompress(type, hex(bytes), { outputBytesMax: 1 << 20, largeWindowBytesMax: 10 }),
      (error) => error instanceof RecordDecodeError && message.test(error.message),
      bytes.slice(0, 60)
    )
})

test('the lengths of a record are checked whether it is plain, compressed anew, or larger than the window', () => {
  for (const value of [join(1, 0), join(70_000, Buffer.alloc(70_000))]) {
    const good = record(-1, value, 0)
    const wrong = [
      record(-1, value, -1),
      record(-1, value, 9),
      record(-1, value, 1, -1, -1),
      record(-1, value, 1, 9),
      record(-1, value, 0, 0),
      good.subarray(0, -3),
      join(good, 0),
      join(-2)
    ]
    for (const [source, compressionType] of [
      ['none', 'none'],
      ['none', 'zstd'],
      ['zstd', 'zstd']
    ] as const)
      assert.deepEqual(
        [good, ...wrong].map(
          (body) => validate(batchAround(compress(source, body), source), { compressionType }).errorCode
        ),
        [ErrorCode.NONE, ...wrong.map(() => ErrorCode.INVALID_RECORD)]
      )
  }
  assert.deepEqual(
    [{ recordBytesMax: 6, decompressedBytesMax: 7 }, { recordBytesMax: 5 }, { decompressedBytesMax: 6 }].map(
      (config) => validate(batchAround(gzipSync(SMALL), 'gzip'), config).errorCode
    ),
    [ErrorCode.NONE, ErrorCode.INVALID_RECORD, ErrorCode.MESSAGE_TOO_LARGE]
  )
})

test('a batch that is validated ahead equals one that is validated at its append, or is left to that', async () => {
  const codecs = {
    decompress: async (format: string, input: Buffer) =>
      (format === 'zstd' ? zstdDecompressSync : inflateRawSync)(input),
    compress: async (format: CompressionType, input: Buffer, level: number) => compress(format, input, { level })
  }
  for (const source of ['none', 'gzip', 'zstd'] as const)
    for (const config of [{ compressionType: 'gzip' }, { compressionType: 'zstd', timestampType: 'LogAppendTime' }]) {
      const sent = () => batchAround(compress(source, SMALL), source)
      const ahead = await validateAhead(sent(), { ...options(config), now: 95 }, codecs)
      assert.deepEqual(assignValidated(ahead ?? assert.fail(), options()), validate(sent(), config))
    }
  const wrongTrailer = (back: number, bytes = gzipSync(SMALL)) =>
    bytes.fill(9, bytes.length - back, bytes.length - back + 1)
  const rows: [Buffer, CompressionType, object?][] = [
    [wrongTrailer(4), 'gzip'],
    [wrongTrailer(8), 'gzip'],
    [SMALL, 'gzip'],
    [SMALL, 'zstd'],
    [join(compress('zstd', SMALL), 0), 'zstd'],
    [gzipSync(SMALL), 'gzip', { isCompacted: true }],
    [SMALL, 'none', { compressionType: 'gzip', maxMessageBytes: 70 }]
  ]
  for (const [body, source, config] of rows)
    assert.equal(await validateAhead(batchAround(body, source), options(config), codecs), undefined)
})

function oldMessage({
  magic = 1,
  codec = 0,
  offset = 0,
  timestamp = 100,
  value = int32(-1) as Buffer,
  crcError = 0
} = {}): Buffer {
  const content = join(Buffer.of(magic, codec), ...(magic === 0 ? [] : [int32(0), int32(timestamp)]), int32(-1), value)
  return join(int32(0), int32(offset), int32(content.length + 4), int32(crc32(content) + crcError), content)
}

test('the messages within an old message set are checked one by one', () => {
  const wrap = (inner: Buffer, offset = 0) =>
    oldMessage({ codec: 1, offset, value: join(int32(gzipSync(inner).length), gzipSync(inner)) })
  const rows: [Buffer, RegExp][] = [
    [wrap(oldMessage({ offset: 2 })), /^null$/],
    [wrap(oldMessage({ offset: 2 }), 1), /invalid wrapper offset/],
    [wrap(oldMessage({ crcError: 1 })), /stored crc/],
    [wrap(oldMessage({ timestamp: 89 })), /invalid timestamp/],
    [wrap(oldMessage({ timestamp: 111 })), /invalid timestamp/],
    [wrap(oldMessage({ magic: 2 })), /Invalid magic 2/],
    [wrap(oldMessage({ magic: 0 })), /does not match outer magic/],
    [wrap(oldMessage({ codec: 1 })), /must not be compressed/],
    [wrap(oldMessage({ value: int32(1) })), /invalid record structure/],
    [wrap(oldMessage({ value: hex('') })), /size = 18/],
    [wrap(Buffer.alloc(12)), /minimum record overhead/],
    [oldMessage({ codec: 1 }), /null value/],
    [oldMessage({ codec: 4 }), /Found zstd/],
    [join(oldMessage(), oldMessage({ magic: 0 })), /not the same as the first/],
    [join(wrap(oldMessage()), oldMessage()), /more than one batch/]
  ]
  for (const [records, message] of rows) assert.match(String(validate(records).message), message)
})

test('a follower refuses a repeated offset, and indexes the first batch with the greatest timestamp', () => {
  const batches = [5, 9, 9, 7].map((timestamp, baseOffset) =>
    encodeBatch({ records: [{ value: null }], timestamp, baseOffset })
  )
  const replicate = (...parts: Buffer[]) =>
    validateAndAssign({ ...options(), origin: 'replication', records: join(...parts) })
  assertFields(replicate(...batches), { maxTimestampMs: 9, offsetOfMaxTimestamp: 1 })
  assert.equal(replicate(batches[0], batches[0]).errorCode, ErrorCode.UNKNOWN_SERVER_ERROR)
})

test('a record that is larger than the window ends where its length says, and has no header without a key', () => {
  const value = join(70_000, Buffer.alloc(70_000))
  const rest = join(0, 0, 0, -1, value, 0)
  for (const body of [join(rest.length + 1, rest), join(rest.length - 1, rest), record(-1, value, 1, -1)])
    assert.equal(validate(batchAround(gzipSync(body), 'gzip')).errorCode, ErrorCode.INVALID_RECORD)
})

test('a truncated record is not completed by what the batch before it has left in the window', () => {
  const whole = record(-1, 2, 0, 0, 0)
  assert.deepEqual(
    [whole, whole.subarray(0, -1)].map((body) => validate(batchAround(gzipSync(body), 'gzip')).errorCode),
    [ErrorCode.NONE, ErrorCode.INVALID_RECORD]
  )
})

test('validation ahead keeps the producer, obeys the limit and level of the topic, and measures the compressed batch', async () => {
  const asked: number[] = []
  const codecs = {
    decompress: async (_: string, input: Buffer, bytesMax: number) => {
      asked.push(bytesMax)
      return inflateRawSync(input)
    },
    compress: async (format: CompressionType, input: Buffer, level: number) => {
      asked.push(level)
      return compress(format, input, { level })
    }
  }
  const producer = { producerId: 9, producerEpoch: 2, baseSequence: 4, isTransactional: true }
  const records = [101, 105, 99].map((timestamp) => ({ timestamp, value: Buffer.alloc(1000) }))
  for (const [timestampType, decompressedBytesMax] of [
    ['CreateTime', 4000],
    ['LogAppendTime', 2 ** 30]
  ]) {
    const config = {
      compressionType: 'zstd',
      compressionLevel: 5,
      maxMessageBytes: 500,
      timestampType,
      decompressedBytesMax
    }
    const sent = () => encodeBatch({ ...producer, records, compression: 'gzip' })
    const ahead = await validateAhead(sent(), { ...options(config), now: 95 }, codecs)
    const assigned = assignValidated(ahead ?? assert.fail(), options())
    assert.deepEqual(assigned, validate(sent(), config))
    const [{ producerId, producerEpoch, baseSequence, isTransactional }] = assigned.batches
    assert.deepEqual({ producerId, producerEpoch, baseSequence, isTransactional }, producer)
  }
  assert.deepEqual(asked, [4000, 5, 2 ** 23, 5])
})

test('only one whole batch of the current format, a known codec and an allowed size is validated ahead', () => {
  const batch = batchAround(Buffer.alloc(100_000), 'gzip')
  const config = { ...TOPIC, compressionType: 'zstd' } as const
  const changed = (bytes: object) => Object.assign(Buffer.from(batch), bytes)
  assert.ok(isWorthValidatingAhead(batch, config))
  assert.ok(!isWorthValidatingAhead(batch, { ...config, maxMessageBytes: 100_000 }))
  for (const records of [join(batch, batch), batch.subarray(0, -1), changed({ 16: 1, 17: 1 }), changed({ 22: 5 })])
    assert.ok(!isWorthValidatingAhead(records, config))
})

test('a refusal names at most 10,000 records, and a wrong timestamp after them still decides its code', () => {
  const records = [...Array(10_001).fill({ value: null, timestamp: 100 }), { key: 'k', value: null, timestamp: 0 }]
  const { errorCode, recordErrors } = validate(encodeBatch({ records }), { isCompacted: true })
  assert.equal(errorCode, ErrorCode.INVALID_TIMESTAMP)
  assert.equal(recordErrors.length, 10_000)
})

test('the checksum, the size and the epoch of each batch count, not only those of the first', () => {
  const batch = (baseOffset: number, fields = {}) =>
    encodeBatch({ records: [{ value: 'v' }], timestamp: 100, partitionLeaderEpoch: 3, baseOffset, ...fields })
  for (const [origin, last, errorCode] of [
    ['replication', Object.assign(batch(6), { 67: 0 }), ErrorCode.CORRUPT_MESSAGE],
    ['replication', batch(4), ErrorCode.UNKNOWN_SERVER_ERROR],
    ['raft', batch(6, { partitionLeaderEpoch: 4 }), ErrorCode.INVALID_RECORD],
    ['raft', batch(6, { records: [{ value: 'vv' }] }), ErrorCode.MESSAGE_TOO_LARGE],
    ['raft', batch(6), ErrorCode.NONE]
  ] as const) {
    const records = join(batch(0), batch(1, { lastOffsetDelta: 4 }), last)
    assert.equal(
      validateAndAssign({ ...options({ maxMessageBytes: batch(0).length }), origin, records }).errorCode,
      errorCode
    )
  }
})
