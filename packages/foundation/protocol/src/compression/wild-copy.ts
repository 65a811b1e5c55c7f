// Copies that may write up to 15 bytes more than requested, in steps of 16 bytes and without a loop for common lengths.
// They make decoders of short matches fast in JavaScript. The extra bytes are later overwritten or never read.

/** The number of bytes after the end of a wild copy that must be readable and writable. */
export const WILD_BYTES = 16

export const toDataView = (bytes: Uint8Array): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.length)

/** Copies `length` bytes (and writes at least 16). Within one buffer, `to` is at least four bytes after `from`. */
export function copyWild(source: DataView, from: number, target: DataView, to: number, length: number): void {
  const end = to + length
  let f = from
  let t = to
  do {
    target.setUint32(t, source.getUint32(f, true), true)
    target.setUint32(t + 4, source.getUint32(f + 4, true), true)
    target.setUint32(t + 8, source.getUint32(f + 8, true), true)
    target.setUint32(t + 12, source.getUint32(f + 12, true), true)
    f += 16
    t += 16
  } while (t < end)
}

/** Repeats the `offset` bytes before `at` until `length` bytes are written, for matches that overlap themselves. */
export function copyMatch(bytes: DataView, at: number, offset: number, length: number): void {
  const from = at - offset
  if (offset >= 4) {
    copyWild(bytes, from, bytes, at, length)
    return
  }
  // A pattern of one to three bytes also repeats every four or six bytes. Once that many are written, `copyWild` can
  // copy the rest.
  const distance = offset === 1 ? 4 : offset * 2
  for (let i = offset; i < distance; i++) bytes.setUint8(from + i, bytes.getUint8(from + i - offset))
  copyWild(bytes, from, bytes, from + distance, Math.max(1, length + offset - distance))
}

/** Copies exactly, with a loop for short lengths, where it is faster than the call. */
export function copyExact(source: Buffer, from: number, target: Buffer, to: number, length: number): void {
  if (length > 48) {
    source.copy(target, to, from, from + length)
  } else {
    for (let i = 0; i < length; i++) target[to + i] = source[from + i]
  }
}

/** The number of equal bytes starting at `a` and at `b`, up to `end`. `a` is before `b`. */
export function matchingBytes(view: DataView, a: number, b: number, end: number): number {
  let p = b
  let q = a
  while (p + 4 <= end) {
    const difference = view.getUint32(p, true) ^ view.getUint32(q, true)
    if (difference !== 0) return p - b + ((31 - Math.clz32(difference & -difference)) >>> 3)
    p += 4
    q += 4
  }
  while (p < end && view.getUint8(p) === view.getUint8(q)) {
    p++
    q++
  }
  return p - b
}
