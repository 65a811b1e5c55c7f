// Decides whether a topology may start on the state of its predecessor. Pure: startup.ts reads the facts and applies
// the result. All internal topic names here are without the application id.
//
// Invariant: if there are no problems, then after the adjustments every existing changelog is either read in the
// format in which it was written, or recorded as dormant.

import { CHANGELOG_SENTINEL_MS, readTopicDurationMs } from '@odradek/base'
import type { InternalTopicPlan } from '../assignment/topics-plan.ts'
import { findConflicts, findRenumbered } from './conflicts.ts'
import { type Progress, planDerivedStores } from './derived-stores.ts'
import { type StateDescription, type StoredDescription, topologyFingerprint } from './description.ts'
import { type Conflict, conflictId, toProblem, type UpgradeProblem } from './problems.ts'
import { describeSkippedRows, findStaleRows } from './stale-rows.ts'

export const RETENTION_CONFIGS = ['retention.ms', 'min.compaction.lag.ms'] as const
const HISTORY_MAX = 10

export interface Activity extends Progress {
  /** True if the group has members, which can write to any internal topic at any time. */
  readonly isRunning: boolean
}

export interface ClusterFacts {
  /** The partition counts of the existing topics that start with the application id. */
  readonly partitions: ReadonlyMap<string, number>
  /** The internal topics that the new topology needs. */
  readonly planned: ReadonlyMap<string, InternalTopicPlan>
  /** The current `RETENTION_CONFIGS` of changelogs, where they can be read. */
  readonly retention: ReadonlyMap<string, Readonly<Record<string, number>>>
  /** If absent, the application is assumed to be stopped, with data in every topic. */
  readonly activity?: Activity
}

export type Adjustment =
  | { readonly kind: 'delete-topic'; readonly topic: string }
  | { readonly kind: 'raise-config'; readonly topic: string; readonly name: string; readonly value: string }

export interface Comparison {
  readonly problems: readonly UpgradeProblem[]
  /** The topics of new and returning tables. The result for them depends on `activity`. */
  readonly added: readonly string[]
  /** The other fields apply only if there are no problems. */
  readonly adjustments: readonly Adjustment[]
  /** Topics that may hold state, and that this version is the first to leave unused. */
  readonly unused: readonly string[]
  readonly warnings: readonly string[]
  readonly description: StoredDescription
}

export interface Upgrade {
  readonly previous: StoredDescription | undefined
  readonly next: StateDescription
  readonly accepted: readonly string[]
}

export function compare(upgrade: Upgrade, facts: ClusterFacts): Comparison {
  const { previous, next, accepted } = upgrade
  const conflicts = [
    ...(previous
      ? findConflicts(previous, next, facts.partitions)
      : findRenumbered(next, [...facts.partitions.keys()])),
    ...partitionConflicts(facts)
  ]
  const {
    loses = [],
    recreate = [],
    keep = []
  } = Object.groupBy(conflicts, (conflict) => classifyConflict(conflict, upgrade, facts))

  const { partitions, planned, activity } = facts
  const acceptedLosses = loses.filter((each) => accepted.includes(conflictId(each)))
  const givenUp = new Set([...recreate, ...acceptedLosses].map(({ topic }) => topic))
  const derived = planDerivedStores({ ...upgrade, partitions, progress: activity, losses: loses, dropped: givenUp })

  // Running instances still use the topics of a removed store, so those are deleted by a later startup.
  const removals = acceptedLosses.filter(({ kind }) => kind === 'store-removed' || kind === 'repartition-removed')
  const removed = [...(previous?.discarded ?? []), ...removals.map(({ topic }) => topic)].filter(
    (topic) => partitions.has(topic) && !planned.has(topic)
  )
  const discarded = activity?.isRunning ? [...new Set(removed)] : []

  const dropped = new Set([...givenUp, ...derived.dropped, ...removed])
  const deleted = [...dropped].filter((topic) => partitions.has(topic) && !discarded.includes(topic))
  const hasRows = activity === undefined || activity.isRunning || activity.consumed.size > 0
  const stale = hasRows ? findStaleRows({ previous, next, dropped }) : []
  const open = [
    ...loses.filter(({ topic }) => !givenUp.has(topic)),
    ...derived.conflicts,
    ...stale.filter((each) => !accepted.includes(conflictId(each)))
  ]
  if (facts.activity?.isRunning) open.push(...deleted.map((topic): Conflict => ({ kind: 'instances-running', topic })))

  const kept = [...keep.map(({ topic }) => topic), ...discarded].filter((topic) => !deleted.includes(topic))
  const unused = previous ? kept.filter((topic) => !isDormant(previous, topic)) : unexplainedChangelogs(facts)
  return {
    problems: open.map((conflict) => toProblem(conflict, open)),
    added: derived.added,
    adjustments: [
      ...deleted.map((topic): Adjustment => ({ kind: 'delete-topic', topic })),
      ...retentionAdjustments(upgrade, facts).filter(({ topic }) => !dropped.has(topic))
    ],
    unused: unused.filter((topic) => !dropped.has(topic)),
    warnings: derived.incomplete.map(describeSkippedRows),
    description: nextDescription(upgrade, facts, {
      kept,
      deleted,
      discarded,
      lost: [...givenUp].filter((topic) => partitions.has(topic)),
      fillIds: derived.fillIds
    })
  }
}

function classifyConflict(
  conflict: Conflict,
  { previous, next }: Upgrade,
  facts: ClusterFacts
): 'harmless' | 'keep' | 'recreate' | 'loses' {
  const { kind, topic } = conflict
  const { activity } = facts
  if (kind === 'partitions-changed') return 'loses'
  if (kind === 'changelog-replaced')
    return activity?.consumed.has(conflict.restoredFrom) === false ? 'harmless' : 'loses'
  if (!facts.partitions.has(topic)) return 'harmless'

  if (activity?.empty.has(topic) && !activity.isRunning) {
    // Another type of store needs another cleanup policy.
    const isOtherType = kind === 'store-changed' && conflict.changes.some(({ property }) => property === 'kind')
    return isOtherType ? 'recreate' : 'harmless'
  }

  // A rollback, or an old instance that restarts during a rolling deployment, leaves newer state in place.
  const hasRunBefore = previous?.history?.includes(topologyFingerprint(next)) === true
  if (kind === 'store-removed' && !facts.planned.has(topic) && (hasRunBefore || isDormant(previous, topic)))
    return 'keep'
  if (kind === 'repartition-removed' && hasRunBefore && activity?.isRunning) return 'keep'
  return 'loses'
}

function isDormant(previous: StoredDescription | undefined, topic: string): boolean {
  return previous?.dormant?.some(({ changelog }) => changelog === topic) === true
}

function partitionConflicts({ planned, partitions }: ClusterFacts): Conflict[] {
  return [...planned].flatMap(([topic, { partitions: to }]): Conflict[] => {
    const from = partitions.get(topic) ?? to
    // A pattern that matches no topic yet has no tasks.
    return from === to || to === 0 ? [] : [{ kind: 'partitions-changed', topic, from, to }]
  })
}

/**
 * Without a description, these changelogs may belong to a renamed store, but also to an application whose id starts
 * with this application's id.
 */
function unexplainedChangelogs({ planned, partitions, activity }: ClusterFacts): string[] {
  const changelogs = (topics: ReadonlyMap<string, unknown>) =>
    [...topics.keys()].filter((topic) => topic.endsWith('-changelog'))
  const hasNewStore = changelogs(planned).some((topic) => !partitions.has(topic))
  if (!hasNewStore || activity?.consumed.size === 0) return []
  return changelogs(partitions).filter((topic) => !planned.has(topic) && !activity?.empty.has(topic))
}

/**
 * Never lowers a value. A value that an administrator has set is kept if it covers a store whose retention has not
 * grown.
 */
function retentionAdjustments({ previous, next }: Upgrade, facts: ClusterFacts): Adjustment[] {
  return next.stores.flatMap(({ changelog: topic, kind, retentionMs }): Adjustment[] => {
    const name = kind === 'key-value' ? 'min.compaction.lag.ms' : 'retention.ms'
    const plan = facts.planned.get(topic)
    // If the configuration is unreadable, the topic may already have the sentinel, which must not be lowered.
    const mayBeProtected = plan?.followsStreamTime && !facts.retention.has(topic)
    const value = mayBeProtected ? CHANGELOG_SENTINEL_MS : plan?.configs[name]
    if (retentionMs === undefined || value === undefined || !facts.partitions.has(topic)) return []

    const before = previous?.stores.find(({ changelog }) => changelog === topic)
    const beforeMs = before === undefined ? retentionMs : (before.retentionMs ?? 0)
    const currentMs = readTopicDurationMs(facts.retention.get(topic)?.[name], beforeMs)
    const isNeeded = retentionMs > Math.min(beforeMs, currentMs) && currentMs < readTopicDurationMs(value, 0)
    return isNeeded ? [{ kind: 'raise-config', topic, name, value }] : []
  })
}

interface Outcome extends Record<'kept' | 'deleted' | 'discarded' | 'lost', readonly string[]> {
  readonly fillIds: ReadonlyMap<string, string>
}

function nextDescription(
  { previous, next }: Upgrade,
  { planned, partitions }: ClusterFacts,
  { kept, deleted, discarded, lost, fillIds }: Outcome
): StoredDescription {
  const { stores = [], dormant = [], history = [], topics = {} } = previous ?? {}
  const current = topologyFingerprint(next)
  const remaining = Object.entries(topics).filter(([topic]) => partitions.has(topic) && !deleted.includes(topic))
  const former = next.stores.flatMap(({ changelog, retentionMs = 0 }) => {
    const beforeMs = stores.find((store) => store.changelog === changelog)?.retentionMs ?? retentionMs
    const formerMs = Math.min(beforeMs, previous?.formerRetentions?.[changelog] ?? beforeMs)
    return formerMs < retentionMs ? [[changelog, formerMs] as const] : []
  })
  return {
    ...next,
    stores: next.stores.map((store) => ({ ...store, fillId: fillIds.get(store.changelog) })),
    discarded,
    ...(former.length > 0 && { formerRetentions: Object.fromEntries(former) }),
    dormant: [...stores, ...dormant].filter(({ changelog }) => kept.includes(changelog)),
    // Earlier versions cannot return to state that was given up.
    history: [...history.filter((each) => each !== current && lost.length === 0), current].slice(-HISTORY_MAX),
    topics: Object.fromEntries([...remaining, ...[...planned].map(([topic, plan]) => [topic, plan.partitions])])
  }
}
