// One attempt to repair a log from other copies, the cheapest way first:
//
//   1. torn-tail.ts  fills the ranges that a crash may have torn. Nothing else happens before they are decided.
//   2. patch.ts      writes batches of exactly the damaged size over the damage, which needs no free space.
//   3. compacted.ts  takes all sealed segments of a compacted log from another replica.
//   4. splice.ts     writes a segment again, from its own intact batches and copies of the others.
//   5. replay.ts     builds the producers and the indexes again that lack skipped batches.

import type { PartitionLog } from '../../log/partition-log.ts'
import { copyCompactedLog } from './compacted.ts'
import type { RepairSources } from './copies.ts'
import { patchSegment } from './patch.ts'
import { replaySkipped } from './replay.ts'
import { sealActiveSegment } from './rewrite.ts'
import { spliceSegment } from './splice.ts'
import { fillTornRanges, truncateTornTail } from './torn-tail.ts'

export interface RepairOptions extends RepairSources {
  /** Called when a copy is rejected because it is missing live keys of this log. */
  onHoleInCopy?(): void
}

/** Repairs what it can; remaining damage stays in `log.damage`. Rejects if the disk fails or is full. */
export function repairLog(log: PartitionLog, options: RepairOptions): Promise<void> {
  const { damage, state } = log
  return damage.rewrites.run(async () => {
    if (damage.health === 'torn') await fillTornRanges(log, options.copies)
    if (damage.health === 'torn') return
    damage.settleTail()

    // Only a segment that is sealed and synced can be written again.
    if (state.activeSegment.damage.length > 0) await sealActiveSegment(log)
    if (state.recoveryPoint < state.activeSegment.baseOffset) await log.flush()

    for (const segment of damage.segments) await patchSegment(log, segment, options.copies)

    if (damage.isCompacted && damage.ranges.length > 0) await copyCompactedLog(log, options, options.onHoleInCopy)

    for (const segment of damage.segments) {
      const hasKnownDamage = !segment.isSuspect && segment.damage.length > 0
      if (segment.isSealed && hasKnownDamage) await spliceSegment(log, segment, options)
    }

    if (damage.canReplay) await replaySkipped(log)
  })
}

/** Truncates a torn log whose next batches no replica has, and repairs what is left as far as that needs no copy. */
export async function repairWithoutTornTail(log: PartitionLog): Promise<void> {
  await truncateTornTail(log)
  await repairLog(log, { copies: [], givenUp: [] })
}
