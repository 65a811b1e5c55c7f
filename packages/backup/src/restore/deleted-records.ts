// The records that were deleted between the two backups around a wanted time. Kafka does not record when it deletes, so
// they may have been erased by then, or be the very ones that the restore is for. Its user has to choose.
import { OdradekError } from '@odradek/base'
import type { SavedLog } from '../archive/manifest.ts'
import { TOPIC_DEFAULTS } from '../inheritance.ts'
import { listLines } from './gaps.ts'
import { hasDeletedSince, type LogAtTime } from './log-at-time.ts'
import type { Planning } from './options.ts'
import { readPieces, unlessDamaged } from './pieces.ts'
import { earlierTopic, type Source } from './sources.ts'

/** Applies the user's choice to a log. Without a choice, it sets `undecidedBelow`. */
export async function decideDeleted(planning: Planning, source: Source, log: LogAtTime): Promise<LogAtTime> {
  const { deletedRecords } = planning.options
  const { later } = log
  if (later === undefined || !hasDeletedSince(log.startOffset, later) || deletedRecords === 'restore') return log

  const { startOffset } = later
  if (deletedRecords === 'skip') {
    const trim = (piece: SavedLog) => ({ ...piece, startOffset: Math.max(piece.startOffset, startOffset) })
    const pieces = log.pieces.filter(({ endOffset }) => endOffset > startOffset).map(trim)
    return { ...log, startOffset, pieces }
  }

  const hasExpired = await unlessDamaged(hasExpiredBelow(planning, source, { log, offset: startOffset }))
  return hasExpired ? log : { ...log, undecidedBelow: startOffset }
}

/** Whether retention was free to delete the log's records below an offset. The restored topic then deletes them again. */
async function hasExpiredBelow(
  planning: Planning,
  source: Source,
  { log, offset }: { log: LogAtTime; offset: number }
): Promise<boolean> {
  const expiredByMs = source.manifest.timeMs - findRetentionMs(planning, source)

  for await (const batches of readPieces(planning, log.pieces)) {
    for (const { baseOffset, maxTimestamp } of batches) {
      if (baseOffset >= offset) return true
      if (maxTimestamp > expiredByMs) return false
    }
  }
  return true
}

/** That of the restored topic, or Infinity. The later backup may have a short one, by which somebody emptied the topic. */
function findRetentionMs({ options }: Planning, source: Source): number {
  const { inherited, configs } = earlierTopic(source)!
  // Version 1 of the format does not show what a topic inherits.
  const settings = { ...(inherited && TOPIC_DEFAULTS), ...inherited, ...configs, ...options.configs }

  const retentionMs = Number(settings['retention.ms'])
  const deletes = settings['cleanup.policy']?.includes('delete') ?? true
  return deletes && retentionMs >= 0 ? retentionMs : Infinity
}

export function checkDeletedAreDecided(logs: readonly LogAtTime[]): void {
  const ranges = logs.flatMap(({ topic, partition, startOffset, undecidedBelow }) =>
    undecidedBelow === undefined ? [] : `${topic}-${partition}: offsets ${startOffset} to ${undecidedBelow - 1}`
  )
  if (ranges.length === 0) return

  const message = [
    'These records were deleted between two backups, and nothing shows whether before that time, so nothing was written:',
    ...listLines(ranges),
    'Add --deleted-records restore to get them back, or --deleted-records skip if they must stay erased.'
  ]
  throw new OdradekError('BACKUP_REFUSED', message.join('\n'))
}
