// The unfinished jobs that workers keep in `TOPIC.set-aside`. The positions of their groups count them as finished.
//
// Such a job has the ids of both topics, and workers take it for one of a deleted topic when only the id of `TOPIC`
// differs. A restore changes both ids, so it writes each job once more with the new ones.
import { counted, findJobsTopic, SET_ASIDE_STATE_HEADER, setAsideTopic, type Uuid } from '@odradek/base'
import { decodeRecords, encodeBatch, RecordBatch } from '@odradek/protocol'
import { type Manifest, savedLogs } from '../archive/manifest.ts'
import type { Job } from '../job.ts'
import { appendBatches } from '../leaders.ts'
import { leftOutTopics } from './history.ts'
import type { Planning } from './options.ts'
import { restorePartition } from './partition-restore.ts'
import { readPieces, unlessDamaged } from './pieces.ts'
import type { Contents } from './scan-backup.ts'
import type { Source } from './sources.ts'
import type { Target } from './targets.ts'

type RestoredTopic = Target & Contents
type LogRecord = ReturnType<typeof decodeRecords>[number]

/** The part of a job's state that a restore reads. */
interface State {
  readonly topicId: Uuid
  readonly asideTopicId?: Uuid
  readonly partition: number
  readonly offset: number
}

/** Adds a gap for each of the `restored` topics whose jobs are in none of the `chosen` ones. */
export async function reportMissingJobs(
  planning: Planning,
  { restored, chosen }: { restored: readonly Source[]; chosen: readonly Source[] }
): Promise<void> {
  const { archive, gaps, options } = planning
  const chosenNames = new Set(chosen.map(({ topic }) => topic.name))

  for (const { topic, manifest, asOfMs } of restored) {
    const name = options.newName ?? topic.name
    const asideName = setAsideTopic(topic.name)
    if (leftOutTopics(manifest).some((leftOut) => leftOut.name === asideName)) {
      gaps.add(`${name} may lack unfinished jobs: backup ${manifest.number} left out ${asideName}.`)
    }

    const aside = chosenNames.has(asideName) ? undefined : manifest.topics.find((saved) => saved.name === asideName)
    if (aside === undefined) continue

    const [log] = savedLogs(aside)
    const jobs = await unlessDamaged(findUnfinished(archive.read(log), ({ timestamp }) => timestamp <= asOfMs))
    if (jobs === undefined || log.failure !== undefined) {
      gaps.add(`${name} may lack unfinished jobs: backup ${manifest.number} has only a part of ${asideName}.`)
      continue
    }

    const count = [...jobs.values()].filter((state) => !isObsolete(state, aside.topicId, topic.topicId)).length
    const advice = options.newName === undefined ? 'Do not skip that topic' : 'Only a restore without --as has them'
    if (count > 0) gaps.add(`${name} would lack ${counted(count, 'unfinished job')} in ${asideName}. ${advice}.`)
  }
}

/** Appends the unfinished jobs with the `newIds` of their topics. A second run writes the same offsets. */
export async function renewTopicIds(
  job: Job,
  topics: readonly RestoredTopic[],
  newIds: ReadonlyMap<string, Uuid>
): Promise<void> {
  for (const aside of topics) {
    const jobsName = findJobsTopic(aside.name)
    if (jobsName === undefined || aside.name !== aside.source.topic.name) continue

    const asideTopicId = newIds.get(aside.name)!
    const jobsTopic = topics.find(({ name }) => name === jobsName)
    const savedJobsId = jobsTopic?.source.topic.topicId ?? findSavedId(aside.source.manifest, jobsName)

    await appendJobs(job, { aside, asideTopicId }, (state) => {
      const isOfDeleted = savedJobsId !== 'unknown' && isObsolete(state, aside.source.topic.topicId, savedJobsId)
      if (isOfDeleted) return { ...state, asideTopicId }

      // A new job gets an offset that a partial restore lacks, and a worker would take the two for one.
      const hasOffset = state.offset < (jobsTopic?.selections[state.partition]?.log.endOffset ?? 0)
      return hasOffset ? { ...state, asideTopicId, topicId: newIds.get(jobsName)! } : undefined
    })
  }
}

async function appendJobs(
  job: Job,
  { aside, asideTopicId }: { aside: RestoredTopic; asideTopicId: Uuid },
  renew: (state: State) => State | undefined
): Promise<void> {
  const [selection] = aside.selections
  const { pieces, endOffset } = selection.log
  const jobs = await findUnfinished(readPieces(job, pieces), ({ offset }, batch) => offset < selection.keptBelow(batch))
  if (jobs.size === 0) return

  let baseOffset = endOffset
  const encodeRenewed = (record: LogRecord, { compression }: RecordBatch): RecordBatch[] => {
    const saved = jobs.get(record.offset)
    const state = saved && renew(saved)
    if (state === undefined) return []

    const { key, value, timestamp } = record
    const headers = record.headers.with(0, { key: SET_ASIDE_STATE_HEADER, value: Buffer.from(JSON.stringify(state)) })
    const records = [{ key, value, timestamp, headers }]
    return [new RecordBatch(encodeBatch({ baseOffset: baseOffset++, records, compression }), 0)]
  }

  async function* readRenewed(): AsyncGenerator<RecordBatch[]> {
    for await (const batches of readPieces(job, pieces)) {
      yield batches.flatMap((batch) => decodeRecords(batch).flatMap((record) => encodeRenewed(record, batch)))
    }
  }

  await restorePartition({
    chunks: readRenewed(),
    selection: { keptBelow: () => Infinity },
    fromOffset: endOffset,
    endOffset,
    append: (records) => appendBatches(job.cluster, { topic: aside.name, partition: 0, topicId: asideTopicId }, records)
  })
}

/** The state of each job without a tombstone, by the offset of its newest record. */
async function findUnfinished(
  chunks: AsyncIterable<RecordBatch[]>,
  isKept: (record: LogRecord, batch: RecordBatch) => boolean
): Promise<Map<number, State>> {
  const byKey = new Map<string, [number, State]>()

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

function isObsolete(state: State, asideTopicId: Uuid, jobsTopicId: Uuid | undefined): boolean {
  return state.asideTopicId === asideTopicId && state.topicId !== jobsTopicId
}

/** The id that a topic had at the time of a backup. Undefined if it did not exist. */
function findSavedId(manifest: Manifest, name: string): Uuid | 'unknown' | undefined {
  const known = [...manifest.topics, ...leftOutTopics(manifest)].find((topic) => topic.name === name)
  if (known !== undefined) return known.topicId ?? 'unknown'

  const hasSeenAll = manifest.leftOut?.hiddenTopics === 'none' && manifest.leftOut.selection === undefined
  return hasSeenAll ? undefined : 'unknown'
}
