// Plans the topics. A topic is created, changed in place, or explicitly deleted. It is never recreated.

import { counted, holdsBrokerState, SCHEMAS_TOPIC } from '@odradek/base'
import { findDifferences } from '@odradek/client/internal'
import { topicConfigDefinitions } from '@odradek/config'
import { PAUSE_SETTINGS } from '@odradek/protocol'
import { describeFewReplicas, findMinIsrRisk } from '../../cluster/min-isr.ts'
import {
  explainIgnoredTieringReset,
  findInherited,
  findOverrideDifferences,
  guardedContent,
  needsDefaultRetention,
  REMOTE_STORAGE,
  RETENTION,
  readDefaultRetention,
  valueAfter
} from '../../cluster/topic-changes.ts'
import { findOwnerRequirements } from '../../cluster/topic-owners.ts'
import { lookUpTopics } from '../../cluster/whole-lists.ts'
import { findOwningQueue } from '../../queues/queues.ts'
import { Refusal } from '../../refusal.ts'
import { MIN_ISR } from '../../tasks/layout.ts'
import { type DeclaredTopic, isBare } from '../declarations.ts'
import { completeNewTopics, findUnmetRequirements, type Obstacle } from '../owned-topics.ts'
import { keepSentinel } from './changelogs.ts'
import { addResets } from './complete.ts'
import { type Draft, operational } from './draft.ts'
import { countTopicRecords, describeDeletion, findLosses, type RiskyChange } from './topic-losses.ts'
import { isBeingRestored, MISSING, readReplicas, readTopicStates, type TopicState, toResource } from './topic-state.ts'
import {
  planCreations,
  planDeletions,
  planGrowth,
  planMoves,
  planSettings,
  refuseUnknownResets,
  removesReplicas,
  type TopicChange
} from './topic-steps.ts'
import { describeUnknown, formatSetting } from './wording.ts'

type ReplicaView = Awaited<ReturnType<typeof readReplicas>>

const IS_MOVING = 'is being moved: apply again when its reassignments have finished'

export async function planTopics(draft: Draft, topics: readonly DeclaredTopic[]): Promise<void> {
  const states = await readTopicStates(draft, topics)
  const found = topics.flatMap((topic) => {
    const state = states.get(topic.name)
    return state === undefined || state === MISSING ? [] : { topic, state }
  })

  const missing = topics.filter(({ name, isDeleted }) => states.get(name) === MISSING && !isDeleted)
  await planCreations(draft, await addCreations(draft, missing))

  const remaining = found.filter(({ topic }) => !topic.isDeleted)
  const kept = draft.isComplete ? await addResets(draft, remaining) : remaining
  for (const each of draft.allowsLoss ? [] : kept) {
    const changelog = keepSentinel(each.topic, each.state)
    if (changelog === undefined) continue
    each.topic = changelog.topic
    draft.notes.push({ kind: 'topic', name: each.topic.name, text: changelog.note })
  }

  const needsReplicas = kept.some(
    (each) => each.topic.replicas !== undefined || MIN_ISR in each.topic.configs || hasOtherPartitions(each)
  )
  const replicas = needsReplicas ? await readReplicas(draft.clients.admin) : undefined
  const compared = kept.flatMap(({ topic, state }) => compare(draft, { topic, state }, replicas) ?? [])

  const changes: TopicChange[] = []
  for (const change of await withDefaultRetention(draft, await withSynonyms(draft, compared))) {
    if (await addChange(draft, change)) changes.push(change)
  }
  planRecounts(draft, changes)
  await planMoves(draft, changes)
  await planGrowth(draft, changes)
  await planSettings(draft, changes)

  const deletions = []
  for (const deletion of found.filter(({ topic }) => topic.isDeleted)) {
    if (await addDeletion(draft, deletion)) deletions.push(deletion)
  }
  planDeletions(draft, deletions)
}

export function describeShape({ partitions, replicas }: Pick<DeclaredTopic, 'partitions' | 'replicas'>): string {
  return [
    partitions === undefined ? 'default partitions' : counted(partitions, 'partition'),
    replicas === undefined ? 'default replicas' : counted(replicas, 'replica')
  ].join(', ')
}

/** The other topic that would form a queue together with this topic. */
function findQueueSibling(name: string): string | undefined {
  if (name.endsWith('.jobs')) return `${name}.failed`
  return name.endsWith('.jobs.failed') ? name.slice(0, -'.failed'.length) : undefined
}

/** Returns the topics to create, with the settings that their owners require. */
async function addCreations(draft: Draft, missing: readonly DeclaredTopic[]): Promise<DeclaredTopic[]> {
  const names = missing.map(({ name }) => name)
  const siblings = names.flatMap((name) => findQueueSibling(name) ?? [])
  const { existing, forbidden } = await lookUpTopics(draft.clients.admin, siblings)

  return completeNewTopics(missing, [...names, ...existing]).flatMap(({ topic, problems, warnings }) => {
    if (holdsBrokerState(topic.name)) {
      const cause = 'does not exist yet, and only the brokers create it, by their own settings'
      if (isBare(topic)) draft.notes.push({ kind: 'topic', name: topic.name, text: `it ${cause}` })
      else draft.refuse(topic, `the topic ${topic.name} ${cause}: declare it when it exists`)
      return []
    }
    if (topic.isReference) {
      const effect = draft.isComplete ? 'is missing, and is not created' : "gets the brokers' defaults"
      const text = `${effect}, because its topic() has no config: add one, or apply the owner's declaration first`
      draft.notes.push({ kind: 'topic', name: topic.name, text })
      if (draft.isComplete) return []
    }
    draft.problems.push(...problems)

    const hidden = forbidden.find((name) => name === findQueueSibling(topic.name))
    if (hidden !== undefined) warnings.push(`the topic may belong to a queue: this user may not describe ${hidden}`)

    const counts = { replicas: Number(topic.replicas), minIsr: Number(topic.configs[MIN_ISR]) }
    if (counts.minIsr > counts.replicas) {
      draft.notes.push({ kind: 'topic', name: topic.name, text: describeFewReplicas(counts) })
    }

    const settings = Object.entries(topic.configs).flatMap(([name, value]) =>
      value === null ? [] : `${name}: ${formatSetting(name, value)}`
    )
    draft.add(
      { action: 'create', kind: 'topic', details: [describeShape(topic), ...settings], losses: warnings },
      topic
    )
    return topic
  })
}

function hasOtherPartitions({ topic, state }: Pick<TopicChange, 'topic' | 'state'>): boolean {
  return topic.partitions !== undefined && topic.partitions !== state.partitions.length
}

/** Undefined if the topic matches its declaration. */
function compare(
  draft: Draft,
  { topic, state }: Pick<TopicChange, 'topic' | 'state'>,
  view: ReplicaView | undefined
): TopicChange | undefined {
  const note = (text: string) => draft.notes.push({ kind: 'topic', name: topic.name, text })

  const unnamed = [...state.own.values()].filter(
    ({ name }) => !Object.hasOwn(topic.configs, name) && !PAUSE_SETTINGS.includes(name)
  )
  const listed = unnamed.map(({ name, value }) => `${name}=${value ?? '(hidden)'}`)
  if (listed.length > 0 && !topic.isQueueTopic && !draft.isPartial) {
    const isManaged = draft.isComplete && !topic.isReference
    const hint = draft.onlyMissing || topic.isReference ? '' : ' (see --complete)'
    note(
      `keeps ${listed.sort().join(', ')}, which ${isManaged ? 'a program or another feature manages' : `no file declares${hint}`}`
    )
  }

  refuseUnknownResets(draft, topic, [...state.entries.keys()])
  for (const { cause } of findRemainingViolations({ topic, state })) note(`it ${cause}`)

  // A replica counts only once it has been copied, so that this run resumes a run that was killed.
  const replicas = view?.find(state)
  const isMoving = replicas !== undefined && replicas.movingCounts.length > 0
  const counts =
    replicas === undefined || topic.replicas === undefined ? [] : [...replicas.counts, ...replicas.presentCounts]
  const hasOtherReplicas = counts.some((count) => count !== topic.replicas)
  if (isMoving && topic.replicas !== undefined && !hasOtherReplicas) note('its replicas are being moved')

  const settings = findOverrideDifferences(topic.configs, state.own)
  const partitions = hasOtherPartitions({ topic, state }) ? topic.partitions : undefined
  if (partitions === undefined && !hasOtherReplicas && Object.keys(settings).length === 0) return undefined

  return {
    topic,
    state,
    settings,
    partitions,
    isMoving,
    replicas: hasOtherReplicas && replicas ? { ...replicas, error: view?.error } : undefined
  }
}

/** The owner's requirements that the topic will still not meet after the run. */
function findRemainingViolations({ topic, state }: Pick<TopicChange, 'topic' | 'state'>): Obstacle[] {
  const needs = findOwnerRequirements(topic.name, {})
  if (needs === undefined || needs.isGuess) return []

  const after = Object.keys(needs.configs).map((name) => [name, valueAfter(name, state.entries, topic.configs)])
  return findUnmetRequirements(needs, { partitions: state.partitions.length, configs: Object.fromEntries(after) })
}

/** Loads the synonyms of the settings, which show the value that applies after a reset. */
async function withSynonyms(draft: Draft, changes: readonly TopicChange[]): Promise<TopicChange[]> {
  const resetting = changes.filter(({ settings }) => Object.values(settings).includes(null))
  const resources = resetting.map(({ topic }) => toResource(topic))
  const { values, errors } = await draft.clients.admin.describeConfigs(resources, { includeSynonyms: true }).outcomes()

  return changes.flatMap((change) => {
    const { topic, state } = change
    const error = errors.get(`TOPIC:${topic.name}`)
    if (error === undefined) {
      return { ...change, state: { ...state, entries: values.get(`TOPIC:${topic.name}`)?.entries ?? state.entries } }
    }

    draft.fail(topic, `cannot read the topic ${topic.name}`, error)
    return []
  })
}

/** Adds the brokers' default retention where the synonyms omit it. It is needed to compute the loss from a reset. */
async function withDefaultRetention(draft: Draft, changes: readonly TopicChange[]): Promise<readonly TopicChange[]> {
  const name = 'retention.ms'
  const needsIt = ({ state, settings }: TopicChange) => needsDefaultRetention(state.entries, settings)
  if (draft.onlyMissing || !changes.some(needsIt)) return changes

  const value = await readDefaultRetention(draft.clients.admin).catch(operational)
  return changes.flatMap((change) => {
    const { topic, state } = change
    const entry = state.entries.get(name)
    if (entry === undefined || !needsIt(change)) return change

    if (value instanceof Error) {
      draft.fail(topic, `cannot read the default of ${name} for ${topic.name}, so declare a number`, value)
      return []
    }
    const synonyms = [{ name, value, source: 'STATIC_BROKER_CONFIG' as const }]
    return { ...change, state: { ...state, entries: new Map(state.entries).set(name, { ...entry, synonyms }) } }
  })
}

async function addChange(draft: Draft, change: TopicChange): Promise<boolean> {
  const { topic } = change
  const details = describeChange(change)
  if (draft.onlyMissing) return draft.add({ action: 'change', kind: 'topic', details }, topic)

  const ownerCheck = await checkOwner(draft, change)
  const obstacles = [...findObstacles(change), ...ownerCheck.obstacles, ...checkMinIsr(draft, change)]
  for (const { field, cause } of obstacles) draft.refuse(topic, `the topic ${topic.name} ${cause}`, field)
  if (obstacles.length > 0) return false

  const losses = await findLosses(draft.clients, toRisks(change))
  return draft.add({ action: 'change', kind: 'topic', details, losses: [...losses, ...ownerCheck.warnings] }, topic)
}

function toRisks(change: TopicChange): RiskyChange {
  const { topic, state, partitions } = change
  const movesKeys = partitions !== undefined && !topic.isQueueTopic

  // The settings that a queue requires never lose jobs.
  const settings = topic.isQueueTopic ? {} : change.settings
  return { state, settings, movesKeys, removesReplicas: removesReplicas(change) }
}

/** An empty topic needs no consent, but may receive records while the run waits for confirmation or reassignments. */
function planRecounts(draft: Draft, changes: readonly TopicChange[]): void {
  const marked = draft.changes.filter(({ kind, losses }) => kind === 'topic' && losses.length > 0)
  const markedNames = new Set(marked.map(({ name }) => name))
  const unmarked = changes.filter(({ topic }) => !markedNames.has(topic.name))
  const risksOfStages = { replicas: 'removesReplicas', partitions: 'movesKeys', settings: 'settings' } as const

  for (const stage of ['replicas', 'partitions', 'settings'] as const) {
    draft.step(stage, async (report) => {
      for (const change of unmarked) {
        const { topic, state } = change
        const risk = risksOfStages[stage]
        const stageRisks = {
          state,
          settings: {},
          movesKeys: false,
          removesReplicas: false,
          [risk]: toRisks(change)[risk]
        }

        const [loss] = await findLosses(draft.clients, stageRisks)
        if (loss === undefined) continue
        const conflict = new Refusal('CONFLICT', `it was empty when the plan was made, but now ${loss}`)
        report.add(topic, `change the ${stage} of the topic ${topic.name}`, conflict)
      }
    })
  }
}

function describeChange({ topic, state, settings, partitions, replicas }: TopicChange): string[] {
  const details: string[] = []
  if (partitions !== undefined) details.push(`partitions: ${state.partitions.length} -> ${partitions}`)
  if (replicas !== undefined) {
    const isCopying = replicas.movingCounts.includes(Number(topic.replicas))
    const ending = isCopying ? ', which are being copied' : ''
    details.push(`replicas: ${replicas.presentCounts.join(' or ')} -> ${topic.replicas}${ending}`)
  }

  for (const [name, value] of Object.entries(settings)) {
    const before = formatSetting(name, valueAfter(name, state.entries, {}))
    const inherited = findInherited(state.entries.get(name))
    const resetValue = inherited === undefined ? 'default' : `default ${formatSetting(name, inherited)}`
    const after = value === null ? resetValue : formatSetting(name, value)
    details.push(`${name}: ${state.own.has(name) ? '' : 'default '}${before} -> ${after}`)
  }
  return details
}

function findObstacles(change: TopicChange): Obstacle[] {
  const { topic, state, settings, partitions, replicas } = change
  if (isBeingRestored(state)) return [{ cause: 'is being restored: apply again when the restore has finished' }]

  const obstacles: Obstacle[] = []
  const add = (field: string, cause: string) => obstacles.push({ field, cause })

  const count = state.partitions.length
  if (partitions !== undefined && partitions < count) {
    add('partitions', `has ${count} partitions, and Kafka cannot remove any: declare ${count} or more`)
  }

  // New partitions get as many replicas as the first partition, which during a reassignment has both old and new ones.
  const waitsForMoves = replicas !== undefined
  if (partitions !== undefined && change.isMoving && !waitsForMoves) add('partitions', IS_MOVING)

  if (replicas?.movingCounts.some((each) => each !== topic.replicas)) add('replicas', IS_MOVING)
  if (replicas?.error !== undefined) add('replicas', `may be moving, which cannot be read: ${replicas.error.message}`)

  const minIsr = Number(valueAfter(MIN_ISR, state.entries, settings))
  if (replicas !== undefined && minIsr > Number(topic.replicas)) {
    add('replicas', `has ${MIN_ISR}=${minIsr}, which is more than its replicas: declare a lower one too`)
  }

  const tieringObstacle = explainIgnoredTieringReset(state.entries, settings)
  if (tieringObstacle !== undefined) add(REMOTE_STORAGE, tieringObstacle)

  const content = guardedContent(topic.name)
  const needed = findOwnerRequirements(topic.name, {})?.configs ?? {}
  const isHarmful = (name: string) => changesValue(name, change) && settings[name] !== needed[name]
  const guarded = partitions === undefined ? RETENTION.find(isHarmful) : 'partitions'
  if (content !== undefined && guarded !== undefined)
    add(guarded, `holds ${content}, which other ${guarded} would lose`)

  for (const name of Object.keys(settings).filter((each) => !state.entries.has(each))) {
    if (!topicConfigDefinitions.has(name)) add(name, `cannot have ${name}, ${describeUnknown(name)}`)
  }
  return obstacles
}

/**
 * A higher minimum ISR blocks acks=all producers until enough replicas are in sync, as after an interrupted
 * reassignment.
 */
function checkMinIsr(draft: Draft, change: TopicChange): Obstacle[] {
  const { topic, state, settings, replicas, isMoving } = change
  const [before, after] = [{}, settings].map((each) => Number(valueAfter(MIN_ISR, state.entries, each)))
  if (!(after > before)) return []

  if (isMoving) return [{ field: MIN_ISR, cause: IS_MOVING }]

  const risk = findMinIsrRisk(state.partitions, after)
  if (risk?.stopsWrites) return [{ field: MIN_ISR, cause: `${risk.text}: apply again when the others have caught up` }]
  if (risk !== undefined && replicas === undefined)
    draft.notes.push({ kind: 'topic', name: topic.name, text: risk.text })
  return []
}

/** An export includes the topics of queues and Connect, and a bulk edit may break them. */
async function checkOwner(
  { clients }: Draft,
  change: TopicChange
): Promise<{ obstacles: Obstacle[]; warnings: string[] }> {
  const { topic, state, settings, partitions } = change
  const changed = RETENTION.filter((name) => changesValue(name, change))
  if (changed.length === 0 && partitions === undefined) return { obstacles: [], warnings: [] }

  // If the queue lookup fails, assume that the topic belongs to a queue.
  const found = await findOwningQueue(clients.admin, topic.name).catch(operational)
  const queue = found instanceof Error ? topic.name.replace(/\.jobs(\.failed)?$/, '') : found
  const needs = findOwnerRequirements(topic.name, { queue })
  if (needs === undefined) return { obstacles: [], warnings: [] }

  const configs = Object.fromEntries(changed.map((name) => [name, valueAfter(name, state.entries, settings)]))
  const unmet = findUnmetRequirements(
    { ...needs, isGuess: needs.isGuess || found instanceof Error },
    { partitions, configs }
  )
  if (needs.isGuess) return { obstacles: [], warnings: unmet.map(({ cause }) => `the topic ${cause}`) }
  return { obstacles: unmet, warnings: [] }
}

function changesValue(name: string, { state: { entries }, settings }: TopicChange): boolean {
  return name in findDifferences({ [name]: valueAfter(name, entries, settings) }, entries)
}

async function addDeletion(draft: Draft, { topic, state }: { topic: DeclaredTopic; state: TopicState }) {
  const cause = draft.onlyMissing ? undefined : await findDeletionObstacle(draft, state)
  if (cause !== undefined) {
    draft.refuse(topic, `cannot delete the topic ${topic.name}: ${cause}`)
    return false
  }

  const details = draft.onlyMissing ? [] : [await describeDeletion(draft.clients, state)]
  return draft.add({ action: 'delete', kind: 'topic', details }, topic)
}

async function findDeletionObstacle({ clients }: Draft, state: TopicState): Promise<string | undefined> {
  // A registry topic that was created with too many partitions can only be repaired by deleting it.
  const isMisshapen = state.name === SCHEMAS_TOPIC && state.partitions.length > 1
  const isRepair = isMisshapen && (await countTopicRecords(clients, state)) === 0

  const content = guardedContent(state.name)
  if (content !== undefined && !isRepair) return `it holds ${content}`
  if (isBeingRestored(state)) return 'it is being restored'
  return state.authorizedOperations?.includes('DELETE') === false
    ? 'this user needs the permission Delete on it'
    : undefined
}
