// Replays dead letters to the partition where they failed, and moves records that a group cannot process to a dead
// letter topic.

import { replayProgressGroup, topicPartitionKey } from '@odradek/base'
import type { ReplayResult } from '@odradek/client'
import {
  listDeniedTopics,
  permissionDenied,
  queueLayout,
  replayDeadLetters,
  requireTopicPermission
} from '@odradek/client/internal'
import { findQueueCandidate } from '@odradek/protocol'
import { requireGroupPermission } from '../permissions.ts'
import { checkShareMove, requireNoQueueTopic } from '../queues/guards.ts'
import { findQueueOfGroup } from '../queues/queue-names.ts'
import { createViewer, type RecordView } from '../records/contents.ts'
import { type DeadLetter, readDeadLetter } from '../records/dead-letter.ts'
import { type LiveQuery, readAll, readRecord } from '../records/read.ts'
import { writeRecord } from '../records/write.ts'
import { Refusal } from '../refusal.ts'
import { copyRecord, type SentRecord, sendRecord } from './actions.ts'
import type { Clients, Partition } from './clients.ts'
import { alterOffsets, describeGroup, firstCause } from './groups.ts'
import { readPartitions } from './partitions.ts'
import { createTopic } from './topics.ts'
import { lookUpTopics } from './whole-lists.ts'

/** Marks a skipped job that is not among the failed jobs, so that only a replay can run it again. */
const UNLISTED_JOB_HEADER = 'dlq.job.unlisted'

export async function replay(
  clients: Clients,
  record: RecordView,
  signal: AbortSignal
): Promise<SentRecord & { readonly topic: string }> {
  const letter = readDeadLetter(record)
  if (letter === undefined)
    throw new Refusal('USAGE', 'This record is not a dead letter: it has no header with an original topic')
  const { topic, partition } = letter
  const isUnlistedJob = record.headers.some(({ key }) => key === UNLISTED_JOB_HEADER)
  if (!isUnlistedJob) await requireNoQueueTopic(clients.admin, topic)

  const original = await findOriginal(clients, { record, letter }, signal)
  return { topic, ...(await sendRecord(clients, topic, copyRecord(original, partition))) }
}

/** Returns the record that failed: from its topic if it is still there, or else from the dead letter. */
async function findOriginal(
  clients: Clients,
  { record, letter }: { readonly record: RecordView; readonly letter: DeadLetter },
  signal: AbortSignal
): Promise<RecordView> {
  const { topic, partition, originalOffset: offset } = letter
  if (offset === undefined) return letter.record

  // A dead letter without a value would be replayed as a tombstone, and a report-only letter as an empty record.
  const hasContent = record.value !== null && !record.headers.some(({ key }) => key === 'dlq.report.only')
  const original = await readRecord(clients, { topic, partition: partition ?? Number.NaN, offset }, signal).catch(
    (error: unknown) => {
      if (!hasContent || !(error instanceof Refusal && error.code === 'NOT_FOUND')) throw error
    }
  )

  // The topic may have been recreated, and have a different record at that offset.
  if (original === undefined || (hasContent && !hasSameContent(original, record))) return letter.record
  if (!hasContent && original.timestamp > record.timestamp + CLOCK_SKEW_MS) {
    const problem = `The record at offset ${offset} of ${topic} is newer than its dead letter`
    throw new Refusal(
      'CONFLICT',
      `${problem}, so it may not be the original record. If it is, resend it from its own page`
    )
  }
  return original
}

/** How far a producer's clock may be ahead of the clock that timestamped the dead letter. */
const CLOCK_SKEW_MS = 1000

function hasSameContent(a: RecordView, b: RecordView): boolean {
  const parts = ['key', 'value'] as const
  return parts.every((part) => a[part]?.text === b[part]?.text && a[part]?.base64 === b[part]?.base64)
}

export interface Replayed {
  /** The number of dead letters that were replayed, or that a dry run would replay. */
  readonly letters: number
  /** The number of records that are not dead letters. */
  readonly others: number
  /** The destination topics. */
  readonly topics: readonly string[]
}

/**
 * Replays the committed dead letters that are in the topic now and were not replayed by an earlier call. Progress is
 * stored in a consumer group, so a second call resumes, even after a failure, and repeats at most the last few letters.
 */
export async function replayAll(
  clients: Clients,
  { topic, isDryRun }: { readonly topic: string; readonly isDryRun: boolean },
  signal: AbortSignal
): Promise<Replayed> {
  const { admin } = clients
  await requireNoQueueTopic(admin, topic)

  const groupId = replayProgressGroup(topic)
  const nameGroup = (error: unknown): never => {
    throw firstCause(error).code === 'GROUP_AUTHORIZATION_FAILED' ? permissionDenied('READ', 'group', groupId) : error
  }
  const { offsets } = (await admin.listConsumerGroupOffsets([groupId]).catch(nameGroup)).get(groupId) ?? {}
  const done = [...(offsets?.values() ?? [])].flatMap((one) =>
    one?.topic === topic ? `${one.partition}:${one.offset}` : []
  )
  const query: LiveQuery = { topic, from: 'oldest', after: done.join(), isCommittedOnly: true }
  if (!isDryRun) await requireReplayPermissions(clients, query, signal)

  const next = new Map<number, number>()
  const save = async () => {
    const reached = Array.from(next, ([partition, offset]) => ({ topic, partition, offset }))
    if (!isDryRun && reached.length > 0) await admin.alterConsumerGroupOffsets(groupId, reached).catch(nameGroup)
  }
  const view = createViewer(topic, undefined)
  const topics = new Set<string>()
  let letters = 0
  let others = 0
  try {
    for await (const record of readAll(clients, query, signal)) {
      const shown = await view(record)
      const letter = readDeadLetter(shown)
      if (letter === undefined) others++
      else {
        // Saving first proves that the progress can be saved, without which every attempt would send the letters again.
        if (letters === 0) {
          next.set(record.partition, record.offset)
          await save()
        }
        if (!isDryRun) await replay(clients, shown, signal)
        topics.add(letter.topic)
        if (++letters % SAVE_EVERY === 0) await save()
      }
      next.set(record.partition, record.offset + 1)
    }
  } finally {
    await save()
  }
  return { letters, others, topics: [...topics] }
}

const SAVE_EVERY = 100

/** Rejects if the user may not send one of the dead letters, or read an original record that its replay needs. */
async function requireReplayPermissions(clients: Clients, query: LiveQuery, signal: AbortSignal): Promise<void> {
  const { admin } = clients
  const view = createViewer(query.topic, undefined)
  const isReadable = new Map<string, boolean>()
  for await (const stored of readAll(clients, query, signal)) {
    const record = await view(stored)
    const letter = readDeadLetter(record)
    if (letter === undefined) continue

    const { topic } = letter
    if (!isReadable.has(topic)) {
      await requireTopicPermission(admin, 'WRITE', [topic], { signal })
      isReadable.set(topic, (await listDeniedTopics(admin, 'READ', [topic], { signal })).length === 0)
    }
    if (!isReadable.get(topic)) await findOriginal(clients, { record, letter }, signal)
  }
}

/** Replays the dead letters of one group to that group alone. */
export async function replayToGroup(
  clients: Clients,
  { topic, groupId, isDryRun }: { readonly topic: string; readonly groupId: string; readonly isDryRun: boolean },
  signal: AbortSignal
): Promise<ReplayResult> {
  const { admin, world } = clients
  await readPartitions(admin, topic)
  await requireNoQueueTopic(admin, topic)

  return await replayDeadLetters(
    {
      admin,
      world,
      openConsumer: (settings) => clients.openConsumer(settings),
      send: ({ topic: to, ...copy }) => writeRecord(clients, to, { ...copy, isCopy: true })
    },
    topic,
    { groupId, dryRun: isDryRun, signal }
  ).catch((error) => {
    throw error?.code === 'ILLEGAL_STATE' ? new Refusal('CONFLICT', error.message) : error
  })
}

export interface Skip extends Partition {
  readonly group: string
  readonly offset: number
  /** The record is copied to this topic first. A missing topic is created. */
  readonly deadLetterTopic?: string | undefined
}

/** Moves a group past one record, if that is still the next one that the group would read. */
export async function skipRecord(clients: Clients, skip: Skip, signal: AbortSignal): Promise<void> {
  const { group: groupId, topic, partition, offset, deadLetterTopic } = skip
  const { type, members, offsets } = await describeGroup(clients.admin, groupId)
  if (members.length > 0)
    throw new Refusal(
      'CONFLICT',
      `Stop the members of ${groupId} first: Kafka can only reset the offsets of a group without members`
    )
  const committed = offsets.find((one) => topicPartitionKey(one) === topicPartitionKey(skip))?.offset
  let record: RecordView | undefined
  if (committed !== undefined && committed <= offset) {
    for await (const next of readAll(
      clients,
      { topic, partition, from: { offset: committed }, isCommittedOnly: true },
      signal
    )) {
      record = await createViewer(topic, undefined)(next)
      break
    }
  }
  if (record?.offset !== offset)
    throw new Refusal(
      'CONFLICT',
      `Nothing was skipped: offset ${offset} of ${topicPartitionKey(skip)} is not the next record of ${groupId}`
    )

  const targets = [{ topic, partition, offset: offset + 1 }]
  const risk = type === 'share' ? await checkShareMove(clients.admin, { groupId, targets }) : undefined
  if (risk !== undefined) throw new Refusal('CONFLICT', `Nothing was skipped: ${groupId} could repeat finished records`)

  if (deadLetterTopic !== undefined) {
    if (deadLetterTopic === topic)
      throw new Refusal('USAGE', 'The dead letter topic must differ from the topic of the skipped record')
    await requireGroupPermission(clients.admin, 'READ', [groupId], type)
    await readPartitions(clients.admin, deadLetterTopic).catch((error) => {
      if (!(error instanceof Refusal && error.code === 'NOT_FOUND')) throw error
      return createTopic(clients, { name: deadLetterTopic })
    })
    const facts = {
      'original.topic': topic,
      'original.partition': partition,
      'original.offset': offset,
      'error.message': `Skipped by hand for the group ${groupId}`
    }
    const copy = copyRecord(record)
    const headers = [
      ...copy.headers,
      ...Object.entries(facts).map(([key, value]) => ({ key: `dlq.${key}`, value: String(value) }))
    ]
    const queue = type === 'share' && topic === groupId ? findQueueCandidate(topic) : undefined
    const failedTopic = queue && (await findFailedTopic(clients, groupId))
    if (queue !== undefined && failedTopic === undefined && deadLetterTopic !== queueLayout(queue.name).failedTopic)
      headers.push({ key: UNLISTED_JOB_HEADER, value: 'true' })
    for (const to of new Set([deadLetterTopic, failedTopic ?? deadLetterTopic])) {
      await sendRecord(clients, to, { ...copy, headers })
    }
  }
  await alterOffsets(clients.admin, groupId, targets)
}

/**
 * A skipped job is also stored as a failed job, so that the queue lists it and can retry it.
 * Undefined for other groups, and if this user may not write there.
 */
async function findFailedTopic({ admin }: Clients, groupId: string): Promise<string | undefined> {
  const queue = await findQueueOfGroup(admin, groupId)
  if (queue === undefined) return undefined

  const { existing } = await lookUpTopics(admin, [queueLayout(queue).failedTopic])
  return (await listDeniedTopics(admin, 'WRITE', existing)).length === 0 ? existing[0] : undefined
}
