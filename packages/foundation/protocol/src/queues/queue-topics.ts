// Decides what a queue is. Topic names only select candidates, because any application may use `X.jobs` and
// `X.jobs.failed`. The settings that a queue's setup writes identify it, and each caller supplies those that it knows.
import { isRestoreMark } from '../restore.ts'

const JOBS_SUFFIX = '.jobs'
export const FAILED_JOBS_SUFFIX = '.jobs.failed'

type Settings = Readonly<Record<string, string | null | undefined>>

/** Unknown settings are undefined. */
interface Candidate {
  /** Whether `share.isolation.level` is set for the queue's group. */
  readonly hasGroupIsolation: boolean | undefined
  /** The jobs topic, and the failed-jobs topic unless it is deleted or hidden. */
  readonly topics: readonly ({ readonly effective: Settings; readonly overrides: Settings } | undefined)[]
}

export function queueNames(name: string) {
  const topic = name + JOBS_SUFFIX
  return { name, topic, failedTopic: name + FAILED_JOBS_SUFFIX, groupId: topic, transactionalId: topic }
}

/** Only a queue with the option `results` has this topic. */
export function resultsTopic(queue: string): string {
  return `${queue}${JOBS_SUFFIX}.results`
}

/** The names of the queue that would own this jobs topic or failed-jobs topic. */
export function findQueueCandidate(topic: string): ReturnType<typeof queueNames> | undefined {
  const suffix = [JOBS_SUFFIX, FAILED_JOBS_SUFFIX].find((each) => topic.endsWith(each) && topic !== each)
  return suffix === undefined ? undefined : queueNames(topic.slice(0, -suffix.length))
}

export function classifyCandidate({ hasGroupIsolation, topics }: Candidate): 'queue' | 'ordinary' | 'unknown' {
  // One topic suffices, because an operator may have changed the retention of the other.
  const isUnlimited = (limit: number) => limit === -1
  if (!topics.some((topic) => topic === undefined || hasRetention(topic.effective, isUnlimited))) return 'ordinary'
  if (hasGroupIsolation) return 'queue'
  if (topics.length < 2) return 'ordinary'

  // A queue that was declared or restored as two topics has no group settings until its first use.
  const [jobs, failed] = topics.map((topic) => topic?.overrides ?? {})
  if (hasRetention(jobs, isUnlimited) && hasRetention(failed, (limit) => !isRestoreMark(limit))) return 'queue'
  return hasGroupIsolation === undefined || topics.includes(undefined) ? 'unknown' : 'ordinary'
}

function hasRetention(settings: Settings, isAccepted: (limit: number) => boolean): boolean {
  const limits = [settings['retention.ms'], settings['retention.bytes']]
  return (
    settings['cleanup.policy']?.trim() === 'delete' && limits.every((each) => each != null && isAccepted(Number(each)))
  )
}
