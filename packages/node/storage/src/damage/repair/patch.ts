// Overwrites damaged bytes of a segment in place with batches from other copies, if the sizes match exactly.

import { assert } from '@odradek/base'
import type { RecordBatch } from '@odradek/protocol'
import type { PartitionLog } from '../../log/partition-log.ts'
import type { DamagedRange, Segment } from '../../segment/segment.ts'
import { inspect, watchSegment } from '../detect/inspection.ts'
import { copiedBatches, type ReadCopy, tryCopy } from './copies.ts'

/** The replacement is held in memory until it is known to fit. */
const PATCH_BYTES_MAX = 16 * 1024 * 1024

export type PatchResult = 'patched' | 'noFittingCopy' | 'logChanged'

/** Patches the damaged ranges that can be patched, and records what is left. */
export async function patchSegment(log: PartitionLog, segment: Segment, copies: readonly ReadCopy[]): Promise<void> {
  let isPatched = false
  for (const range of segment.damage) {
    // A truncation during an earlier patch may have removed the range, and new records may lie in its place.
    if (!segment.damage.includes(range)) continue

    const result = await patchRange(log, segment, range, copies)
    if (result === 'patched') isPatched = true
  }
  if (isPatched) await inspect(log, segment)
}

/** `range` is damaged, or a batch whose leader epoch differs from that of the log. */
export async function patchRange(
  log: PartitionLog,
  segment: Segment,
  range: DamagedRange,
  copies: readonly ReadCopy[]
): Promise<PatchResult> {
  const isUnchanged = watchSegment(log, segment)
  const batches = await fetchFittingBatches(log, range, copies)
  if (batches === undefined) return 'noFittingCopy'

  await log.runTask(async () => {
    if (!isUnchanged()) return

    assertPatchable(segment, range, batches)
    await segment.file.write(
      range.position,
      batches.map((batch) => batch.bytes())
    )
    await segment.file.sync()

    log.damage.onRepaired()
    log.state.filesMoved()
  })
  return isUnchanged() ? 'patched' : 'logChanged'
}

/** Undefined unless the copies have batches that fill the bytes of the range exactly. */
async function fetchFittingBatches(
  log: PartitionLog,
  range: DamagedRange,
  copies: readonly ReadCopy[]
): Promise<RecordBatch[] | undefined> {
  let missingBytes = range.endPosition - range.position
  if (missingBytes === 0 || missingBytes > PATCH_BYTES_MAX) return undefined

  const batches: RecordBatch[] = []
  const result = await tryCopy(async () => {
    for await (const batch of copiedBatches(log, range, { copies, acceptsGaps: true })) {
      batches.push(batch)
      missingBytes -= batch.sizeInBytes
      if (missingBytes < 0) return
    }
  })
  return result === 'copied' && missingBytes === 0 ? batches : undefined
}

/** Called immediately before the irreversible write. */
function assertPatchable(segment: Segment, range: DamagedRange, batches: readonly RecordBatch[]): void {
  const sizeInBytes = batches.reduce((sum, batch) => sum + batch.sizeInBytes, 0)
  assert(sizeInBytes === range.endPosition - range.position, 'a patch overwrites no byte of the batches around it')
  assert(range.endPosition <= segment.writtenSize, 'a patch overwrites written bytes only')

  let offset = range.startOffset
  for (const { baseOffset, nextOffset } of batches) {
    assert(offset <= baseOffset && nextOffset <= range.endOffset, 'a patch has ascending offsets of its range')
    offset = nextOffset
  }
}
