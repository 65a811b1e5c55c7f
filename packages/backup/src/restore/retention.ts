// Finds the restored records that the brokers would delete minutes after their restore.
import { hasCompaction } from './log-at-time.ts'
import type { Planning } from './options.ts'
import type { Contents } from './scan-backup.ts'
import { earlierTopic } from './sources.ts'
import type { Target } from './targets.ts'

export function checkRetention(planning: Planning, topic: Target & Contents): void {
  if (!topic.effective['cleanup.policy'].includes('delete')) return

  warnOfAge(planning, topic)
  checkSize(planning, topic)
}

/** Records keep their timestamps. */
function warnOfAge({ cluster, reporter }: Planning, { name, effective, selections }: Target & Contents): void {
  const retentionMs = Number(effective['retention.ms'])
  const hasExpired = selections.some(({ oldestMs }) => oldestMs < cluster.world.clock.now() - retentionMs)
  if (retentionMs < 0 || !hasExpired) return

  const advice = 'Restore with --config retention.ms=-1 to keep them'
  reporter.warn(`${name} has records older than its retention.ms, which the brokers will soon delete. ${advice}.`)
}

/** A backup has values that compaction has removed since. They count against the limit, and push live keys out. */
function checkSize({ gaps, options, reporter }: Planning, { name, source, effective, selections }: Target & Contents) {
  const limit = Number(effective['retention.bytes'])
  if (limit < 0 || selections.every(({ bytes }) => bytes <= limit)) return

  const problem = `${name} has more than its retention.bytes, so the brokers would delete its oldest records`
  const remedy = 'Restore it with --config retention.bytes=-1'
  const hasReplacedValues = hasCompaction(source.topic) || hasCompaction(earlierTopic(source))
  const isGiven = options.configs?.['retention.bytes'] !== undefined

  if (hasReplacedValues && !isGiven) {
    gaps.addWithRemedy(`${problem}, also live keys. ${remedy}, and set the limit again when compaction has shrunk it.`)
  } else {
    reporter.warn(`${problem}. ${remedy} to keep them.`)
  }
}
