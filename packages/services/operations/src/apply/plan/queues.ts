// Plans the queues. The queue client's setup makes the changes, so that a declared queue is identical to a queue that a
// program creates.

import { readTopicDurationMs, setAsideTopic } from '@odradek/base'
import { findDifferences, ownSettings } from '@odradek/client/internal'
import { QUEUE_SETTINGS, resultsTopic } from '@odradek/protocol'
import {
  failedTopicSettings,
  IS_OPERATOR,
  KEEP_RECORDS,
  queueLayout,
  READ_ALL_JOBS,
  resultsTopicSettings,
  toLimitSettings
} from '@odradek/queue/internal'
import { findOwnerRequirements } from '../../cluster/topic-owners.ts'
import { lookUpTopics } from '../../cluster/whole-lists.ts'
import { type DeclaredQueue, type DeclaredTopic, queueTopics } from '../declarations.ts'
import { type Draft, operational } from './draft.ts'
import { findLosses } from './topic-losses.ts'
import { isBeingRestored, MISSING, readTopicStates, type TopicState } from './topic-state.ts'
import { validateCreations, validateSettings } from './topic-steps.ts'
import { describeShape } from './topics.ts'

type States = ReadonlyMap<string, TopicState | typeof MISSING>

const NO_LIMITS = { concurrency: null, concurrencyPerGroup: null, rate: null }

/** Returns the topics of existing queues, whose partitions, replicas and limits are planned like those of any topic. */
export async function planQueues(
  draft: Draft,
  queues: readonly DeclaredQueue[],
  topics: readonly DeclaredTopic[]
): Promise<DeclaredTopic[]> {
  const states = await readTopicStates(draft, queues.flatMap(toTopics))
  const shaped: DeclaredTopic[] = []
  const setAside = queues.map(({ name }) => setAsideTopic(queueLayout(name).topic))
  const { existing, forbidden } = await lookUpTopics(draft.clients.admin, setAside)

  for (const queue of queues.filter((each) => queueTopics(each).every((name) => states.has(name)))) {
    await planQueue(draft, draft.isComplete ? withDefaultRetention(queue, states, topics) : queue, states)

    const [jobs, ...others] = toTopics(queue).map((topic) => ({ ...topic, configs: {}, isQueueTopic: true }))
    const limits = toLimitSettings({ ...(draft.isComplete && NO_LIMITS), ...queue.limits })
    shaped.push(
      ...[{ ...jobs, configs: limits }, ...others.map((topic) => ({ ...topic, partitions: undefined }))].filter(
        ({ name }) => states.get(name) !== MISSING
      )
    )

    // A worker creates this topic on demand, and it holds the only copy of parked jobs. If hidden, it is rejected
    // later.
    const name = setAsideTopic(jobs.name)
    const configs = findOwnerRequirements(name, {})?.configs ?? {}
    if ([...existing, ...forbidden].includes(name)) shaped.push({ ...jobs, name, partitions: undefined, configs })
  }
  return shaped
}

/**
 * With --complete, a queue keeps failed jobs forever, unless the queue or its failed-jobs topic declares a retention.
 */
function withDefaultRetention(queue: DeclaredQueue, states: States, topics: readonly DeclaredTopic[]): DeclaredQueue {
  const { failedTopic } = queueLayout(queue.name)
  const state = states.get(failedTopic)
  const expires = state !== MISSING && readTopicDurationMs(state?.own.get('retention.ms')?.value, Infinity) < Infinity
  const isDeclared = queue.failedRetentionMs !== undefined || topics.some(({ name }) => name === failedTopic)
  return expires && !isDeclared ? { ...queue, failedRetentionMs: Infinity } : queue
}

function toTopics(queue: DeclaredQueue): DeclaredTopic[] {
  const { topic, failedTopic } = queueLayout(queue.name)
  const ofResults = resultsTopicSettings({ ...queue.results, isNew: true })
  return [
    { ...queue, name: topic, configs: KEEP_RECORDS },
    { ...queue, name: failedTopic, partitions: 1, configs: failedTopicSettings(undefined, queue.failedRetentionMs) },
    ...(queue.results ? [{ ...queue, name: resultsTopic(queue.name), partitions: 1, configs: ofResults }] : [])
  ]
}

/** The queue client creates a jobs topic with the declared limits, and by default with one partition. */
function withLimits(topic: DeclaredTopic, queue: DeclaredQueue): DeclaredTopic {
  const limits = Object.entries(toLimitSettings(queue.limits ?? {})).filter(([, value]) => value !== null)
  if (topic.name !== queueLayout(queue.name).topic) return topic
  return { ...topic, partitions: topic.partitions ?? 1, configs: { ...topic.configs, ...Object.fromEntries(limits) } }
}

async function planQueue(draft: Draft, queue: DeclaredQueue, states: States): Promise<void> {
  const { admin } = draft.clients
  const group = { type: 'GROUP', name: queueLayout(queue.name).groupId } as const
  const { values, errors } = await admin.describeConfigs([group]).outcomes()

  const [described] = values.values()
  const [error] = errors.values()
  if (error !== undefined && error.code !== 'INVALID_REQUEST') {
    return draft.fail(queue, `cannot read the settings of the group ${group.name}`, error)
  }
  if (!described?.entries.has('share.isolation.level')) {
    return draft.refuse(queue, `the queue ${queue.name} needs share groups: use Odradek, or Apache Kafka 4.2 or later`)
  }

  const missing = toTopics(queue)
    .filter(({ name }) => states.get(name) === MISSING)
    .map((topic) => withLimits(topic, queue))
  const wrong = toTopics(queue).flatMap((topic) => {
    const state = states.get(topic.name)
    if (state === undefined || state === MISSING) return []

    const settings = findDifferences(findRequiredSettings(queue, topic.name, state), state.entries)
    return Object.keys(settings).length === 0 ? [] : { topic, state, settings }
  })
  const groupSettings = Object.entries(findDifferences(READ_ALL_JOBS, described.entries))

  // At startup, the broker has already created the queue's topics if they are also declared as topics.
  const isGroupMissing = draft.onlyMissing && ownSettings(described).size === 0
  const isNew = (missing.length > 0 || isGroupMissing) && wrong.length === 0
  const isAllMissing = missing.length === queueTopics(queue).length
  const details = [
    ...(isAllMissing
      ? [describeShape({ ...queue, partitions: queue.partitions ?? 1 })]
      : missing.map(({ name }) => `+ topic ${name}`)),
    ...missing.flatMap(describeLimits),
    ...wrong.flatMap(({ topic, state, settings }) =>
      Object.entries(settings).map(
        ([name, value]) => `${name} of ${topic.name}: ${state.entries.get(name)?.value} -> ${value}`
      )
    ),
    ...(isAllMissing ? [] : groupSettings).map(([name, value]) => `${name} of the group: ${value}`)
  ]
  const expiring = wrong.filter(({ settings }) => readTopicDurationMs(settings['retention.ms'], Infinity) < Infinity)
  const finding = expiring.map((each) =>
    findLosses(draft.clients, { ...each, movesKeys: false, removesReplicas: false })
  )
  const losses = (await Promise.all(finding)).flat()
  if (
    details.length === 0 ||
    !draft.add({ action: isNew ? 'create' : 'change', kind: 'queue', details, losses }, queue)
  )
    return

  if (wrong.some(({ state }) => isBeingRestored(state))) {
    return draft.refuse(queue, `the queue ${queue.name} is being restored: apply again when the restore has finished`)
  }
  await validateCreations(draft, missing)
  await validateSettings(draft, wrong)

  const groupAlterations =
    groupSettings.length === 0 ? [] : [{ ...group, ops: groupSettings.map(([name, value]) => ({ name, value })) }]
  await admin.incrementalAlterConfigs(groupAlterations, { validateOnly: true }).catch((refusal) => {
    draft.fail(queue, `cannot set the settings of the group ${group.name}`, operational(refusal))
  })

  draft.step('queues', async (report) => {
    await using client = draft.clients.openQueue(queue.name, toOptions(queue, states))
    await report.attempt(queue, `set up the queue ${queue.name}`, () => client.setUp())
  })
}

function findRequiredSettings(queue: DeclaredQueue, topic: string, { entries }: TopicState): Record<string, string> {
  if (topic === queueLayout(queue.name).failedTopic) return failedTopicSettings(entries, queue.failedRetentionMs)
  return topic === resultsTopic(queue.name) ? resultsTopicSettings({ ...queue.results, isNew: false }) : KEEP_RECORDS
}

function describeLimits({ configs }: DeclaredTopic): string[] {
  return QUEUE_SETTINGS.filter((name) => name in configs).map((name) => `${name}: ${configs[name]}`)
}

/** The limits of an existing queue are changed as settings of its topic, which `onlyMissing` leaves as they are. */
function toOptions(queue: DeclaredQueue, states: States) {
  const { name, partitions, replicas, failedRetentionMs, limits, results } = queue
  const isNew = states.get(queueLayout(name).topic) === MISSING
  return {
    partitions,
    // The controller caps the factor itself, and records it for later growth.
    replicationFactor: (isNew ? queue.uncappedReplicas : undefined) ?? replicas,
    failedRetentionMs,
    ...(isNew && limits && { limits, [IS_OPERATOR]: true }),
    ...(results && { results })
  }
}
