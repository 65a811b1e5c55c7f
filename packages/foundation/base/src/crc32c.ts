// CRC-32C (Castagnoli), the checksum of record batches. Large ranges go to the prebuilt native package when it is
// installed (it is optional); small ones, and everything without it, to slice-by-8 tables. Both give the same number.

type NativeCrc32c = (input: Uint8Array, initial?: number) => number

const POLYNOMIAL = 0x82f63b78
/** Below this many bytes the tables are faster than the call into native code and the view it needs. */
const NATIVE_BYTES_MIN = 224
/**
 * Loading the native package costs milliseconds and a megabyte, so the tables handle large ranges up to this total,
 * which covers startup.
 */
const BYTES_BEFORE_NATIVE = 8192

const table = createTable()
let native: NativeCrc32c | null | undefined
let largeBytes = 0

/** True when the native package is installed. */
export function isCrc32cNative(): boolean {
  if (native === undefined) native = loadNative()
  return native !== null
}

/**
 * CRC-32C of `buffer[start, end)` as an unsigned 32-bit number. `seed` is the result for the bytes before `start`,
 * so that a checksum can be continued; 0 starts one.
 */
export function crc32c(buffer: Uint8Array, start = 0, end = buffer.length, seed = 0): number {
  if (end - start < NATIVE_BYTES_MIN) return crc32cPlain(buffer, start, end, seed)
  if (native === undefined) {
    largeBytes += end - start
    if (largeBytes > BYTES_BEFORE_NATIVE) native = loadNative()
  }
  if (native === undefined || native === null) return crc32cPlain(buffer, start, end, seed)
  return native(start === 0 && end === buffer.length ? buffer : buffer.subarray(start, end), seed)
}

/** The JavaScript implementation. */
export function crc32cPlain(buffer: Uint8Array, start = 0, end = buffer.length, seed = 0): number {
  const t = table
  let crc = ~seed
  let i = start
  for (const last = end - 8; i <= last; i += 8) {
    const low = crc ^ (buffer[i] | (buffer[i + 1] << 8) | (buffer[i + 2] << 16) | (buffer[i + 3] << 24))
    crc =
      t[1792 + (low & 0xff)] ^
      t[1536 + ((low >>> 8) & 0xff)] ^
      t[1280 + ((low >>> 16) & 0xff)] ^
      t[1024 + (low >>> 24)] ^
      t[768 + buffer[i + 4]] ^
      t[512 + buffer[i + 5]] ^
      t[256 + buffer[i + 6]] ^
      t[buffer[i + 7]]
  }
  for (; i < end; i++) crc = t[(crc ^ buffer[i]) & 0xff] ^ (crc >>> 8)
  return ~crc >>> 0
}

/**
 * Eight tables of 256 in one array: table k advances a byte by k more bytes of zeros. Long loops here would start V8's
 * optimising compiler, which adds 5 MB to a process that is otherwise idle.
 */
function createTable(): Int32Array {
  const first = new Int32Array(256).map((_, byte) => {
    let crc = byte
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ POLYNOMIAL : crc >>> 1
    return crc
  })
  const all = new Int32Array(8 * 256)
  for (let k = 0, t = first; k < 8; k++, t = t.map((crc) => first[crc & 0xff] ^ (crc >>> 8))) all.set(t, k * 256)
  return all
}

function loadNative(): NativeCrc32c | null {
  try {
    // Bundlers follow an imported `createRequire`, and fail at the native file.
    const load = process.getBuiltinModule('node:module').createRequire(import.meta.url)
    return (load('@node-rs/crc32') as { crc32c: NativeCrc32c }).crc32c
  } catch {
    return null
  }
}
