// Reads bzip2. A block has Huffman codes for the move-to-front indexes of the Burrows-Wheeler transform of a text with
// shortened runs.

import { check, Input } from './input.ts'

const BLOCK_MAGIC = 0x314159265359
const END_MAGIC = 0x177245385090
const BLOCK_BYTES_MAX = 900_000
const CODE_BITS_MAX = 20
/** Each symbol of a block may have the longest code, after the tables. */
const STORED_BYTES_MAX = (BLOCK_BYTES_MAX * CODE_BITS_MAX) / 8 + 64 * 1024
const SYMBOLS_PER_GROUP = 50
const OUTPUT_BYTES = 256 * 1024
const CRC_TABLE = Int32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte << 24
  for (let bit = 0; bit < 8; bit++) crc = (crc << 1) ^ (crc < 0 ? 0x04c11db7 : 0)
  return crc
})

class Bits {
  readonly #bytes: Buffer
  position: number

  constructor(bytes: Buffer, position: number) {
    this.#bytes = bytes
    this.position = position
  }

  bit(): number {
    const at = this.position++
    check(at >> 3 < this.#bytes.length, 'unexpected end of file')
    return (this.#bytes[at >> 3] >> (7 - (at & 7))) & 1
  }

  number(bitCount: number): number {
    let value = 0
    for (let left = bitCount; left > 0; left--) value = value * 2 + this.bit()
    return value
  }
}

/** A canonical Huffman code. */
interface Code {
  /** By length: the number of its codes. */
  readonly counts: readonly number[]
  /** In the order of their codes. */
  readonly symbols: readonly number[]
}

export async function* readBzip2(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const input = new Input(chunks)
  do {
    check(/^BZh[1-9]$/.test((await input.take(4)).toString('latin1')), 'not in the format of bzip2')

    // Blocks do not end at whole bytes.
    for (let usedBits = 0; ; ) {
      const bits = new Bits(await input.peek(STORED_BYTES_MAX), usedBits)
      const magic = bits.number(48)
      const crc = bits.number(32) | 0
      if (magic === END_MAGIC) {
        await input.take(Math.ceil(bits.position / 8))
        break
      }

      check(magic === BLOCK_MAGIC && bits.bit() === 0)
      const start = bits.number(24)
      const text = undoTransform(readTransformed(bits), start)
      // The text of a damaged block is garbage from its first byte on.
      check(checksum(expandRuns(text)) === crc, 'incorrect data check')
      yield* expandRuns(text)

      await input.take(bits.position >> 3)
      usedBits = bits.position & 7
    }
  } while (!(await input.isAtEnd()))
}

function readTransformed(bits: Bits): Uint8Array {
  const recent = readUsedBytes(bits)
  const endSymbol = recent.length + 1
  const codeCount = bits.number(3)
  const selectors = readSelectors(bits, codeCount)
  const codes = Array.from({ length: codeCount }, () => readCode(bits, endSymbol + 1))

  const block = new Uint8Array(BLOCK_BYTES_MAX)
  let length = 0
  for (let count = 0, runUnit = 1; ; count++) {
    const selector = selectors[Math.floor(count / SYMBOLS_PER_GROUP)]
    check(selector !== undefined)
    const symbol = readSymbol(bits, codes[selector])
    if (symbol === endSymbol) return block.subarray(0, length)

    // The symbols 0 and 1 are the digits of the length of a run.
    const isRun = symbol < 2
    const repeats = isRun ? (symbol + 1) * runUnit : 1
    runUnit = isRun ? runUnit * 2 : 1
    check(length + repeats <= BLOCK_BYTES_MAX)
    block.fill(moveToFront(recent, isRun ? 0 : symbol - 1), length, length + repeats)
    length += repeats
  }
}

function moveToFront(list: Uint8Array, index: number): number {
  const value = list[index]
  list.copyWithin(1, 0, index)
  list[0] = value
  return value
}

function readUsedBytes(bits: Bits): Uint8Array {
  const readSet = (): number[] => Array.from({ length: 16 }, (_, at) => at).filter(() => bits.bit() === 1)
  return Uint8Array.from(readSet().flatMap((high) => readSet().map((low) => high * 16 + low)))
}

/** The code of each group of symbols. */
function readSelectors(bits: Bits, codeCount: number): number[] {
  const recent = Uint8Array.from({ length: codeCount }, (_, at) => at)
  return Array.from({ length: bits.number(15) }, () => {
    let index = 0
    while (bits.bit() === 1) index++
    check(index < codeCount)
    return moveToFront(recent, index)
  })
}

function readCode(bits: Bits, symbolCount: number): Code {
  const counts = Array<number>(CODE_BITS_MAX + 1).fill(0)
  let length = bits.number(5)
  const lengths = Array.from({ length: symbolCount }, () => {
    while (bits.bit() === 1) length += bits.bit() === 0 ? 1 : -1
    check(length >= 1 && length <= CODE_BITS_MAX)
    counts[length]++
    return length
  })
  return { counts, symbols: [...lengths.keys()].sort((a, b) => lengths[a] - lengths[b]) }
}

function readSymbol(bits: Bits, { counts, symbols }: Code): number {
  // `rank` counts from the first code of the present length.
  for (let length = 1, rank = 0, shorter = 0; ; length++) {
    check(length <= CODE_BITS_MAX)
    rank = rank * 2 + bits.bit()
    if (rank < counts[length]) return symbols[shorter + rank]
    rank -= counts[length]
    shorter += counts[length]
  }
}

/** `start` is the place of the text among its sorted rotations, of which `block` has the last bytes. */
function undoTransform(block: Uint8Array, start: number): Uint8Array {
  check(start < block.length)
  const firstPlaces = new Uint32Array(257)
  for (const byte of block) firstPlaces[byte + 1]++
  for (let byte = 1; byte < 256; byte++) firstPlaces[byte] += firstPlaces[byte - 1]

  const next = new Uint32Array(block.length)
  for (let at = 0; at < block.length; at++) next[firstPlaces[block[at]]++] = at

  const text = new Uint8Array(block.length)
  for (let at = 0, place = next[start]; at < text.length; at++, place = next[place]) text[at] = block[place]
  return text
}

/** After four equal bytes comes the number of further ones. */
function* expandRuns(text: Uint8Array): Generator<Buffer> {
  for (let at = 0, equal = 0, last = -1; at < text.length; ) {
    const output = Buffer.allocUnsafe(OUTPUT_BYTES + 255)
    let length = 0
    for (; at < text.length && length < OUTPUT_BYTES; at++) {
      if (equal === 4) {
        output.fill(last, length, length + text[at])
        length += text[at]
        equal = 0
      } else {
        equal = text[at] === last ? equal + 1 : 1
        last = text[at]
        output[length++] = last
      }
    }
    yield output.subarray(0, length)
  }
}

function checksum(parts: Iterable<Buffer>): number {
  let crc = -1
  for (const part of parts) {
    for (let at = 0; at < part.length; at++) crc = (crc << 8) ^ CRC_TABLE[(crc >>> 24) ^ part[at]]
  }
  return ~crc
}
