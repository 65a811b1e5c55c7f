// Recovery skips damaged batches, so they are missing from the producer state and indexes that it builds. A `.skipped`
// file records this across restarts. Once the batches are restored, the segments from that point on are rewritten with
// their indexes.

import { offsetName } from '../../directory/layout.ts'
import { SKIPPED_SUFFIX } from '../../directory/own-files.ts'
import { saveProducerSnapshot } from '../../log/log-flush.ts'
import { dropSnapshots } from '../../log/log-truncate.ts'
import type { PartitionLog } from '../../log/partition-log.ts'
import { loadProducers } from '../../producers/producer-rebuild.ts'
import { unlinkIfThere } from '../../segment/segment-files.ts'
import { scanBatches } from '../../segment/segment-scan.ts'
import { watchSegment } from '../detect/inspection.ts'
import { rewriteSegments, sealActiveSegment } from './rewrite.ts'

/** The skips stay when the log changes meanwhile, and the next repair begins again. */
export async function replaySkipped(log: PartitionLog): Promise<void> {
  const { damage, state, node } = log
  const { firstOffset } = damage.beginReplay()

  const areSkipsTruncated = state.logEndOffset <= firstOffset
  if (areSkipsTruncated) return log.runTask(() => forgetSkips(log))

  await sealActiveSegment(log)
  const isUnchanged = watchSegment(log, state.activeSegment)
  await log.flush()

  // The new files of the segments have complete indexes.
  const segments = damage.unreplayed
  if (segments.length > 1) {
    await rewriteSegments(log, segments.slice(0, -1), {
      replaces: [],
      batchesOf: ({ file, size }) => scanBatches(file, node.buffers, { from: 0, to: size })
    })
  }

  await log.runTask(async () => {
    if (!isUnchanged() || state.activeSegment.size > 0) return

    await dropSnapshots(log, (offset) => offset > segments[0].baseOffset)
    await loadProducers(log, state, state.logEndOffset)
    state.producers.onHighWatermark(state.highWatermark)
    await saveProducerSnapshot(log, state.logEndOffset, state.producers.snapshot(), { sync: true })

    await forgetSkips(log)
  })
}

async function forgetSkips({ damage, node, path }: PartitionLog): Promise<void> {
  for (const offset of damage.skips?.baseOffsets ?? []) {
    await unlinkIfThere(node, `${path}/${offsetName(offset)}${SKIPPED_SUFFIX}`)
  }
  damage.finishReplay()
}
