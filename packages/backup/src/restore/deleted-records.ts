// The records that were deleted between the two backups around a wanted time. Kafka does not record when it deletes, so
// they may have been erased by then, or be the very ones that the restore is for. Only its user can tell.
import { OdradekError } from '@odradek/base'
import { listLines } from './gaps.ts'
import type { LogAtTime } from './log-at-time.ts'
import type { Planning } from './options.ts'

/** Refuses a restore that would bring back such records, unless its user has asked for them. Names them either way. */
export function checkDeletedRecords({ options, reporter }: Planning, logs: readonly LogAtTime[]): void {
  const ranges = logs.flatMap(({ topic, partition, startOffset, deletedBelow = 0 }) =>
    startOffset < deletedBelow ? `${topic}-${partition}: offsets ${startOffset} to ${deletedBelow - 1}` : []
  )

  if (options.includesDeleted) {
    for (const range of ranges) reporter.warn(`${range} were deleted, perhaps before that time, and come back.`)
  } else if (ranges.length > 0) {
    const message = [
      'These records were deleted between two backups, perhaps before that time, so nothing was written:',
      ...listLines(ranges, ', which --with-deleted --dry-run lists'),
      '--with-deleted brings them back. Delete again those that must stay erased, with kafka-delete-records, and move the groups that stand below the new start to it.'
    ]
    throw new OdradekError('BACKUP_REFUSED', message.join('\n'))
  }
}
