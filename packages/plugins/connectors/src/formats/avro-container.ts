// Writes Avro object container files, for the S3 sink and for Iceberg manifests: a header, then compressed blocks of
// records, each followed by a sync marker. The caller encodes the records.

import { hash } from 'node:crypto'
import { promisify } from 'node:util'
import { crc32, deflateRaw, deflateRawSync, zstdCompress } from 'node:zlib'
import type { Settings } from '@odradek/connect'
import { compress } from '@odradek/protocol'
import { encodeItems, encodeLong, encodeSized } from '@odradek/schema-registry/avro-model'
import type { Pause } from '@odradek/world'

export const AVRO_MAGIC = Buffer.from('Obj\x01')
export const AVRO_MARKER_BYTES = 16
const XERIAL_HEADER_BYTES = 16

const CODECS: Readonly<Record<string, (block: Buffer) => Buffer | Promise<Buffer>>> = {
  null: (block) => block,
  deflate: promisify(deflateRaw),
  snappy: snappyBlock,
  zstandard: promisify(zstdCompress)
}

export interface AvroBlock {
  readonly recordCount: number
  readonly bytes: Buffer
}

/**
 * `header` must include `avro.schema` and `avro.codec`. The output is deterministic. With `pause`, deflate runs on this
 * thread between pauses, as simulations require. Otherwise it runs in Node's thread pool.
 */
export async function writeAvroContainer(
  header: Settings,
  blocks: Iterable<AvroBlock>,
  pause?: Pause
): Promise<Buffer> {
  const codec = header['avro.codec']
  const compressBlock = pause && codec === 'deflate' ? deflateRawSync : CODECS[codec]
  const entries = Object.entries(header).map((entry) =>
    Buffer.concat(entry.map((text) => encodeSized(Buffer.from(text))))
  )
  const head = encodeItems(entries)

  const stored: AvroBlock[] = []
  for (const { recordCount, bytes } of blocks) {
    stored.push({ recordCount, bytes: await compressBlock(bytes) })
    await pause?.()
  }

  // Readers search for the sync marker to split a file. The marker is derived from the data, because a record may
  // contain another file with this schema.
  const marker = hash('md5', Buffer.concat([head, stored[0]?.bytes ?? Buffer.of()]), 'buffer')
  const body = stored.flatMap(({ recordCount, bytes }) => [
    encodeLong(recordCount),
    encodeLong(bytes.length),
    bytes,
    marker
  ])
  return Buffer.concat([AVRO_MAGIC, head, marker, ...body])
}

/**
 * Avro needs one raw Snappy block and a checksum. Kafka's framing has several blocks, but they do not reference each
 * other's bytes, so they can be concatenated.
 */
function snappyBlock(block: Buffer): Buffer {
  const length: number[] = []
  for (let rest = block.length; length.length === 0 || rest > 0; rest >>>= 7)
    length.push(rest > 127 ? (rest & 127) | 128 : rest)
  const parts: Buffer[] = [Buffer.from(length)]
  const framed = compress('snappy', block)
  for (let at = XERIAL_HEADER_BYTES; at < framed.length;) {
    const chunk = framed.subarray(at + 4, at + 4 + framed.readInt32BE(at))
    parts.push(chunk.subarray(chunk.findIndex((byte) => byte < 128) + 1))
    at += 4 + chunk.length
  }
  const checksum = Buffer.alloc(4)
  checksum.writeUInt32BE(crc32(block))
  return Buffer.concat([...parts, checksum])
}
