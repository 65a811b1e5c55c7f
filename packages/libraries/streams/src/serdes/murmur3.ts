// 128-bit Murmur3 with the seed of Kafka Streams: foreign-key joins compare values by it. 64-bit arithmetic on BigInt.

const MASK = 0xffff_ffff_ffff_ffffn
const SEED = 104729n
const C1 = 0x87c3_7b91_1142_53d5n
const C2 = 0x4cf5_ad43_2745_937fn

const rotated = (value: bigint, by: bigint): bigint => ((value << by) | (value >> (64n - by))) & MASK
const mixed1 = (k: bigint): bigint => (rotated((k * C1) & MASK, 31n) * C2) & MASK
const mixed2 = (k: bigint): bigint => (rotated((k * C2) & MASK, 33n) * C1) & MASK

function finished(hash: bigint): bigint {
  hash = ((hash ^ (hash >> 33n)) * 0xff51_afd7_ed55_8ccdn) & MASK
  hash = ((hash ^ (hash >> 33n)) * 0xc4ce_b9fe_1a85_ec53n) & MASK
  return hash ^ (hash >> 33n)
}

/** 16 bytes: the two halves of the hash, high bytes first. */
export function murmur3(bytes: Buffer): Buffer {
  let h1 = SEED
  let h2 = SEED
  const blocks = bytes.length >> 4
  for (let at = 0; at < blocks * 16; at += 16) {
    h1 = ((rotated(h1 ^ mixed1(bytes.readBigUInt64LE(at)), 27n) + h2) * 5n + 0x52dce729n) & MASK
    h2 = ((rotated(h2 ^ mixed2(bytes.readBigUInt64LE(at + 8)), 31n) + h1) * 5n + 0x38495ab5n) & MASK
  }
  if (bytes.length > blocks * 16) {
    const tail = Buffer.alloc(16)
    bytes.copy(tail, 0, blocks * 16)
    h1 ^= mixed1(tail.readBigUInt64LE(0))
    h2 ^= mixed2(tail.readBigUInt64LE(8))
  }
  const length = BigInt(bytes.length)
  h1 = ((h1 ^ length) + (h2 ^ length)) & MASK
  h2 = ((h2 ^ length) + h1) & MASK
  h1 = finished(h1)
  h2 = finished(h2)
  h1 = (h1 + h2) & MASK
  h2 = (h2 + h1) & MASK
  const hash = Buffer.allocUnsafe(16)
  hash.writeBigUInt64BE(h1, 0)
  hash.writeBigUInt64BE(h2, 8)
  return hash
}
