// Reports queues that have failed jobs.
import { queueLayout } from '@odradek/queue/internal'
import { BRIEFLY } from '../briefly.ts'
import type { Clients } from '../cluster/clients.ts'
import { identifyQueues } from '../queues/queue-names.ts'
import { isUnsupported } from '../queues/share-progress.ts'
import { counted, EXAMPLES_MAX, type Notice } from './finding.ts'

const COUNTED_AT_ONCE = 8

/**
 * `topics` must have reachable leaders. Queues that this user cannot read are skipped, because a monitoring account
 * usually has no Read permission. `isQuick` also skips queues that the brokers cannot count, as on Apache Kafka,
 * and passes those whose count was denied or failed to `onUnchecked`.
 */
export async function queueNotices(
  clients: Pick<Clients, 'admin' | 'openQueue'>,
  topics: readonly string[],
  { isQuick = false, onUnchecked }: { isQuick?: boolean; onUnchecked?: (queue: string) => void } = {}
): Promise<Notice[]> {
  const available = new Set(topics)
  const names = (await identifyQueues(clients.admin, available)).filter((name) => available.has(`${name}.jobs.failed`))

  const count = async (name: string): Promise<number> => {
    const describing = clients.admin.describeBacklog(queueLayout(name).failedTopic, { isQueue: true, ...BRIEFLY })
    const backlog = await describing.catch((error) => {
      if (isQuick && !isUnsupported(error)) onUnchecked?.(name)
    })
    const partitions = backlog?.partitions
    const reported = partitions?.length === 1 ? partitions[0].failedJobs : undefined
    if (reported !== undefined || isQuick) return reported ?? 0

    await using queue = clients.openQueue(name)
    return await queue.counts().then(({ failed }) => failed, ignoreDenial)
  }

  const counts: number[] = []
  for (let at = 0; at < names.length; at += COUNTED_AT_ONCE) {
    counts.push(...(await Promise.all(names.slice(at, at + COUNTED_AT_ONCE).map(count))))
  }

  const failing = names.filter((_, at) => counts[at] > 0)
  const total = counts.reduce((sum, each) => sum + each, 0)
  if (total === 0) return []

  return [
    {
      check: 'jobs-failed',
      what: `${counted(failing.length, 'queue has', 'queues have')} ${counted(total, 'failed job', 'failed jobs')}`,
      advice: `See the errors with odradek queue jobs ${failing[0]} --state failed. Then use odradek queue retry or odradek queue discard.`,
      examples: failing.slice(0, EXAMPLES_MAX)
    }
  ]
}

function ignoreDenial(error: { readonly code?: string }): number {
  if (error.code === 'TOPIC_AUTHORIZATION_FAILED' || error.code === 'GROUP_AUTHORIZATION_FAILED') return 0
  throw error
}
