// Reads every chunk that a backup refers to, and flags the damaged ones, so that the next backup copies them again.
import { errorText } from '@odradek/base'
import type { Job } from '../job.ts'
import { hasCode, report, runStep } from '../steps.ts'
import { offsetCount, type SavedLog } from './manifest.ts'
import { NeededRanges, overlaps } from './ranges.ts'

type Stored = Pick<Job, 'archive' | 'reporter'>

/** Reports only the first damaged chunk of each offset range. */
export async function verify(stored: Stored): Promise<{ backups: number; bytes: number; problems: string[] }> {
  const { archive, reporter } = stored
  await using _lease = await archive.protect(reporter.warn)
  const backups = await archive.requireBackups(reporter.warn)
  const problems: string[] = []
  const noteDamage = (error: unknown): void => {
    if (!hasCode(error, 'BACKUP_DAMAGED')) throw error
    problems.push(errorText(error))
  }

  const needed = new NeededRanges()
  for (const listed of backups) await archive.readManifest(listed).then((manifest) => needed.add(manifest), noteDamage)

  let bytes = 0
  await runStep(reporter, { step: 'Verifying', items: needed.all, size: offsetCount }, async (log, advance) => {
    try {
      await archive.scan(log, advance, ({ sizeInBytes }) => {
        bytes += sizeInBytes
      })
    } catch (error) {
      noteDamage(error)
      await markDamagedChunks(stored, log)
    }
  })
  return { backups: backups.length, bytes, problems }
}

async function markDamagedChunks({ archive, reporter }: Stored, log: SavedLog): Promise<void> {
  try {
    for (const chunk of await archive.listChunks(log)) {
      if (!chunk.isDamaged && overlaps(chunk, log)) await archive.checkChunk(chunk)
    }
  } catch (error) {
    archive.objects.signal.throwIfAborted()
    const { topic, partition } = log
    report(reporter, [{ code: 'DAMAGE_NOT_RECORDED', topic, partition, problem: errorText(error) }])
  }
}
