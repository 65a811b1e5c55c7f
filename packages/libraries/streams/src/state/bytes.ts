// Stores keep keys as Latin-1 strings, with one character per byte. JavaScript compares and hashes strings faster than
// buffers, and they sort in byte order.

/** Short strings are converted in JavaScript, which is faster than a native call. */
export function toLatin1(bytes: Buffer): string {
  const { length } = bytes
  if (length > 16) return bytes.toString('latin1')
  const codes = shortCodes[length]
  for (let at = 0; at < length; at++) codes[at] = bytes[at]
  return String.fromCharCode(...codes)
}

const shortCodes = Array.from({ length: 17 }, (_, length) => Array.from({ length }, () => 0))

/** Short strings are converted in JavaScript, which is faster than a native call. */
export function fromLatin1(text: string): Buffer {
  if (text.length > 32) return Buffer.from(text, 'latin1')
  const bytes = Buffer.allocUnsafe(text.length)
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at)
  return bytes
}

const LOW = 2 ** 32

/** Writes a big-endian long. Larger values become Long.MAX_VALUE. */
export function writeLong(target: Buffer, value: number, at: number): void {
  if (value >= 2 ** 63) {
    target.writeInt32BE(0x7fffffff, at)
    target.writeInt32BE(-1, at + 4)
    return
  }
  const high = Math.floor(value / LOW)
  target.writeInt32BE(high, at)
  target.writeUInt32BE(value - high * LOW, at + 4)
}

/** LONG_MAX (2^63) for Java's Long.MAX_VALUE. */
export function readLong(bytes: Buffer, at: number): number {
  return bytes.readInt32BE(at) * LOW + bytes.readUInt32BE(at + 4)
}

export function longBytes(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(8)
  writeLong(bytes, value, 0)
  return bytes
}

export function longText(value: number): string {
  if (value >= 2 ** 63) return intText(0x7fffffff) + intText(-1)
  const high = Math.floor(value / LOW)
  return intText(high) + intText(value - high * LOW)
}

export function intText(value: number): string {
  return String.fromCharCode((value >>> 24) & 0xff, (value >>> 16) & 0xff, (value >>> 8) & 0xff, value & 0xff)
}

export function longIn(text: string, at: number): number {
  return (intIn(text, at) | 0) * LOW + intIn(text, at + 4)
}

/** Unsigned. */
export function intIn(text: string, at: number): number {
  const high = (text.charCodeAt(at) << 24) | (text.charCodeAt(at + 1) << 16)
  return (high | (text.charCodeAt(at + 2) << 8) | text.charCodeAt(at + 3)) >>> 0
}

/** The index of the first of the sorted keys that is not below `key`. */
export function lowerBound(keys: readonly string[], key: string): number {
  let low = 0
  let high = keys.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (keys[middle] < key) low = middle + 1
    else high = middle
  }
  return low
}
