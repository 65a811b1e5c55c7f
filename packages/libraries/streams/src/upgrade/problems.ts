// The ways in which a new topology can conflict with existing state, and the message and fix for each.
import { OdradekError } from '@odradek/base'
import { KafkaError } from '@odradek/client'
import { ErrorCode } from '@odradek/protocol'
import type { World } from '@odradek/world'
import { fingerprint } from './description.ts'

export interface FormatChange {
  readonly property: 'kind' | 'key' | 'value' | 'otherValue' | 'windows' | 'partitionedBy'
  readonly from: string
  readonly to: string
}

/** `topic` is the affected internal topic, without the application id. */
export type Conflict = { readonly topic: string } & (
  | { readonly kind: 'store-renamed'; readonly store: string; readonly previousStore: string }
  | { readonly kind: 'store-removed'; readonly store: string }
  | { readonly kind: 'store-changed'; readonly store: string; readonly changes: readonly FormatChange[] }
  | { readonly kind: 'changelog-replaced'; readonly store: string; readonly restoredFrom: string }
  | {
      readonly kind: 'store-incomplete'
      readonly store: string
      readonly sources: readonly string[]
      readonly cause: 'input-consumed' | 'stream-consumed' | 'shared-topic' | 'stateful-transformer'
    }
  | { readonly kind: 'join-changed'; readonly stores: readonly string[]; readonly from: string; readonly to: string }
  | { readonly kind: 'source-removed'; readonly store: string; readonly sources: readonly string[] }
  | { readonly kind: 'partitions-changed'; readonly from: number; readonly to: number }
  | { readonly kind: 'repartition-removed' }
  | { readonly kind: 'repartition-changed'; readonly changes: readonly FormatChange[] }
  | { readonly kind: 'instances-running' }
)

export type UpgradeProblem = Conflict & {
  /** The entry for `acceptStateLoss` that accepts this change and no other. Absent if it cannot be accepted. */
  readonly id?: string
  /** What would be lost, and how to keep it. */
  readonly message: string
}

export function conflictId(conflict: Conflict): string {
  return `${conflict.topic}:${fingerprint(conflict)}`
}

/** `all` are the conflicts that are reported together, whose fixes must not invalidate each other. */
export function toProblem(conflict: Conflict, all: readonly Conflict[] = [conflict]): UpgradeProblem {
  const message = explainConflict(conflict, all)
  if (conflict.kind === 'instances-running') return { ...conflict, message }
  const id = conflictId(conflict)
  return {
    ...conflict,
    id,
    message: `${message} To ${describeLoss(conflict)} instead, add '${id}' to acceptStateLoss.`
  }
}

function describeLoss(conflict: Conflict): string {
  if (conflict.kind === 'join-changed' || conflict.kind === 'source-removed') return 'keep those rows'
  if (conflict.kind !== 'store-incomplete') return 'delete this data'
  return conflict.cause === 'shared-topic' ? 'rebuild all aggregations of that groupBy' : 'start without those rows'
}

export function isRefusal(error: unknown): boolean {
  return error instanceof OdradekError && error.reason === 'TOPOLOGY_INCOMPATIBLE'
}

export function topologyIncompatible(
  applicationId: string,
  problems: readonly UpgradeProblem[],
  inputs: readonly string[] = []
): OdradekError {
  const reset = `\nTo delete all state and reprocess the input, for example in development, stop all instances and run this with your --bootstrap-server: kafka-streams-application-reset --application-id ${applicationId} --input-topics ${inputs.join(',')}`
  const list = problems.map(({ message }) => `\n- ${message}`).join('')
  return new OdradekError(
    'TOPOLOGY_INVALID',
    `The topology is incompatible with the state of ${applicationId}:${list}${inputs.length === 0 || problems.every(({ id }) => id === undefined) ? '' : reset}`,
    {
      reason: 'TOPOLOGY_INCOMPATIBLE',
      details: { problems }
    }
  )
}

/** Records of an internal topic or a table that the brokers have deleted although a task needed them. */
export interface DeletedRecords {
  /** The full name. */
  readonly topic: string
  readonly message: string
}

/**
 * Throws unless all losses are accepted, and then logs them. An id covers all partitions of its topic, because tasks
 * find their losses one at a time, and on different instances.
 */
export function requireAcceptedLosses(
  { world, options }: { readonly world: World; readonly options: { readonly acceptStateLoss?: readonly string[] } },
  losses: readonly DeletedRecords[]
): void {
  const problems = losses
    .map(({ topic, message }) => ({ id: `${topic}:deleted-records`, message }))
    .filter(({ id }) => !options.acceptStateLoss?.includes(id))
  if (problems.length > 0) {
    const texts = problems.map(
      ({ id, message }) =>
        `${message}. To continue without those records, add '${id}' to acceptStateLoss for one deployment.`
    )
    throw new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, {
      code: 'STATE_STORE_FAILED',
      message: texts.join('\n'),
      retriable: false,
      reason: 'STATE_RECORDS_DELETED',
      details: { problems }
    })
  }
  for (const { message } of losses) world.logger.log('WARN', 'odradek.streams', message)
}

const DRAIN = 'let the previous version process all its input, and stop all its instances before you start this one'
const FILL_FIXES = {
  'input-consumed':
    "To restore them from that topic, give its table() a store option, and call build({ topologyOptimization: 'reuse.ktable.source.topics' }). This applies to all tables, and a rollback must keep it.",
  'stream-consumed': 'To fill it from the retained input, reset the application.',
  'shared-topic':
    'It shares a repartition topic with an existing aggregation. To fill it, give it its own groupBy with a different name.',
  'stateful-transformer':
    'Filling it would repeat the calls of a transformValues that uses other stores. Remove the new store, or reset the application.'
}
const LABELS = {
  kind: 'type',
  key: 'key serde',
  value: 'value serde',
  otherValue: 'other value serde',
  windows: 'windows',
  partitionedBy: 'partitioning serde'
}

function explainConflict(conflict: Conflict, all: readonly Conflict[]): string {
  const { topic } = conflict
  switch (conflict.kind) {
    case 'store-renamed':
      return `The store ${conflict.previousStore} appears to be named ${conflict.store} now, and would lose its state. ${renameFix(conflict, all)}`
    case 'store-removed':
      return `No store uses the changelog of ${conflict.store} any more. Restore that store with logging enabled, or pass its state to another one with topology.reuseChangelog({ store, previousStore: '${changelogStore(topic)}' }).`
    case 'store-changed':
      return `The store ${conflict.store} would misread its state: ${listChanges(conflict.changes)}. To keep the state, ${listFixes(conflict.changes)}.`
    case 'changelog-replaced':
      return `The store ${conflict.store} was restored from ${conflict.restoredFrom}, and a changelog of its own would lack those records. Build the topology with the optimization reuse.ktable.source.topics, as before.`
    case 'store-incomplete':
      return `The new store ${conflict.store} would lack the rows that were already read from ${conflict.sources.join(', ')}. ${FILL_FIXES[conflict.cause]}`
    case 'join-changed':
      return `The join of ${conflict.stores.join(' and ')} has changed from ${conflict.from} to ${conflict.to}. Its existing results are not recomputed, so rows without a match would stay wrong, and so would aggregations of them. Restore the previous join, or reset the application.`
    case 'source-removed':
      return `The store ${conflict.store} has rows from ${conflict.sources.join(', ')}, which it no longer reads. To remove them, reset the application.`
    case 'partitions-changed':
      return `The internal topic ${topic} has ${conflict.from} partitions and needs ${conflict.to}. To keep the state, pass each input of the stateful operator through repartition({ name, partitions: ${conflict.from} }). For a table, use stream(…).repartition(…).toTable({ store }).`
    case 'repartition-removed':
      return `The internal topic ${topic} is no longer read, but may have unprocessed records. ${repartitionFix(topic)}`
    case 'repartition-changed':
      return `Unprocessed records in the internal topic ${topic} would be misread: ${listChanges(conflict.changes)}. Either ${listFixes(conflict.changes)}, or ${DRAIN}.`
    case 'instances-running':
      return `The internal topic ${topic} cannot be deleted while the application is running. Stop all instances, wait until they have left the group, and start again. The topic belongs to a store that is discarded, or that has missed updates and is rebuilt automatically.`
  }
}

export function changelogStore(changelog: string): string {
  return changelog.replace(/-changelog$/, '')
}

/**
 * The `store` option sets the exact name for tables and aggregations, while joins and `suppress` append a suffix. It
 * can also renumber later operators, so it is never suggested together with a `reuseChangelog` call.
 */
function renameFix(
  { store, previousStore }: { store: string; previousStore: string },
  all: readonly Conflict[]
): string {
  const hasStoreOption = all.every(
    (each) => each.kind !== 'store-renamed' || /(?<!SUPPRESS-|SUBSCRIPTION-)STATE-STORE-\d{10}$/.test(each.store)
  )
  return hasStoreOption
    ? `Give its operator the option { store: '${previousStore}' }.`
    : `Call topology.reuseChangelog({ store: '${store}', previousStore: '${previousStore}' }) on the built topology.`
}

function listChanges(changes: readonly FormatChange[]): string {
  return changes.map(({ property, from, to }) => `its ${LABELS[property]} changed from ${from} to ${to}`).join(', and ')
}

function listFixes(changes: readonly FormatChange[]): string {
  const fixes = changes.map(({ property, from }) => {
    if (property === 'key' || property === 'value' || property === 'otherValue')
      return `give its operator { ${property}: ${from} }`
    if (property === 'partitionedBy')
      return `group or repartition its input, and whatever it is joined with, using { key: ${from} }`
    return `restore the previous ${LABELS[property]}`
  })
  return fixes.join(' and ')
}

/** The generated topic names of a foreign-key join cannot be set explicitly. */
function repartitionFix(topic: string): string {
  if (!topic.endsWith('-repartition')) return `To keep them, ${DRAIN}.`
  const name = topic.replace(/-repartition$/, '')
  return `Either keep the topic, with { name: '${name}' } on the groupBy or on a repartition() before the operator, or ${DRAIN}.`
}
