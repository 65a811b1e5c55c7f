// Reads the unfinished jobs that workers park in `TOPIC.set-aside`. Their groups count these jobs as finished.
import { SET_ASIDE_STATE_HEADER, setAsideTopic, type Uuid } from '@odradek/base'
import { decodeRecords, type KafkaRecord, type RecordBatch } from '@odradek/protocol'
import type { Archive } from '../../archive/archive.ts'
import { findTopic, savedLogs } from '../../archive/manifest.ts'
import { leftOutTopics } from '../plan/history.ts'
import type { Source } from '../plan/sources.ts'
import { unlessDamaged } from './pieces.ts'

/** The part of a parked job's state that a restore reads. */
export interface JobState {
  readonly topicId: Uuid
  readonly asideTopicId?: Uuid
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
  readonly hasValue: boolean
}

/** Whether the job belongs to a topic that was deleted. */
export function isObsolete(state: JobState, ids: { parked: Uuid; jobs: Uuid | undefined }): boolean {
  return state.asideTopicId === ids.parked && state.topicId !== ids.jobs
}

/** Undefined if the backup lacks some or all of the topic's parked jobs. */
export async function countParkedJobs(archive: Archive, { topic, manifest, asOfMs }: Source) {
  const name = setAsideTopic(topic.name)
  const parked = findTopic(manifest, name)
  if (parked === undefined) return leftOutTopics(manifest).some((each) => each.name === name) ? undefined : 0

  const [log] = savedLogs(parked)
  const jobs = await unlessDamaged(readParkedJobs(archive.read(log), ({ timestamp }) => timestamp <= asOfMs))
  if (jobs === undefined || log.failure !== undefined) return undefined
  return [...jobs.values()].filter((state) => !isObsolete(state, { parked: parked.topicId, jobs: topic.topicId }))
    .length
}

/** The state of each job without a tombstone, by the offset of its newest record. */
export async function readParkedJobs(
  chunks: AsyncIterable<RecordBatch[]>,
  isKept: (record: KafkaRecord, batch: RecordBatch) => boolean
): Promise<Map<number, JobState>> {
  const byKey = new Map<string, [number, JobState]>()

  for await (const batches of chunks) {
    for (const batch of batches.filter(({ isControl }) => !isControl)) {
      for (const record of decodeRecords(batch).filter((each) => isKept(each, batch))) {
        const [header] = record.headers
        const isJob = record.value !== null && header?.key === SET_ASIDE_STATE_HEADER
        if (isJob) byKey.set(String(record.key), [record.offset, JSON.parse(String(header.value))])
        else byKey.delete(String(record.key))
      }
    }
  }
  return new Map(byKey.values())
}
