// The records of the performance tests. Values are random letters, lines of a file, or numbers that count up; keys are
// numbers.

import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { fileText } from '@odradek/base'
import { Pattern, type SplittableRandom } from '@odradek/java'
import { ToolError, type ToolIo } from '../tool/tool.ts'

/** Returns the value of the record with this index. */
export type Payloads = (index: number) => Uint8Array | string

export const monotonicPayloads: Payloads = String

const LETTERS = 26
const PAIRS = LETTERS ** 2
const CHUNK_BYTES = 1024 * 1024

/** Random capital letters, the same ones for the same seed. A returned buffer is never changed. */
export function randomPayloads(size: number, seed = 0n): Payloads {
  const pairs = Uint16Array.from(
    { length: PAIRS },
    (_, index) => 0x4141 + ((index / LETTERS) | 0) + ((index % LETTERS) << 8)
  )
  // Java's generator is too slow here for a number per letter. The state of this one is never 0.
  let state = Number(BigInt.asIntN(32, (seed * 0x9e3779b97f4a7c15n) >> 32n)) || 1
  let chunk = Buffer.alloc(0)
  let position = 0
  const nextChunk = (): void => {
    const letters = new Uint16Array(2 * Math.ceil(Math.max(CHUNK_BYTES, size) / 4))
    for (let index = 0; index < letters.length; index += 2) {
      // xorshift32
      state ^= state << 13
      state ^= state >>> 17
      state ^= state << 5
      letters[index] = pairs[((state & 0xffff) * PAIRS) >>> 16]
      letters[index + 1] = pairs[((state >>> 16) * PAIRS) >>> 16]
    }
    chunk = Buffer.from(letters.buffer)
    position = 0
  }
  return () => {
    if (position + size > chunk.length) nextChunk()
    position += size
    return chunk.subarray(position - size, position)
  }
}

/** Random parts of a file, separated by a regular expression. */
export function filePayloads(path: string, delimiter: string, random: SplittableRandom, io: ToolIo): Payloads {
  const full = resolve(io.cwd, path)
  io.out(`Reading payloads from: ${full}\n`)
  const parts = new Pattern(delimiter).split(readText(full))
  if (parts[0] === '') parts.shift()
  if (parts.at(-1) === '') parts.pop()
  const payloads = parts.map((part) => Buffer.from(part))
  io.out(`Number of records read: ${payloads.length}\n`)
  if (payloads.length === 0) throw new ToolError('No payload file, record size or payload-monotonic option provided.')
  return () => payloads[random.nextInt(payloads.length)]
}

/** Returns the key of the record with this index. */
export type Keys = (index: number) => string | undefined

/**
 * Java's tool draws each of the `letterCount` letters of a value before its key, so the same seed gives the same keys
 * when those are skipped.
 */
export function randomKeys(
  random: SplittableRandom,
  { range, letterCount }: { range: number; letterCount: number }
): Keys {
  return () => {
    random.skip(letterCount)
    return String(random.nextInt(range))
  }
}

function readText(path: string): string {
  let text = ''
  try {
    text = fileText(readFileSync(path), path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
  }
  if (text === '') throw new ToolError('File does not exist or empty file provided.')
  return text
}
