// Decoders of whole LZ4 and Snappy blocks, in AssemblyScript: `node scripts/generate/wasm.ts` compiles this file into
// src/generated/quick-blocks.ts. They handle usual blocks. For any other or damaged block they return -1, and the TypeScript decoders take
// over. The caller leaves 64 spare bytes after the input and the output, because copies run in steps of 16 bytes and may overshoot.

const UNUSUAL: i32 = -1

function copyApart(from: usize, to: usize, length: usize): void {
  const end = to + length
  do {
    v128.store(to, v128.load(from))
    from += 16
    to += 16
  } while (to < end)
}

function copyBack(offset: usize, to: usize, length: usize): void {
  if (offset >= 16) {
    copyApart(to - offset, to, length)
    return
  }
  const end = to + length
  // a pattern shorter than eight bytes is repeated until it is at least as long
  let distance = offset
  while (distance < 8) {
    for (let i: usize = 0; i < distance; i++) store<u8>(to + i, load<u8>(to - distance + i))
    to += distance
    distance <<= 1
  }
  while (to < end) {
    store<u64>(to, load<u64>(to - distance))
    to += 8
  }
}

/** Decodes the LZ4 block at [start, end) to [out, outEnd) and returns the number of its bytes. */
export function decodeLz4(start: usize, end: usize, out: usize, outEnd: usize): i32 {
  let p = start
  let o = out
  while (p < end) {
    const token = <usize>load<u8>(p++)
    let literals = token >>> 4
    if (literals === 15) {
      let byte: usize = 255
      while (byte === 255) {
        if (p >= end) return UNUSUAL
        byte = <usize>load<u8>(p++)
        literals += byte
      }
    }
    if (literals > end - p || literals > outEnd - o) return UNUSUAL
    copyApart(p, o, literals)
    p += literals
    o += literals
    if (p === end) return <i32>(o - out)
    if (end - p < 2) return UNUSUAL
    const offset = <usize>load<u16>(p)
    p += 2
    if (offset === 0 || offset > o - out) return UNUSUAL
    let match = token & 15
    if (match === 15) {
      let byte: usize = 255
      while (byte === 255) {
        if (p >= end) return UNUSUAL
        byte = <usize>load<u8>(p++)
        match += byte
      }
    }
    match += 4
    if (match > outEnd - o) return UNUSUAL
    copyBack(offset, o, match)
    o += match
  }
  return UNUSUAL
}

/** Decodes the elements of a Snappy block, without the length before them, that fill [out, outEnd) exactly. */
export function decodeSnappy(start: usize, end: usize, out: usize, outEnd: usize): i32 {
  let p = start
  let o = out
  while (p < end) {
    const tag = <usize>load<u8>(p++)
    const kind = tag & 3
    if (kind === 0) {
      let length = (tag >>> 2) + 1
      if (length > 60) {
        const bytes = length - 60
        if (bytes > 3 || bytes > end - p) return UNUSUAL
        length = (<usize>load<u32>(p) & (0xffffffff >>> ((4 - bytes) << 3))) + 1
        p += bytes
      }
      if (length > end - p || length > outEnd - o) return UNUSUAL
      copyApart(p, o, length)
      p += length
      o += length
      continue
    }
    let length = (tag >>> 2) + 1
    let offset: usize
    if (kind === 1) {
      if (end - p < 1) return UNUSUAL
      length = ((tag >>> 2) & 7) + 4
      offset = ((tag & 0xe0) << 3) | <usize>load<u8>(p++)
    } else if (kind === 2) {
      if (end - p < 2) return UNUSUAL
      offset = <usize>load<u16>(p)
      p += 2
    } else {
      if (end - p < 4) return UNUSUAL
      offset = <usize>load<u32>(p)
      p += 4
    }
    if (offset === 0 || offset > o - out || length > outEnd - o) return UNUSUAL
    copyBack(offset, o, length)
    o += length
  }
  return o === outEnd ? <i32>(o - out) : UNUSUAL
}
