// Assembles the batches of an offset range from other copies of the log. The copies have different segments and may
// also be damaged, so each batch's CRC, offsets and leader epoch are checked.

import type { OffsetSpan } from '@odradek/base'
import { nextBatch, type RecordBatch, RecordDecodeError } from '@odradek/protocol'
import type { PartitionLog } from '../../log/partition-log.ts'
import { hasEpochOf } from '../detect/batch-epochs.ts'

/** Reads committed batches from `offset` on; undefined when this copy cannot. */
export type ReadCopy = (offset: number) => Promise<Buffer | undefined>

/** No copy has the next offset of a range. */
export class NoCopy extends Error {}

export type CopyResult = 'copied' | 'noCopy'

export interface RepairSources {
  /** In the order of preference. */
  readonly copies: readonly ReadCopy[]
  /** Offsets that the operator has declared lost. They are still repaired if a copy has them. */
  readonly givenUp: readonly OffsetSpan[]
}

export interface CopyOptions {
  /** In the order of preference. */
  readonly copies: readonly ReadCopy[]
  /** If false, a gap counts as a hole in that copy. An Apache Kafka broker skips holes without an error. */
  readonly acceptsGaps: boolean
}

/** Omits batches below the log start offset. Throws {@link NoCopy}. */
export async function* copiedBatches(
  log: PartitionLog,
  span: OffsetSpan,
  options: CopyOptions
): AsyncGenerator<RecordBatch> {
  for (let { startOffset } = span; Math.max(startOffset, log.logStartOffset) < span.endOffset;) {
    const rest = { startOffset, endOffset: span.endOffset }
    let batches: RecordBatch[] = []
    for (const read of options.copies) {
      const bytes = await read(Math.max(startOffset, log.logStartOffset))
      batches = bytes === undefined ? [] : usableBatches(log, bytes, rest, options)
      if (batches.length > 0) break
    }
    if (batches.length === 0) throw new NoCopy()

    yield* batches.filter(({ baseOffset }) => baseOffset < span.endOffset)
    startOffset = batches[batches.length - 1].nextOffset
  }
}

/** The leading batches of `bytes` that continue `span`. A batch beyond `span` shows that the rest was compacted. */
function usableBatches(
  log: PartitionLog,
  bytes: Buffer,
  span: OffsetSpan,
  { acceptsGaps }: CopyOptions
): RecordBatch[] {
  const batches: RecordBatch[] = []
  let offset = span.startOffset
  try {
    for (
      let batch = nextBatch(bytes, 0);
      batch !== undefined && offset < span.endOffset;
      batch = nextBatch(bytes, batch.end)
    ) {
      // One of two batches that overlap has a wrong offset.
      if (batch.baseOffset < offset) return batches.slice(0, -1)

      const follows = acceptsGaps || batch.magic < 2 || batch.baseOffset <= Math.max(offset, log.logStartOffset)
      const fits = batch.baseOffset >= span.endOffset || (batch.nextOffset <= span.endOffset && hasEpochOf(log, batch))
      if (!follows || !fits || !batch.isValid()) break

      batches.push(batch)
      offset = batch.nextOffset
    }
  } catch (error) {
    if (!(error instanceof RecordDecodeError)) throw error
  }
  return batches
}

/** Runs work that reads copies, and turns its {@link NoCopy} into a result. */
export async function tryCopy(work: () => Promise<unknown>): Promise<CopyResult> {
  try {
    await work()
    return 'copied'
  } catch (error) {
    if (error instanceof NoCopy) return 'noCopy'
    throw error
  }
}
