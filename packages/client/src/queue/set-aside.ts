// The unfinished jobs that workers have set aside. The broker counts their records as finished.
import type { UnfinishedRecord } from '../admin/backlog.ts'
import { AsideLog } from '../share/worker/aside-log.ts'
import { needing, type QueueContext } from './context.ts'

interface AsideJobs {
  readonly waiting: number
  readonly acquired: number
  /** Up to `limit` of them. */
  readonly records: readonly UnfinishedRecord[]
}

export async function readAsideJobs(context: QueueContext, limit: number, signal: AbortSignal): Promise<AsideJobs> {
  const { cluster, layout, clients } = context
  const { topic: jobsTopic, groupId } = layout
  const log = new AsideLog({ cluster, jobsTopic, groupId, createReader: (options) => clients.consumer(options) })

  try {
    await needing(context, `Read on the topic ${log.topic}`, log.catchUp(signal))
    const ids = [...log.entries.keys()]
    const orphans = await log.findOrphans(ids, signal)

    const jobs = await log.read(ids.slice(0, limit), signal)
    const records = jobs.map(({ id, state, ...content }) => ({ ...state, ...content, isAcquired: !orphans.has(id) }))
    return { waiting: orphans.size, acquired: ids.length - orphans.size, records }
  } finally {
    await log.close()
  }
}
