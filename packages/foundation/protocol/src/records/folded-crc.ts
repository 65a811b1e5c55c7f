// CRC-32C of large batches. Its polynomial divides y^5275 + y^4508 + y^2751 + 1 with y = x^8, so a byte may be dropped
// from the front of a message when it is added (XOR) to the bytes 767, 2524 and 5275 positions later: the CRC stays the
// same. WebAssembly does that for 16 bytes at a time, and the ordinary CRC gets only the last few KB.
import { crc32c } from '@odradek/base'
import { moduleText } from '../generated/quick-fold.ts'
import { openModule } from '../wasm-module.ts'

const DEGREE = 5275
const STEP_BYTES = 64
/** The degree, rounded up to steps. */
const HISTORY_BYTES = 5312
/** Stays in the caches of the processor. */
const BLOCK_BYTES = 32 * 1024
/** The bytes that are not dropped: at least HISTORY_BYTES, and less than a step more. */
const REST_BYTES_MAX = HISTORY_BYTES + STEP_BYTES
const REST = HISTORY_BYTES + BLOCK_BYTES + REST_BYTES_MAX
const FOLDED_BYTES_MIN = 20 * 1024
/** A process that checks only a few batches, such as one that starts, does without the module. */
const BYTES_BEFORE_FOLDING = 1024 * 1024
/** The seed that begins a CRC with zeros. */
const ZERO_STATE = 0xffffffff

interface Folder {
  readonly memory: Buffer
  fold(data: number, history: number, length: number): void
}

let folder: Folder | null | undefined
let largeBytes = 0

/** The same as `crc32c(buffer, start, end)`. */
export function foldedCrc32c(buffer: Buffer, start: number, end: number): number {
  if (end - start < FOLDED_BYTES_MIN || end > buffer.length) return crc32c(buffer, start, end)
  if (folder === undefined) {
    largeBytes += end - start
    if (largeBytes > BYTES_BEFORE_FOLDING) folder = openModule<Folder>(moduleText, REST + REST_BYTES_MAX)
  }
  if (folder === undefined || folder === null) return crc32c(buffer, start, end)
  const { memory, fold } = folder
  const restStart = end - HISTORY_BYTES - ((end - start - HISTORY_BYTES) % STEP_BYTES)
  memory.fill(0, 0, HISTORY_BYTES)
  let length = 0
  for (let position = start; position < restStart; position += length) {
    if (length > 0) memory.copyWithin(0, length, length + HISTORY_BYTES)
    length = Math.min(restStart - position, BLOCK_BYTES)
    buffer.copy(memory, HISTORY_BYTES, position, position + length)
    // A CRC-32C begins with ones, which is the same as inverting the first four bytes.
    if (position === start) memory.writeInt32LE(~memory.readInt32LE(HISTORY_BYTES), HISTORY_BYTES)
    fold(HISTORY_BYTES, HISTORY_BYTES - DEGREE, length)
  }
  // The rest receives from dropped bytes only, so zeros take its place in the history.
  const historyEnd = HISTORY_BYTES + length
  memory.fill(0, historyEnd, historyEnd + REST_BYTES_MAX)
  buffer.copy(memory, REST, restStart, end)
  fold(REST, historyEnd - DEGREE, HISTORY_BYTES)
  return crc32c(memory, REST, REST + end - restStart, ZERO_STATE)
}
