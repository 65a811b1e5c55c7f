// The custom metadata of Aiven's plug-in: tagged fields with the stored size (0), the prefix (1) and the rest of the
// key (2).
import { readUnsignedVarint, sizeOfUnsignedVarint, writeUnsignedVarint, writeVarlong } from '@odradek/base'
import type { ChunkedLayoutSettings } from '@odradek/config'
import { remoteCorrupt } from '../remote-storage.ts'

export interface SegmentKey {
  readonly prefix: string
  readonly path: string
}

const tags = { REMOTE_SIZE: 0, OBJECT_PREFIX: 1, OBJECT_KEY: 2 } as const
const VARLONG_BYTES_MAX = 10

export function encodeCustomMetadata(
  fields: ChunkedLayoutSettings['customMetadataFields'],
  { prefix, path }: SegmentKey,
  storedBytes: number
): Buffer | null {
  if (fields.length === 0) return null
  const size = Buffer.alloc(VARLONG_BYTES_MAX)
  const values = {
    REMOTE_SIZE: size.subarray(0, writeVarlong(size, 0, BigInt(storedBytes))),
    OBJECT_PREFIX: compactString(prefix),
    OBJECT_KEY: compactString(path)
  }
  const tagged = fields.flatMap((field) => [varint(tags[field]), varint(values[field].length), values[field]])
  return Buffer.concat([varint(fields.length), ...tagged])
}

/** The parts of the key that the custom metadata has. */
export function decodeCustomMetadata(bytes: Buffer): Partial<SegmentKey> {
  const key: { prefix?: string; path?: string } = {}
  try {
    let { value: left, end: at } = readUnsignedVarint(bytes, 0)
    for (; left > 0; left--) {
      const tag = readUnsignedVarint(bytes, at)
      const size = readUnsignedVarint(bytes, tag.end)
      at = size.end + size.value
      if (at > bytes.length) throw new RangeError('a field ends after the bytes')
      const text = (): string => bytes.toString('utf8', readUnsignedVarint(bytes, size.end).end, at)
      if (tag.value === tags.OBJECT_PREFIX) key.prefix = text()
      if (tag.value === tags.OBJECT_KEY) key.path = text()
    }
  } catch (error) {
    throw remoteCorrupt('The custom metadata of a segment belongs to another storage manager', error)
  }
  return key
}

function varint(value: number): Buffer {
  const bytes = Buffer.alloc(sizeOfUnsignedVarint(value))
  writeUnsignedVarint(bytes, 0, value)
  return bytes
}

function compactString(text: string): Buffer {
  return Buffer.concat([varint(Buffer.byteLength(text) + 1), Buffer.from(text)])
}
