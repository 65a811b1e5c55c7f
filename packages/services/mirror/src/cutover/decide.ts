// The pure decision of the cut-over check. A flow is ready if no finding is a blocker. A blocker means that moving now
// could lose records, skip them, or corrupt state. Repeated delivery to a stateless group is only a warning.

import { readTopicDurationMs } from '@odradek/base'
import { list } from '@odradek/connect'
import { findRequiredSettings, isLeftToTarget } from '../copy-safety.ts'
import { isScheduled } from '../schedule.ts'
import { checkUncopiedJobs } from '../uncopied-jobs.ts'
import type {
  Evidence,
  GroupEvidence,
  OffsetEvidence,
  PartitionEvidence,
  SchemaVersion,
  TopicEvidence
} from './evidence.ts'
import { createFinding, type Finding, type FindingCode, type Reset } from './findings.ts'

const TIMESTAMP_TYPE = 'message.timestamp.type'
/** These findings are resolved only while MirrorMaker runs. */
const UNFINISHED_WORK: readonly FindingCode[] = [
  'COPY_MISSING',
  'RECORDS_PENDING',
  'GROUP_NOT_SYNCED',
  'FILL_NOT_SYNCED'
]

/** Each of `accepted` is `CODE` or `CODE:NAME`, and turns the matching blockers into warnings. */
export function decideCutover(evidence: Evidence, accepted: readonly string[] = []): Finding[] {
  const { workers, sourceName: source } = evidence
  const findings = [
    ...(workers.takeover ? [createFinding('FLOW_TAKEN_OVER', { time: workers.takeover.time })] : []),
    ...evidence.listGaps.map((reason) => createFinding('LIST_INCOMPLETE', { reason })),
    ...evidence.unmatchedPatterns.map((pattern) => createFinding('PATTERN_UNMATCHED', { pattern })),
    ...evidence.reversedTopics.map((topic) => createFinding('FLOW_REVERSED', { topic, source })),
    ...evidence.topics.flatMap((topic) => [...checkCopy(topic, evidence), ...checkRecords(topic, evidence)]),
    ...evidence.groups.flatMap((group) => [...checkGroup(group, evidence)]),
    ...checkOmissions(evidence),
    ...checkSchemas(evidence),
    ...workers.failures.map((failure) => createFinding('TASK_FAILED', failure, 'warning'))
  ]

  const shouldRun = evidence.reversedTopics.length === 0 && findings.some(({ code }) => UNFINISHED_WORK.includes(code))
  if (shouldRun && !workers.isRunning && !workers.takeover)
    findings.push(createFinding('MIRROR_STOPPED', {}, 'warning'))

  const isAccepted = ({ code, fields: { topic, group, subject } }: Finding): boolean =>
    accepted.includes(code) || [topic, group, subject].some((name) => name && accepted.includes(`${code}:${name}`))
  return findings.map((finding) => (isAccepted(finding) ? { ...finding, severity: 'warning' } : finding))
}

/** These are only warnings, because a correct migration can leave each of them behind on purpose. */
function* checkOmissions(evidence: Evidence): Generator<Finding> {
  const { groups, schemas, excludedGroups = [], unselectedTopics = [] } = evidence
  for (const group of excludedGroups) yield createFinding('GROUP_EXCLUDED', { group }, 'warning')

  for (const { topic, copyName, source, copy } of evidence.topics) {
    // Producers do not write to a prefixed copy.
    if (copyName !== topic) continue
    if (source.configs[TIMESTAMP_TYPE] === 'LogAppendTime' && copy?.configs[TIMESTAMP_TYPE] === 'CreateTime')
      yield createFinding('TIMESTAMP_TYPE_DIFFERS', { topic, copy: copyName }, 'warning')
  }

  // An application commits no offsets for its global tables and outputs, so only the user can tell which they are.
  const applications = groups.filter(({ stateTopics }) => stateTopics.length > 0).map(({ group }) => group)
  const checkedElsewhere = new Set([schemas.topic, ...groups.flatMap(({ uncopiedInputs }) => uncopiedInputs)])
  const topics = unselectedTopics.filter((topic) => !checkedElsewhere.has(topic))
  if (applications.length > 0 && topics.length > 0)
    yield createFinding('TOPICS_NOT_SELECTED', { applications, topics }, 'warning')
}

function* checkCopy({ topic, copyName, source, copy }: TopicEvidence, { settings }: Evidence): Generator<Finding> {
  if (copy === undefined) {
    yield createFinding('COPY_MISSING', { topic, copy: copyName })
    return
  }

  if (copy.partitionCount !== source.partitionCount) {
    yield createFinding('PARTITIONS_DIFFER', {
      topic,
      sourceCount: source.partitionCount,
      copyCount: copy.partitionCount
    })
  }
  if (copy.replicationFactor < source.replicationFactor) {
    const fields = { topic, sourceFactor: source.replicationFactor, copyFactor: copy.replicationFactor }
    yield createFinding('FEWER_REPLICAS', fields, 'warning')
  }
  for (const [setting, required] of Object.entries(findRequiredSettings({ source, copy }))) {
    const fields = { topic, copy: copyName, setting, required, actual: copy.configs[setting] }
    yield createFinding('SETTING_LESS_SAFE', fields, isLeftToTarget(settings, setting) ? 'warning' : 'blocker')
  }
}

function* checkRecords(evidence: TopicEvidence, { sourceName: source, groups }: Evidence): Generator<Finding> {
  const { topic } = evidence
  const select = (matches: (partition: PartitionEvidence) => boolean): number[] =>
    evidence.partitions.filter(matches).map(({ partition }) => partition)

  for (const [code, partitions] of [
    ['RECORDS_PENDING', select((each) => each.hasPendingRecords)],
    ['TRANSACTION_OPEN', select((each) => each.hasOpenTransaction)],
    ['COPY_INCOMPLETE', select((each) => each.isCopyIncomplete)]
  ] as const) {
    if (partitions.length > 0) yield createFinding(code, { topic, partitions })
  }
  for (const kind of ['found', 'possible']) {
    const partitions = select(({ abortedRecords }) => abortedRecords === kind)
    if (partitions.length > 0)
      yield createFinding('ABORTED_RECORDS', { topic, partitions, source, isCertain: kind === 'found' })
  }

  for (const { partition, incidents } of evidence.partitions) {
    const open = incidents.filter(
      (each) => each.kind !== 'gap' || each.isCompacted || !wasPurged(evidence, { partition, ...each }, groups)
    )
    yield* open.map((incident) =>
      incident.kind === 'gap'
        ? createFinding('RECORDS_LOST', {
            topic,
            partition,
            from: incident.from,
            to: incident.offset,
            atMs: incident.atMs,
            ...(incident.isCompacted && { isCompacted: true })
          })
        : createFinding('RECORD_REJECTED', { topic, partition, offset: incident.offset, reason: incident.reason })
    )
  }

  if (evidence.hasEarlierState) yield createFinding('STATE_WAS_RESET', { topic }, 'warning')
  yield* checkUncopiedJobs(topic, evidence)
}

/**
 * Streams applications and queue workers delete the records that they have processed from topics with unlimited
 * retention. Such records do not need to be replicated.
 */
function wasPurged(
  { topic, source }: TopicEvidence,
  last: { partition: number; offset: number },
  groups: readonly GroupEvidence[]
): boolean {
  const isUnlimited = ['retention.ms', 'retention.bytes'].every(
    (name) => readTopicDurationMs(source.configs[name], 0) === Infinity
  )
  const readers = groups
    .flatMap(({ offsets }) => offsets)
    .filter((at) => at.topic === topic && at.partition === last.partition)
  return isUnlimited && readers.length > 0 && readers.every(({ sourceOffset }) => sourceOffset > last.offset)
}

/**
 * A crash can lose a partition's last offset sync. A drained group then belongs at the end of the fully replicated
 * target partition.
 */
function planReset(offsets: readonly OffsetEvidence[], { topics, settings }: Evidence): Reset | undefined {
  const topic = topics.find((each) => each.topic === offsets[0].topic)
  if (topic?.copy === undefined || topic.partitions.some((each) => each.hasPendingRecords || each.hasOpenTransaction))
    return undefined
  if (!offsets.every(({ hasCaughtUp }) => hasCaughtUp)) return undefined
  return { copy: topic.copyName, brokers: list(settings['target.cluster.bootstrap.servers']).join() }
}

function classifyOffset({ targetOffset, translatedOffset, safeOffset, isExact, lacksFill }: OffsetEvidence) {
  if (targetOffset === undefined) return 'unsynced'
  if (targetOffset > safeOffset) return 'ahead'
  if (isExact) return lacksFill ? 'unfilled' : 'exact'
  return targetOffset < (translatedOffset ?? 0) ? 'unsynced' : 'replays'
}

function* checkGroup(
  { group, isActive, stateTopics, uncopiedInputs, offsets }: GroupEvidence,
  evidence: Evidence
): Generator<Finding> {
  for (const topic of stateTopics) {
    if (!isCopiedWithSameName(topic, evidence)) yield createFinding('STATE_NOT_COPIED', { group, topic })
  }
  for (const topic of uncopiedInputs.filter((input) => !stateTopics.includes(input))) {
    yield createFinding('INPUT_NOT_COPIED', { group, topic }, stateTopics.length > 0 ? 'blocker' : 'warning')
  }
  if (isActive) yield createFinding('GROUP_ACTIVE', { group })

  const isSyncEnabled = isScheduled(evidence.settings, 'sync.group.offsets')
  // The offsets of an active group keep changing, so a comparison would only add noise.
  const settled = isActive
    ? offsets.filter((each) => each.targetOffset === undefined || classifyOffset(each) === 'ahead')
    : offsets
  for (const [topic, ofTopic] of Map.groupBy(settled, (offset) => offset.topic)) {
    for (const [kind, ofKind] of Map.groupBy(ofTopic, classifyOffset)) {
      const fields = { group, topic, partitions: ofKind.map(({ partition }) => partition).sort((a, b) => a - b) }
      const reset = isActive ? undefined : planReset(ofKind, evidence)
      if (kind === 'unsynced') yield createFinding('GROUP_NOT_SYNCED', { ...fields, isSyncEnabled, reset })
      if (kind === 'unfilled') yield createFinding('FILL_NOT_SYNCED', fields)
      if (kind === 'ahead') yield createFinding('GROUP_AHEAD', fields)
      // The replicated state already includes the redelivered records, so a Streams application would count them twice.
      if (kind === 'replays')
        yield createFinding('GROUP_REPLAYS', { ...fields, reset }, stateTopics.length > 0 ? 'blocker' : 'warning')
    }
  }
}

const isCopiedWithSameName = (name: string, { topics }: Evidence): boolean =>
  topics.some(({ topic, copyName }) => topic === name && copyName === name)

/** Each registry context, which prefixes its subjects with `:.NAME:`, has its own ids. */
const CONTEXT = /^:\.[^:]*:/
const idKey = ({ subject, id }: SchemaVersion): string => `${CONTEXT.exec(subject)?.[0] ?? ''}${id}`
const versionKey = ({ subject, version }: SchemaVersion): string => `${version} ${subject}`

function* checkSchemas(evidence: Evidence): Generator<Finding> {
  const { topic: schemasTopic, source, target } = evidence.schemas
  const byId = Map.groupBy(target, idKey)
  const byVersion = Map.groupBy(target, versionKey)
  const isRegistryCopied = isCopiedWithSameName(schemasTopic, evidence)
  const topics = new Set(evidence.topics.map(({ topic }) => topic))

  for (const schema of source) {
    const { subject, version, id, digest } = schema
    // A subject is TOPIC-key, TOPIC-value or TOPIC-RECORD.
    if (!isRegistryCopied && !topics.has(subject.replace(CONTEXT, '').replace(/-[^-]*$/, ''))) continue

    const sameId = byId.get(idKey(schema)) ?? []
    const sameVersion = isRegistryCopied ? (byVersion.get(versionKey(schema)) ?? []) : []
    const other = sameId.find((each) => each.digest !== digest) ?? sameVersion.find((each) => each.id !== id)
    const fields = { subject, version, id, schemasTopic }
    if (other !== undefined) {
      yield createFinding('SCHEMA_CONFLICT', {
        ...fields,
        target: { subject: other.subject, version: other.version, id: other.id }
      })
    } else if (sameId.length === 0) {
      yield createFinding('SCHEMA_MISSING', fields)
    }
  }
}
