// Turns everything that was read into the actions of a restore and its findings.
import { SCHEMAS_TOPIC, setAsideTopic } from '@odradek/base'
import { findWeakenedSettings } from '@odradek/config'
import type { RegistryRecord } from '@odradek/registry-server/log'
import type { Manifest } from '../../archive/manifest.ts'
import type { Finding } from '../../findings/findings.ts'
import { filterConfigs, isEmpty } from '../../inheritance.ts'
import { findChosenConfigs } from '../options.ts'
import type { Context, Inputs } from './context.ts'
import { type CurrentGroups, checkCoordinators, type GroupPosition, planPosition } from './groups.ts'
import { retentionLimit } from './roll-forward.ts'
import { planSchemas, type SchemaScan } from './schemas.ts'
import type { Selection } from './selection.ts'
import { earlierTopic } from './sources.ts'
import { KEEP_EVERYTHING, type Layout, type Target } from './targets.ts'
import { STEP_BACK_MS_MAX } from './transactions.ts'

export interface TopicScan {
  readonly selections: readonly Selection[]
  readonly positions: readonly GroupPosition[]
  /** The unfinished jobs in its topic of parked jobs. Undefined if the backup lacks that topic or a part of it. */
  readonly parkedJobs: number | undefined
}

export interface Scan {
  /** By the topic's name in the backup. */
  readonly topics: ReadonlyMap<string, TopicScan>
  readonly schemas: SchemaScan
  /** What could not be read. */
  readonly findings: readonly Finding[]
}

export interface PlannedTopic extends Target, TopicScan {
  /** The time that the topic is restored to. */
  readonly reachedMs: number
}

export interface Actions extends Pick<Layout, 'isNewCluster' | 'settings' | 'queueGroups'> {
  readonly topics: readonly PlannedTopic[]
  readonly schemas: {
    readonly records: readonly RegistryRecord[]
    /** The records are valid only while this is the registry's `endOffset`. */
    readonly endOffset: number
    /** Set if _schemas has to be created for them. */
    readonly replicationFactor: number | undefined
  }
}

/** The replication factor that the registry itself uses. */
const REGISTRY_REPLICAS = 3

export function planRestore(
  inputs: Inputs,
  { layout, scan, groups }: { layout: Layout; scan: Scan; groups: CurrentGroups }
): { actions: Actions; findings: Finding[] } {
  const { cluster, options } = inputs
  const { isNewCluster, settings, queueGroups } = layout
  const findings = [...layout.findings, ...scan.findings]
  const context = { ...inputs, findings }
  const chosen = new Set(layout.sources.map(({ topic }) => topic.name))
  const unmatchedGroups = new Set(options.skippedGroups)

  const topics = layout.targets.map((target): PlannedTopic => {
    const { topic, manifest } = target.source
    const scanned = scan.topics.get(topic.name)!
    const { selections, parkedJobs: count } = scanned
    findings.push(...selections.flatMap(({ log }) => log.findings))
    if (selections.some(({ maySplitTransaction }) => maySplitTransaction)) {
      findings.push({ code: 'TRANSACTION_UNCERTAIN', topic: target.name, backup: target.source.earlier?.number })
    }
    checkRetention(context, { ...target, selections }, { isOnlyTopic: chosen.size === 1 })

    const parkedTopic = setAsideTopic(topic.name)
    const lacksJobs = count === undefined || (count > 0 && !chosen.has(parkedTopic))
    if (lacksJobs) findings.push({ code: 'JOBS_MISSING', topic: target.name, parkedTopic, count })

    const unread = manifest.leftOut?.groups ?? []
    for (const { group, reason: problem } of unread) {
      if (!options.skippedGroups?.some((name) => name === group))
        findings.push({ code: 'OFFSETS_MISSING', group, problem })
    }
    for (const { group = '' } of [...scanned.positions, ...unread, { group: target.name }])
      unmatchedGroups.delete(group)

    const positions = scanned.positions.flatMap(
      (saved) => planPosition(context, saved, { target, log: selections[saved.partition].log, groups }) ?? []
    )
    return {
      ...target,
      ...scanned,
      positions,
      reachedMs: findTimeReached(context, { ...target, selections }, layout.base)
    }
  })

  for (const group of unmatchedGroups) findings.push({ code: 'GROUP_NOT_FOUND', group })
  checkCoordinators(
    context,
    topics.flatMap(({ positions }) => positions),
    settings?.brokers ?? cluster.brokers
  )

  const records = planSchemas(context, scan.schemas)
  const isRestored = topics.some(({ name }) => name === SCHEMAS_TOPIC)
  if (records.length > 0 && !isRestored && cluster.topics.get(SCHEMAS_TOPIC)?.sentinel) {
    findings.push({ code: 'TOPIC_EXISTS', topic: SCHEMAS_TOPIC, isUnfinished: true })
  }
  const isCreated = records.length > 0 && !isRestored && !cluster.topicIds.has(SCHEMAS_TOPIC)
  const replicationFactor = isCreated ? Math.min(REGISTRY_REPLICAS, cluster.machineCount) : undefined
  const schemas = { records, endOffset: scan.schemas.current?.endOffset ?? 0, replicationFactor }
  return { actions: { topics, schemas, isNewCluster, settings, queueGroups }, findings }
}

type Selected = Target & Pick<TopicScan, 'selections'>

/** Stopping before the requested time is a gap only if a new backup could reach a later time. */
function findTimeReached({ cluster, options, findings }: Context, { source, selections }: Selected, base: Manifest) {
  const { name: topic, topicId } = source.topic
  const { number: backup, timeMs } = source.manifest
  const isShort = timeMs < (options.asOfMs ?? 0)
  if (isShort && cluster.topicIds.get(topic) === topicId && options.backup === undefined) {
    findings.push({ code: 'TIME_NOT_REACHED', topic, reachedMs: timeMs, cause: 'noBackup' })
  } else if (isShort || (options.topics === undefined && backup < base.number)) {
    findings.push({ code: 'SOURCE_CHOSEN', topic, backup, timeMs })
  }

  const requestedMs = Math.min(timeMs, source.asOfMs)
  const reachedMs = Math.min(requestedMs, ...selections.map((selection) => selection.reachedMs))
  if (reachedMs < requestedMs - STEP_BACK_MS_MAX) {
    findings.push({ code: 'TIME_NOT_REACHED', topic, reachedMs, cause: 'transaction' })
  }

  // A log with a gap in the middle still reaches the requested time.
  const missing = selections
    .filter(({ log }) => log.endsEarly)
    .flatMap(({ log }) => log.findings)
    .filter((each) => each.code === 'RECORDS_MISSING')
  return Math.min(reachedMs, ...missing.map((each) => each.reachedMs ?? Infinity))
}

/** Records keep their timestamps, so retention may delete them right after the restore. */
function checkRetention({ options, findings }: Context, target: Selected, { isOnlyTopic }: { isOnlyTopic: boolean }) {
  const { name: topic, source, effective, original, selections } = target
  const sum = (count: (counts: Selection['counts']) => number) =>
    selections.reduce((total, { counts }) => total + count(counts), 0)
  const records = sum((counts) => counts.records)
  const bytesMax = retentionLimit(effective, 'retention.bytes')
  const expiring = [
    ['retention.ms', sum(({ expired }) => expired)],
    [
      'retention.bytes',
      sum(({ records, bytes }) => (bytes > bytesMax ? Math.ceil(records * (1 - bytesMax / bytes)) : 0))
    ]
  ] as const

  // A --config for several topics is probably meant for those that inherit the setting.
  const chosen = findChosenConfigs(options, source.topic.name)
  const saved = (earlierTopic(source) ?? source.topic).configs
  const own = filterConfigs(saved, (name) => name in KEEP_EVERYTHING && !(name in chosen.scoped))
  const reduced = isOnlyTopic ? {} : findWeakenedSettings(own, [effective])
  if (!isEmpty(reduced)) findings.push({ code: 'RETENTION_REDUCED', topic, configs: reduced })

  for (const [setting, expired] of expiring) {
    if (expired === 0) continue

    // A backup still contains values that compaction has since removed. They could push live keys over a size limit.
    const isSize = setting === 'retention.bytes'
    const evictsKeys = isSize && original['cleanup.policy'].includes('compact') && !chosen.all[setting]
    const isLowered = retentionLimit(effective, setting) < retentionLimit(original, setting)
    const data = { topic, setting, value: effective[setting] }

    if (evictsKeys || (isLowered && !isEmpty(reduced))) findings.push({ code: 'SETTING_DELETES_RECORDS', ...data })
    // A log is normally somewhat larger than its size limit, because only whole segments are deleted.
    if (isSize && !isLowered) continue
    // In a restore of the whole cluster, a short-lived topic expires as the original would have, and blocks no other.
    const isUnexpected = expired === records && (options.topics !== undefined || isLowered)
    findings.push({ code: isUnexpected ? 'ALL_RECORDS_EXPIRE' : 'RECORDS_EXPIRE', ...data, expired, records })
  }
}
