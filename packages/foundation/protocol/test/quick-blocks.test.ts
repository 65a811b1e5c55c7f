import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { createPrng, type Prng } from '@odradek/base'
import { decompress } from '../src/compression/index.ts'
import { quickLz4Block, quickSnappyBlock } from '../src/compression/quick-blocks.ts'
import { sourceHash } from '../src/generated/quick-blocks.ts'
import { RecordDecodeError } from '../src/records/types.ts'

const OUTPUT_BYTES_MAX = 5_000

/** Random elements: some blocks are valid, most are damaged somewhere. */
function randomBlock(random: Prng): Buffer {
  const block = Buffer.alloc(1 + random.below(60))
  for (let i = 0; i < block.length; i++) block[i] = random.below(3) === 0 ? random.below(256) : random.below(24)
  return block
}

/** Simple reference decoders, which return undefined for damaged blocks. */
function decodeLz4(block: Buffer): number[] | undefined {
  const out: number[] = []
  let p = 0
  const lengthFrom = (first: number): number => {
    let length = first
    if (first === 15) for (let byte = 255; byte === 255; length += byte) byte = block[p++] ?? Number.NaN
    return length
  }
  while (p < block.length) {
    const token = block[p++]
    const literals = lengthFrom(token >>> 4)
    if (!(p + literals <= block.length)) return undefined
    out.push(...block.subarray(p, p + literals))
    p += literals
    if (p === block.length) return out.length <= OUTPUT_BYTES_MAX ? out : undefined
    if (p + 2 > block.length) return undefined
    const offset = block.readUInt16LE(p)
    p += 2
    const match = lengthFrom(token & 15) + 4
    if (Number.isNaN(match) || offset === 0 || offset > out.length) return undefined
    for (let i = 0; i < match; i++) out.push(out[out.length - offset])
  }
  return undefined
}

function decodeSnappy(block: Buffer): number[] | undefined {
  const out: number[] = []
  for (let p = 0; p < block.length;) {
    const tag = block[p++]
    const kind = tag & 3
    const size = kind === 0 ? Math.max(0, (tag >>> 2) - 59) : kind === 3 ? 4 : kind
    if (p + size > block.length) return undefined
    const number = size === 0 ? 0 : block.readUIntLE(p, size)
    p += size
    if (kind === 0) {
      const length = size === 0 ? (tag >>> 2) + 1 : number + 1
      if (p + length > block.length) return undefined
      out.push(...block.subarray(p, p + length))
      p += length
      continue
    }
    const offset = kind === 1 ? ((tag & 0xe0) << 3) | number : number
    const length = kind === 1 ? ((tag >>> 2) & 7) + 4 : (tag >>> 2) + 1
    if (offset === 0 || offset > out.length) return undefined
    for (let i = 0; i < length; i++) out.push(out[out.length - offset])
  }
  return out
}

test('quick decoders give the bytes that the formats define, and nothing for damaged blocks', () => {
  const random = createPrng(7)
  const valid = { lz4: 0, snappy: 0 }
  for (let i = 0; i < 40_000; i++) {
    const block = randomBlock(random)
    const lz4 = decodeLz4(block)
    const quick = quickLz4Block(block, 0, block.length, OUTPUT_BYTES_MAX)
    assert.deepEqual(quick && [...quick.bytes.subarray(quick.start, quick.end)], lz4, `lz4 ${block.toString('hex')}`)
    if (lz4 !== undefined) valid.lz4++
    const snappy = decodeSnappy(block)
    const size = snappy?.length ?? random.below(500)
    const quickSnappy = quickSnappyBlock(block, 0, block.length, size)
    assert.deepEqual(
      quickSnappy && [...quickSnappy.bytes.subarray(quickSnappy.start, quickSnappy.end)],
      snappy,
      `snappy ${block.toString('hex')}`
    )
    if (snappy !== undefined) valid.snappy++
    if (size > 0) assert.equal(quickSnappyBlock(block, 0, block.length, size - 1), undefined)
  }
  assert.ok(valid.lz4 > 500 && valid.snappy > 150, JSON.stringify(valid))
})

const LARGE_BYTES = 2 ** 20 + 1
const little = (value: number, bytes: number) => Array.from({ length: bytes }, (_, at) => (value >>> (8 * at)) & 255)
const lz4Length = (length: number): number[] =>
  length < 15 ? [] : [...Array(Math.floor((length - 15) / 255)).fill(255), (length - 15) % 255]

/**
 * The same literals and copies in both formats. `wrongOffset` gives the offset of one copy from the size of the output
 * before it.
 */
function randomElements(random: Prng, wrongOffset?: (size: number) => number) {
  const [lz4, snappy]: number[][] = [[], []]
  const wrongAt = random.below(20)
  let size = 0
  for (let index = 0; index < 20; index++) {
    const literals = [...random.bytes(1 + random.below(20))]
    const kind = 1 + random.below(3)
    const length = 4 + random.below(kind === 1 ? 8 : 20)
    size += literals.length
    const offset =
      (index === wrongAt ? wrongOffset?.(size) : undefined) ?? Math.min(size, random.pick([1, 2, 3, 4, 7, size]))
    size += length
    lz4.push(
      (Math.min(literals.length, 15) << 4) | Math.min(length - 4, 15),
      ...lz4Length(literals.length),
      ...literals
    )
    lz4.push(...little(offset, 2), ...lz4Length(length - 4))
    snappy.push((literals.length - 1) << 2, ...literals)
    snappy.push(
      kind === 1 ? ((offset >> 8) << 5) | ((length - 4) << 2) | 1 : ((length - 1) << 2) | kind,
      ...little(offset, kind === 3 ? 4 : kind)
    )
  }
  return { lz4, snappy, size }
}

/** A large block ends with zeros that make it too large for the quick decoders. */
function decodeBlocks(
  type: 'lz4' | 'snappy',
  elements: ReturnType<typeof randomElements>,
  areLarge: boolean[]
): Buffer {
  const blocks = areLarge.flatMap((isLarge) => {
    const zeros = Buffer.alloc(isLarge ? LARGE_BYTES : 15)
    const preamble = [0, 7, 14].map(
      (shift) => (((elements.size + zeros.length) >> shift) & 127) | (shift < 14 ? 128 : 0)
    )
    const start =
      type === 'lz4'
        ? [...elements.lz4, 0xf0, ...lz4Length(zeros.length)]
        : [...preamble, ...elements.snappy, 62 << 2, ...little(zeros.length - 1, 3)]
    const length = little(start.length + zeros.length, 4)
    return [Buffer.from(type === 'lz4' ? length : length.reverse()), Buffer.from(start), zeros]
  })
  const header = Buffer.from(type === 'lz4' ? '04224d18607073' : '82534e41505059000000000100000001', 'hex')
  return decompress(type, Buffer.concat([header, ...blocks, Buffer.alloc(type === 'lz4' ? 4 : 0)]), {
    outputBytesMax: 3 * LARGE_BYTES
  })
}

for (const type of ['lz4', 'snappy'] as const) {
  test(`${type}: blocks that are too large for the quick decoder give the same bytes, even alongside a small one`, () => {
    for (let seed = 0; seed < 5; seed++) {
      const elements = randomElements(createPrng(seed))
      const start = Buffer.from(decodeSnappy(Buffer.from(elements.snappy)) ?? assert.fail())
      const expected = Buffer.concat([LARGE_BYTES, 15, LARGE_BYTES].flatMap((bytes) => [start, Buffer.alloc(bytes)]))
      assert.ok(decodeBlocks(type, elements, [true, false, true]).equals(expected), `seed ${seed}`)
    }
  })

  test(`${type}: a copy from itself or from before its block is refused at any position`, () => {
    for (let seed = 0; seed < 40; seed++)
      for (const wrongOffset of [() => 0, (size: number) => size + 1])
        assert.throws(
          () => decodeBlocks(type, randomElements(createPrng(seed), wrongOffset), [false]),
          RecordDecodeError,
          `seed ${seed}`
        )
  })
}

test('the compiled decoders match their source', () => {
  const source = readFileSync(join(import.meta.dirname, '../wasm/blocks.ts'))
  assert.equal(sourceHash, createHash('sha256').update(source).digest('hex'), 'run node scripts/generate/wasm.ts')
})
