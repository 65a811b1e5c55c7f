// Topic writes, each validated by the cluster during planning. A write that a concurrent run made first is not a
// failure, because the final comparison checks the result.
import { errorText, type OdradekError, ZERO_UUID } from '@odradek/base'
import type { Admin } from '@odradek/client'
import { findDifferences } from '@odradek/client/internal'
import { topicConfigDefinitions } from '@odradek/config'
import { RETENTION, valueAfter } from '../../cluster/topic-changes.ts'
import { Refusal } from '../../refusal.ts'
import { MIN_ISR } from '../../tasks/layout.ts'
import { planReplicationFactor } from '../../tasks/replication-factor.ts'
import { runTask } from '../../tasks/task.ts'
import { type DeclaredTopic, fieldPlace } from '../declarations.ts'
import { type Draft, inBatches, operational } from './draft.ts'
import { type Replicas, type TopicState, toResource } from './topic-state.ts'
import { describeUnknown } from './wording.ts'

export interface TopicChange {
  readonly topic: DeclaredTopic
  readonly state: TopicState
  /** The declared settings that differ. */
  readonly settings: Readonly<Record<string, string | null>>
  /** The declared partition count, if it differs from the current count. */
  readonly partitions: number | undefined
  readonly isMoving: boolean
  /** The current replica counts, if they differ from the declared count. */
  readonly replicas: (Replicas & { readonly error: Error | undefined }) | undefined
}

/** The assumed partition count of a topic that uses the broker's default. */
const PARTITIONS_GUESS = 20

/** Kafka's authorization error does not include the missing permission. */
function refuse(draft: Draft, topic: DeclaredTopic, refusal: { what: string; right: string; error: OdradekError }) {
  const { what, right, error } = refusal
  if (error.code === 'TOPIC_AUTHORIZATION_FAILED') {
    return draft.refuse(topic, `cannot ${what}: this user needs the permission ${right} on it`)
  }

  // Foreign text: Apache Kafka returns INVALID_CONFIG for both an unknown name and an invalid value.
  const isUnknown = (name: string) => !topicConfigDefinitions.has(name) && errorText(error).includes(name)
  const unknown = error.code === 'INVALID_CONFIG' ? Object.keys(topic.configs).find(isUnknown) : undefined
  if (unknown !== undefined && /unknown/i.test(error.message)) {
    return draft.refuse(topic, `the topic ${topic.name} cannot have ${unknown}, ${describeUnknown(unknown)}`, unknown)
  }

  const isOfReplicas = error.code === 'INVALID_REPLICATION_FACTOR'
  draft.fail(isOfReplicas ? { ...topic, place: fieldPlace(topic, 'replicas') } : topic, `cannot ${what}`, error)
}

/** A reset of a setting that has no override is never sent, so the cluster cannot reject a misspelled name. */
export function refuseUnknownResets(draft: Draft, topic: DeclaredTopic, known: readonly string[]): void {
  for (const [name, value] of Object.entries(topic.configs)) {
    if (value !== null || topicConfigDefinitions.has(name) || known.includes(name)) continue
    draft.refuse(topic, `the topic ${topic.name} cannot have ${name}, ${describeUnknown(name)}`, name)
  }
}

/** Validates the creations with the cluster, and adds any rejections to the draft. */
export async function validateCreations(draft: Draft, topics: readonly DeclaredTopic[]): Promise<void> {
  const { values, errors } = await create(draft.clients.admin, topics, { validateOnly: true })

  for (const topic of topics) {
    // The response has no settings for a user who may not read them.
    const configs = values.get(topic.name)?.configs ?? []
    const known = configs.map(({ name }) => name)
    if (known.length > 0) refuseUnknownResets(draft, topic, known)

    for (const { name, value, source } of configs) {
      if (topic.configs[name] !== null || source !== 'DYNAMIC_TOPIC_CONFIG') continue
      const cause = `gets ${name}=${value} from the cluster: declare a value in place of null`
      draft.refuse(topic, `the topic ${topic.name} ${cause}`, name)
    }

    const error = errors.get(topic.name)
    if (error !== undefined) refuse(draft, topic, { what: `create the topic ${topic.name}`, right: 'Create', error })
  }
}

function create(admin: Admin, topics: readonly DeclaredTopic[], options: { readonly validateOnly: boolean }) {
  const toNewTopic = ({ name, partitions, replicas, configs }: DeclaredTopic) => {
    const given = Object.entries(configs).flatMap(([setting, value]) => (value === null ? [] : [[setting, value]]))
    return { name, numPartitions: partitions, replicationFactor: replicas, configs: Object.fromEntries(given) }
  }
  const weigh = ({ partitions = PARTITIONS_GUESS, configs }: DeclaredTopic) =>
    1 + partitions + Object.keys(configs).length
  return inBatches(topics, (batch) => admin.createTopics(batch.map(toNewTopic), options), weigh)
}

export async function planCreations(draft: Draft, topics: readonly DeclaredTopic[]): Promise<void> {
  await validateCreations(draft, topics)

  draft.step('new topics', async (report) => {
    const { errors } = await create(draft.clients.admin, topics, { validateOnly: false })
    for (const topic of topics) {
      report.add(topic, `create the topic ${topic.name}`, errors.get(topic.name), ['TOPIC_ALREADY_EXISTS'])
    }
  })
}

export function removesReplicas({ topic, replicas }: TopicChange): boolean {
  return replicas?.counts.some((count) => count > Number(topic.replicas)) === true
}

/** The minimum ISR is lowered before replicas are removed, and raised after they are added. */
export async function planMoves(draft: Draft, changes: readonly TopicChange[]): Promise<void> {
  const { clients } = draft

  // Removals are instant and run first: an empty topic may receive records while other topics are copied.
  const moving = changes
    .filter(({ replicas }) => replicas !== undefined)
    .sort((a, b) => Number(removesReplicas(b)) - Number(removesReplicas(a)))
  if (moving.length === 0) return

  const { authorizedOperations } = await clients.admin.describeCluster({ includeAuthorizedOperations: true })
  const minIsrOf = ({ state, settings }: TopicChange) => Number(valueAfter(MIN_ISR, state.entries, settings) || 1)

  for (const group of Map.groupBy(moving, (each) => `${each.topic.replicas} ${minIsrOf(each)}`).values()) {
    const [{ topic }] = group
    const topics = group.map((each) => each.topic.name)
    const change = { topics, factor: Number(topic.replicas), minIsr: minIsrOf(group[0]) }
    const what = `change the replicas of ${topics.join(', ')} to ${change.factor}`
    const atReplicas = { ...topic, place: fieldPlace(topic, 'replicas'), lines: {} }

    if (authorizedOperations?.includes('ALTER') === false) {
      draft.refuse(atReplicas, `cannot ${what}: this user needs the permission Alter on the cluster`)
      continue
    }
    await planReplicationFactor(clients, change).catch((error) => {
      draft.fail(atReplicas, `cannot ${what}`, operational(error))
    })

    // Replan the reassignments, because the brokers may have changed while the plan waited for consent.
    draft.step('replicas', (report, options) =>
      report.attempt(atReplicas, what, async () => runTask(await planReplicationFactor(clients, change), options))
    )
  }
}

export async function planGrowth(draft: Draft, changes: readonly TopicChange[]): Promise<void> {
  const growing = changes.flatMap(({ topic, partitions }) => (partitions === undefined ? [] : { topic, partitions }))
  const describe = ({ name, partitions }: DeclaredTopic) => `give the topic ${name} ${partitions} partitions`
  const grow = (validateOnly: boolean) =>
    inBatches(
      growing,
      (batch) => {
        const counts = Object.fromEntries(batch.map(({ topic, partitions }) => [topic.name, partitions]))
        return draft.clients.admin.createPartitions(counts, { validateOnly })
      },
      ({ partitions }) => partitions
    )

  const validated = await grow(true)
  for (const { topic } of growing) {
    const error = validated.errors.get(topic.name)
    if (error !== undefined) refuse(draft, topic, { what: describe(topic), right: 'Alter', error })
  }

  draft.step('partitions', async (report) => {
    const { errors } = await grow(false)
    for (const { topic } of growing) report.add(topic, describe(topic), errors.get(topic.name), ['INVALID_PARTITIONS'])
  })
}

type SettingsChange = Pick<TopicChange, 'topic' | 'settings'>

const describeSettings = ({ topic, settings }: SettingsChange): string =>
  `set ${Object.keys(settings).join(', ')} of the topic ${topic.name}`

function alter(admin: Admin, changes: readonly SettingsChange[], options: { readonly validateOnly: boolean }) {
  const toRequest = ({ topic, settings }: SettingsChange) => {
    // Write the cleanup policy and the retention together, so that two concurrent runs cannot mix their values.
    const declared = RETENTION.filter((name) => Object.hasOwn(topic.configs, name))
    const pair = declared.some((name) => name in settings) ? declared : []

    const names = [...new Set([...Object.keys(settings), ...pair])]
    return { ...toResource(topic), ops: names.map((name) => ({ name, value: topic.configs[name] })) }
  }
  const weigh = ({ settings }: SettingsChange) => Object.keys(settings).length
  return inBatches(changes, (batch) => admin.incrementalAlterConfigs(batch.map(toRequest), options), weigh)
}

/** Validates the settings with the cluster, and adds any rejections to the draft. */
export async function validateSettings(draft: Draft, changes: readonly SettingsChange[]): Promise<void> {
  const { errors } = await alter(draft.clients.admin, changes, { validateOnly: true })

  for (const change of changes) {
    const error = errors.get(`TOPIC:${change.topic.name}`)
    if (error !== undefined)
      refuse(draft, change.topic, { what: describeSettings(change), right: 'AlterConfigs', error })
  }
}

export async function planSettings(draft: Draft, all: readonly TopicChange[]): Promise<void> {
  const { admin } = draft.clients
  const changes = all.filter(({ settings }) => Object.keys(settings).length > 0)
  await validateSettings(draft, changes)

  draft.step('settings', async (report) => {
    const stale = await findStale(admin, changes)
    const current = changes.filter(({ topic }) => !stale.has(topic.name))
    const { errors } = await alter(admin, current, { validateOnly: false })

    for (const change of changes) {
      const { topic } = change
      report.add(topic, describeSettings(change), stale.get(topic.name) ?? errors.get(`TOPIC:${topic.name}`))
    }
  })
}

/**
 * Finds topics whose retention changed after planning, which invalidates the counted losses. A restore's sentinel is
 * such a change too.
 */
async function findStale(admin: Admin, changes: readonly TopicChange[]): Promise<Map<string, Error>> {
  const resources = changes.map(({ topic }) => toResource(topic))
  const { values, errors } = await admin.describeConfigs(resources, { names: RETENTION }).outcomes()
  const stale = new Map<string, Error>()

  for (const { topic, state, settings } of changes) {
    const entries = values.get(`TOPIC:${topic.name}`)?.entries ?? new Map()
    const differs = (name: string, given: TopicChange['settings']) =>
      state.entries.has(name) && name in findDifferences({ [name]: valueAfter(name, state.entries, given) }, entries)

    const changed = RETENTION.find((name) => differs(name, {}) && differs(name, settings))
    if (changed === undefined) continue
    const conflict = new Refusal('CONFLICT', `somebody has changed its ${changed} since the plan was made`)
    stale.set(topic.name, errors.get(`TOPIC:${topic.name}`) ?? conflict)
  }
  return stale
}

/** Deletes topics by id, so that a recreated topic with the same name survives. Topics have no id before Kafka 2.8. */
export function planDeletions(draft: Draft, deletions: readonly Pick<TopicChange, 'topic' | 'state'>[]): void {
  const { admin } = draft.clients
  const hasIds = deletions.every(({ state }) => state.topicId !== ZERO_UUID)

  draft.step('deletions', async (report) => {
    const { errors } = await inBatches(deletions, (batch) => {
      const topicIds = batch.map(({ state }) => state.topicId)
      return admin.deleteTopics(hasIds ? { topicIds } : batch.map(({ topic }) => topic.name))
    })

    for (const { topic, state } of deletions) {
      const error = errors.get(hasIds ? state.topicId : topic.name)
      report.add(topic, `delete the topic ${topic.name}`, error, ['UNKNOWN_TOPIC_ID', 'UNKNOWN_TOPIC_OR_PARTITION'])
    }
  })
}
