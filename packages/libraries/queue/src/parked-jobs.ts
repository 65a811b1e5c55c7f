// Reads the unfinished jobs that workers have parked. The broker counts their original records as finished.

import type { UnfinishedRecord } from '@odradek/client'
import { ParkingLog } from '@odradek/client/internal'
import { ErrorCode } from '@odradek/protocol'
import { explainDenial, permissionError, type QueueContext } from './context.ts'

interface ParkedJobs {
  readonly waiting: number
  readonly acquired: number
  /** The oldest `limit` of them. */
  readonly records: readonly UnfinishedRecord[]
}

export async function readParkedJobs(context: QueueContext, limit: number, signal: AbortSignal): Promise<ParkedJobs> {
  const { cluster, layout, clients } = context
  const { topic: jobsTopic, groupId } = layout
  const log = new ParkingLog({ cluster, jobsTopic, groupId, createReader: (options) => clients.consumer(options) })

  try {
    const permission = `Read on the topic ${log.topic}`
    await explainDenial(context, permission, log.catchUp(signal))
    if (log.isHidden) throw permissionError(context, ErrorCode.TOPIC_AUTHORIZATION_FAILED, permission)

    const byAge = [...log.entries].sort(([, a], [, b]) => a.timestamp - b.timestamp)
    const ids = byAge.map(([id]) => id).filter((id) => !log.isObsolete(id))
    const orphans = await log.findOrphans(ids, signal)

    const jobs = await log.read(ids.slice(0, limit), signal)
    const records = jobs.map(({ id, state, ...content }) => ({ ...state, ...content, isAcquired: !orphans.has(id) }))
    return { waiting: orphans.size, acquired: ids.length - orphans.size, records }
  } finally {
    await log.close()
  }
}
