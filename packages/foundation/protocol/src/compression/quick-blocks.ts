// Quick decoders of whole LZ4 and Snappy blocks, in WebAssembly. They handle usual blocks; the decoders in TypeScript
// handle the others, and report the error in damaged ones. All blocks are decoded into the same memory, so that a block
// has to be read before the next one of any source is decoded.
import { moduleText } from '../generated/quick-blocks.ts'
import { openModule } from '../wasm-module.ts'

type Decode = (start: number, end: number, out: number, outEnd: number) => number

/** Kafka's own clients write blocks of up to 64 KiB; larger ones (up to 4 MiB) are decoded in TypeScript. */
const INPUT_BYTES_MAX = 1024 * 1024
const OUTPUT_BYTES_MAX = 1024 * 1024
/** Copies may read and write beyond the end of a block. */
const SLACK_BYTES = 64
/** The position of decoded blocks in the memory. */
const OUT = INPUT_BYTES_MAX + SLACK_BYTES

interface Decoders {
  readonly memory: Buffer
  readonly decodeLz4: Decode
  readonly decodeSnappy: Decode
}

/** Null when the runtime has no WebAssembly, or no SIMD. */
let decoders: Decoders | null | undefined

/** A decoded block: [start, end) of `bytes`, until the next one is decoded. */
export interface QuickBlock {
  readonly bytes: Buffer
  readonly start: number
  readonly end: number
}

/** Undefined for blocks that are large, unusual or damaged. */
export function quickLz4Block(
  input: Buffer,
  start: number,
  end: number,
  outputBytesMax: number
): QuickBlock | undefined {
  return decode('decodeLz4', input, start, end, Math.min(outputBytesMax, OUTPUT_BYTES_MAX))
}

/** `outputBytes` is the size in the header of the block. */
export function quickSnappyBlock(
  input: Buffer,
  start: number,
  end: number,
  outputBytes: number
): QuickBlock | undefined {
  return outputBytes > OUTPUT_BYTES_MAX ? undefined : decode('decodeSnappy', input, start, end, outputBytes)
}

function decode(
  codec: 'decodeLz4' | 'decodeSnappy',
  input: Buffer,
  start: number,
  end: number,
  room: number
): QuickBlock | undefined {
  if (decoders === undefined) decoders = openModule<Decoders>(moduleText, OUT + OUTPUT_BYTES_MAX + SLACK_BYTES)
  if (decoders === null || end - start > INPUT_BYTES_MAX) return undefined
  const { memory } = decoders
  input.copy(memory, 0, start, end)
  const length = decoders[codec](0, end - start, OUT, OUT + room)
  return length < 0 ? undefined : { bytes: memory, start: OUT, end: OUT + length }
}
