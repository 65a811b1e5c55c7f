// The offset file of a standalone worker: a Java-serialized java.util.HashMap of byte arrays, so that the file is
// interchangeable with that of a Java worker.

const MAGIC = 0xaced0005
const NULL = 0x70
const REFERENCE = 0x71
const CLASS = 0x72
const OBJECT = 0x73
const ARRAY = 0x75
const BLOCK = 0x77
const END = 0x78
const FIRST_HANDLE = 0x7e0000
const HASH_MAP = 'java.util.HashMap'
const HASH_MAP_UID = 0x0507dac1c31660d1n
const BYTES_UID = 0xacf317f8060854e0n
const LOAD_FACTOR = 0.75

export function formatJavaMap(entries: ReadonlyMap<string, Buffer>): Buffer {
  const parts: Buffer[] = []
  const put = (size: number, write: (bytes: Buffer) => void): void => {
    const bytes = Buffer.alloc(size)
    write(bytes)
    parts.push(bytes)
  }
  const text = (value: string): void => {
    put(2, (bytes) => bytes.writeUInt16BE(Buffer.byteLength(value)))
    parts.push(Buffer.from(value))
  }
  const int = (value: number): void => put(4, (bytes) => bytes.writeInt32BE(value))
  let capacity = 1
  while (capacity * LOAD_FACTOR < entries.size + 1) capacity *= 2
  put(4, (bytes) => bytes.writeUInt32BE(MAGIC))
  parts.push(Buffer.from([OBJECT, CLASS]))
  text(HASH_MAP)
  put(8, (bytes) => bytes.writeBigUInt64BE(HASH_MAP_UID))
  // the class writes additional data, and has two fields
  parts.push(Buffer.from([0x03, 0x00, 0x02, 0x46]))
  text('loadFactor')
  parts.push(Buffer.from([0x49]))
  text('threshold')
  parts.push(Buffer.from([END, NULL]))
  put(4, (bytes) => bytes.writeFloatBE(LOAD_FACTOR))
  int(capacity * LOAD_FACTOR)
  parts.push(Buffer.from([BLOCK, 8]))
  int(capacity)
  int(entries.size)
  let isDescribed = false
  const array = (value: Buffer): void => {
    parts.push(Buffer.from([ARRAY]))
    if (isDescribed) {
      parts.push(Buffer.from([REFERENCE]))
      int(FIRST_HANDLE + 2)
    } else {
      isDescribed = true
      parts.push(Buffer.from([CLASS]))
      text('[B')
      put(8, (bytes) => bytes.writeBigUInt64BE(BYTES_UID))
      parts.push(Buffer.from([0x02, 0x00, 0x00, END, NULL]))
    }
    int(value.length)
    parts.push(value)
  }
  for (const [key, value] of entries) {
    array(Buffer.from(key))
    array(value)
  }
  parts.push(Buffer.from([END]))
  return Buffer.concat(parts)
}

/** Throws for a file that holds anything else. */
export function parseJavaMap(bytes: Buffer): Map<string, Buffer> {
  let at = 0
  const fail = (): never => {
    throw new Error(`not a map of byte arrays in Java's serialization (at byte ${at})`)
  }
  const take = (size: number): Buffer => {
    if (size < 0 || at + size > bytes.length) fail()
    at += size
    return bytes.subarray(at - size, at)
  }
  const need = (...wanted: number[]): void => {
    for (const byte of wanted) {
      if (take(1)[0] !== byte) fail()
    }
  }
  const text = (): string => take(take(2).readUInt16BE()).toString()
  const array = (): Buffer | null => {
    const kind = take(1)[0]
    if (kind === NULL) return null
    if (kind !== ARRAY) fail()
    const description = take(1)[0]
    if (description === CLASS) {
      if (text() !== '[B') fail()
      take(8)
      need(0x02, 0x00, 0x00, END, NULL)
    } else if (description === REFERENCE) take(4)
    else fail()
    return take(take(4).readInt32BE())
  }
  if (take(4).readUInt32BE() !== MAGIC) fail()
  need(OBJECT, CLASS)
  if (text() !== HASH_MAP) fail()
  take(8)
  need(0x03, 0x00, 0x02, 0x46)
  text()
  need(0x49)
  text()
  need(END, NULL)
  take(8)
  need(BLOCK, 8)
  take(4)
  const count = take(4).readInt32BE()
  const entries = new Map<string, Buffer>()
  for (let i = 0; i < count; i++) {
    const key = array()
    const value = array()
    if (key !== null && value !== null) entries.set(key.toString(), Buffer.from(value))
  }
  return entries
}
