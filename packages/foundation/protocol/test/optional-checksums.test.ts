// Apache Kafka 4.3.1 refuses these damaged streams with the decoders that Java consumers use, so a log must not take
// them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { crc32 } from 'node:zlib'
import { compress, decompress } from '../src/compression/index.ts'
import { xxhash32 } from '../src/compression/xxhash32.ts'

const TEXT = Buffer.from('some records')
const LIMITS = { outputBytesMax: 1024 }

test('a gzip header with a checksum is accepted only when that is right', () => {
  const plain = compress('gzip', TEXT)
  const stream = Buffer.concat([plain.subarray(0, 10), Buffer.alloc(2), plain.subarray(10)])
  stream[3] = 0x02
  stream.writeUInt16LE(crc32(stream.subarray(0, 10)) & 0xffff, 10)
  assert.deepEqual(decompress('gzip', stream, LIMITS), TEXT)
  stream[10] ^= 1
  assert.throws(() => decompress('gzip', stream, LIMITS), /not in gzip format/)
})

test('an LZ4 frame that announces a content checksum must have its four bytes', () => {
  const frame = compress('lz4', TEXT)
  frame[4] |= 0x04
  frame[6] = (xxhash32(frame, 4, 6) >>> 8) & 0xff
  const withChecksum = (bytes: number) => decompress('lz4', Buffer.concat([frame, Buffer.alloc(bytes)]), LIMITS)
  assert.deepEqual(withChecksum(4), TEXT)
  for (const bytes of [0, 3]) assert.throws(() => withChecksum(bytes), /ended early/)
})
