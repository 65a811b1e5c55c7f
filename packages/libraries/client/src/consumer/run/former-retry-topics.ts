// Finds retry topics that still hold records for this group from a run with different retry options. The current run
// reads them too, until they are drained.
//
// The candidates are the topics in which the group has committed offsets. The next record of each shows whether it is a
// retry topic, and for which original topic.
//
// A run with a dead letter topic also looks for the replay topics of its topics, which the first replay creates.
// There too the records decide, because the application may have a topic of that name.

import { ErrorCode } from '@odradek/protocol'
import { listConsumerGroupOffsets } from '../../admin/group-offsets.ts'
import { describeTopics } from '../../admin/topics.ts'
import type { Cluster } from '../../network/cluster.ts'
import { sleep } from '../../network/retry.ts'
import type { Subscriber } from '../group/subscriber.ts'
import { type GroupOffset, readNext } from './read-next.ts'
import { type RetryTopicsRun, replayTopicName } from './retry-topics.ts'

interface Watch {
  readonly cluster: Cluster
  readonly subscriber: Subscriber
  readonly retries: RetryTopicsRun
  readonly findsReplayTopics?: boolean
  readonly listGroupOffsets: (signal: AbortSignal) => Promise<readonly GroupOffset[]>
}

/** Adds the topics that need no further check to `ignored`. */
type Find = (watch: Watch, ignored: Set<string>, signal: AbortSignal) => Promise<Set<string>>

const CHECK_INTERVAL_MS = 30_000
export const REPLAY_CHECK_INTERVAL_MS = 10_000

/**
 * Checks immediately, then periodically until `running` settles, because the other run may be active at the same time.
 */
export async function withFormerRetryTopics(running: Promise<void>, watch: Watch): Promise<void> {
  const stop = new AbortController()
  const { signal } = stop
  const found = { former: new Set<string>(), replay: new Set<string>() }

  const discoverPeriodically = async (kind: keyof typeof found, intervalMs: number, find: Find): Promise<void> => {
    const ignored = new Set<string>()
    while (!signal.aborted) {
      // A failed check, for example during an outage, is retried at the next interval.
      const topics = watch.subscriber.isAutomatic ? await find(watch, ignored, signal).catch(() => {}) : undefined
      if (topics !== undefined && !signal.aborted) {
        found[kind] = topics
        watch.subscriber.include([...found.former.union(found.replay)].sort())
      }
      await sleep(watch.cluster.world, intervalMs, signal).catch(() => {})
    }
  }
  void discoverPeriodically('former', CHECK_INTERVAL_MS, findFormerTopics)
  if (watch.findsReplayTopics) void discoverPeriodically('replay', REPLAY_CHECK_INTERVAL_MS, findReplayTopics)

  try {
    await running
  } finally {
    stop.abort()
    watch.subscriber.include([])
  }
}

/** Lists the committed offsets of a consumer group. */
export async function listCommitted(cluster: Cluster, groupId: string, signal: AbortSignal): Promise<GroupOffset[]> {
  const [{ offsets }] = (await listConsumerGroupOffsets(cluster, [groupId], { signal })).values()
  return [...offsets.values()].filter((offset) => offset !== null)
}

/** A topic that this client may not describe is `hidden`. It is not requested again, because brokers log each denial. */
async function findReplayTopics(watch: Watch, hidden: Set<string>, signal: AbortSignal): Promise<Set<string>> {
  const { cluster, subscriber, retries } = watch
  const own = subscriber.listOwn()
  const origins = [...own].filter((topic) => retries.findOrigin(topic) === undefined)
  const names = origins.map(replayTopicName).filter((name) => !own.has(name) && !hidden.has(name))
  const options = { signal, includeAuthorizedOperations: true, isBackground: true }
  const { values, errors } = await describeTopics(cluster, names, options).outcomes()
  for (const [name, error] of errors) {
    if (error.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) hidden.add(name)
    else if (error.errorCode === ErrorCode.REQUEST_TIMED_OUT) throw error
  }

  const readable = new Set<string>()
  for (const origin of origins) {
    const described = values.get(replayTopicName(origin))
    if (described === undefined || described.authorizedOperations?.includes('READ') === false) continue
    // The application has asked for such a topic, and gets all its records.
    if (subscriber.matchesPattern(described.name)) {
      subscriber.refresh(described.name)
      continue
    }
    if (await retries.admitReplayTopic(origin, described.topicId, signal)) readable.add(described.name)
  }
  return readable
}

/** `ordinary` caches the topics that are known not to be retry topics. */
async function findFormerTopics(watch: Watch, ordinary: Set<string>, signal: AbortSignal): Promise<Set<string>> {
  const { cluster, subscriber, retries } = watch
  const offsets = await watch.listGroupOffsets(signal)

  const own = subscriber.listOwn()
  const former = new Set<string>()
  for (const groupOffset of offsets) {
    const { topic } = groupOffset
    if (own.has(topic) || ordinary.has(topic) || former.has(topic)) continue

    // Skip a topic that this client is not authorized to read.
    const record = await readNext(cluster, groupOffset, signal).catch(() => undefined)
    if (record === undefined) continue

    const stage = retries.readStage(record)
    if (stage === undefined) {
      ordinary.add(topic)
    } else if (own.has(stage.origin)) {
      retries.addFormer(topic, stage)
      former.add(topic)
    }
  }

  return former
}
