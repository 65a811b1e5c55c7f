// Every finding of the cut-over check: its code, its fields, and the message and fix that the user sees.

import { describeTakeover } from '../failover/marker.ts'
import { reversalAdvice } from '../reversal.ts'

type InPartitions = { topic: string; partitions: readonly number[] }
/** The target topic and brokers for the command that resets a drained group to the end offsets. */
export type Reset = { copy: string; brokers: string }
type OfGroup = InPartitions & { group: string; reset?: Reset | undefined }
type OfSchema = { subject: string; version: number; id: number }

interface Fields {
  EVIDENCE_UNREADABLE: { reason: string }
  LIST_INCOMPLETE: { reason: string }
  PATTERN_UNMATCHED: { pattern: string }
  FLOW_REVERSED: { topic: string; source: string }
  FLOW_TAKEN_OVER: { time: string }
  GROUP_EXCLUDED: { group: string }
  TOPICS_NOT_SELECTED: { applications: readonly string[]; topics: readonly string[] }
  TIMESTAMP_TYPE_DIFFERS: { topic: string; copy: string }
  SETTING_NOT_PORTABLE: { setting: string; replacements: readonly string[] }
  MIRROR_STOPPED: Record<never, never>
  TASK_FAILED: { task: string; reason: string }
  COPY_MISSING: { topic: string; copy: string }
  COPY_INCOMPLETE: InPartitions
  PARTITIONS_DIFFER: { topic: string; sourceCount: number; copyCount: number }
  RECORDS_PENDING: InPartitions
  RECORD_REJECTED: { topic: string; partition: number; offset: number; reason: string }
  RECORDS_LOST: { topic: string; partition: number; from: number; to: number; atMs: number; isCompacted?: boolean }
  TRANSACTION_OPEN: InPartitions
  ABORTED_RECORDS: InPartitions & { source: string; isCertain: boolean }
  DELAYED_RECORDS: { topic: string; count: number }
  PARKED_JOBS: { topic: string; count: number }
  QUEUE_SCHEDULES: { topic: string; count: number }
  SETTING_LESS_SAFE: { topic: string; copy: string; setting: string; required: string; actual: string }
  FEWER_REPLICAS: { topic: string; sourceFactor: number; copyFactor: number }
  GROUP_ACTIVE: { group: string }
  GROUP_NOT_SYNCED: OfGroup & { isSyncEnabled: boolean }
  FILL_NOT_SYNCED: OfGroup
  GROUP_AHEAD: OfGroup
  GROUP_REPLAYS: OfGroup
  INPUT_NOT_COPIED: { group: string; topic: string }
  STATE_NOT_COPIED: { group: string; topic: string }
  STATE_WAS_RESET: { topic: string }
  SCHEMA_MISSING: OfSchema & { schemasTopic: string }
  SCHEMA_CONFLICT: OfSchema & { schemasTopic: string; target: OfSchema }
}

export type FindingCode = keyof Fields
export type Severity = 'blocker' | 'warning'

export interface Finding {
  readonly code: FindingCode
  readonly severity: Severity
  readonly fields: Readonly<Record<string, unknown>>
  readonly message: string
  readonly fix: string
}

const where = ({ topic, partitions }: InPartitions): string =>
  `${topic} (${partitions.length === 1 ? 'partition' : 'partitions'} ${partitions.join(', ')})`
const schema = ({ subject, version, id }: OfSchema): string => `${subject} version ${version} (id ${id})`
const START_OVER = 'copy it again (see "Start over" in the MirrorMaker guide)'

function adviseOnOffsets({ group, partitions, reset }: OfGroup): string {
  const wait = 'stopped in the target, and wait for sync.group.offsets.interval.seconds.'
  if (reset === undefined) return `Let the group catch up in the source, keep it ${wait}`

  const topics = partitions.map((partition) => `-t ${reset.copy}:${partition}`).join(' ')
  const id = /^[\w.-]+$/.test(group) ? group : `'${group.replaceAll("'", "'\\''")}'`
  const command = `odradek group reset ${id} ${topics} --to end -b ${reset.brokers}`
  return `Keep the group ${wait} If this finding remains and no producer has moved yet, run: ${command}`
}

const TEXTS: { readonly [Code in FindingCode]: (fields: Fields[Code]) => [message: string, fix: string] } = {
  EVIDENCE_UNREADABLE: ({ reason }) => [
    `The check could not finish: ${reason}`,
    'Make sure that both clusters are available, and that the users in the file have the required permissions.'
  ],
  LIST_INCOMPLETE: ({ reason }) => [
    `${reason}.`,
    'Fix this in the source cluster. A topic or group that is not listed is neither copied nor checked.'
  ],
  PATTERN_UNMATCHED: ({ pattern }) => [
    `The pattern ${pattern} selects nothing in the source cluster.`,
    'Correct or remove the pattern.'
  ],
  FLOW_REVERSED: ({ topic, source }) => [
    `${topic} was copied from the target cluster, so this flow appends its records to their originals.`,
    reversalAdvice(source)
  ],
  FLOW_TAKEN_OVER: describeTakeover,
  GROUP_EXCLUDED: ({ group }) => [
    `Group ${group} reads a copied topic, but groups.exclude omits connect-.* by default, so its sink connector would start over in the target.`,
    'If the connector moves, set groups.exclude=console-consumer-.*,__.* and restart MirrorMaker. If it stays, list its group there too.'
  ],
  TOPICS_NOT_SELECTED: ({ applications, topics }) => [
    `This flow does not copy ${topics.join(', ')}. The check cannot see whether a Streams application (${applications.join(', ')}) uses one as a global table or an output.`,
    'Add the topics that the applications use to topics, and the others to topics.exclude. Then restart MirrorMaker.'
  ],
  TIMESTAMP_TYPE_DIFFERS: ({ topic, copy }) => [
    `${topic} uses LogAppendTime, but its copy uses CreateTime to preserve the original timestamps.`,
    `After you stop MirrorMaker and before you start producers, set message.timestamp.type=LogAppendTime on ${copy} in the target cluster.`
  ],
  SETTING_NOT_PORTABLE: ({ setting, replacements }) => [
    `Java's MirrorMaker ignores ${setting}, although Odradek's applies it and this check assumes that it applies.`,
    `Write it as ${replacements.join(' and ')}, which works in both. If Java's MirrorMaker has run this file, its copies were made without the setting; to replace them, see "Start over" in the MirrorMaker guide.`
  ],
  MIRROR_STOPPED: () => ["Odradek's MirrorMaker is not running.", 'Start connect-mirror-maker with this file.'],
  TASK_FAILED: ({ task, reason }) => [`${task} has failed: ${reason}`, 'Fix the cause, and restart MirrorMaker.'],
  COPY_MISSING: ({ copy }) => [
    `${copy} does not exist in the target cluster.`,
    "Wait for refresh.topics.interval.seconds. If the topic is still missing, see MirrorMaker's log."
  ],
  COPY_INCOMPLETE: (fields) => [
    `The copy of ${where(fields)} lacks records that MirrorMaker has already passed.`,
    `Check the copy's retention, and ${START_OVER}.`
  ],
  PARTITIONS_DIFFER: ({ topic, sourceCount, copyCount }) => [
    `The partition count of ${topic} is ${sourceCount}, but ${copyCount} in its copy, so keys would change partitions.`,
    copyCount < sourceCount ? 'Wait for refresh.topics.interval.seconds.' : `Delete the copy, and ${START_OVER}.`
  ],
  RECORDS_PENDING: (fields) => [
    `${where(fields)} has records after MirrorMaker's stored position.`,
    'Stop its producers, and wait. MirrorMaker stores its position every offset.flush.interval.ms.'
  ],
  RECORD_REJECTED: ({ topic, partition, offset, reason }) => [
    `Offset ${offset} of ${topic}-${partition} cannot be written to the copy: ${reason}`,
    "Raise that limit, on the topic or in MirrorMaker's producer. The record is retried automatically."
  ],
  RECORDS_LOST: ({ topic, partition, from, to, atMs, isCompacted }) => [
    isCompacted
      ? `Offsets ${from} to ${to} of ${topic}-${partition} were compacted before they were copied, so the copy may keep deleted keys.`
      : `Offsets ${from} to ${to} of ${topic}-${partition} were deleted before they were copied.`,
    `To accept the gap, add odradek.gaps.accepted.until=${atMs} to the file.${isCompacted ? ` Otherwise, ${START_OVER}.` : ''}`
  ],
  TRANSACTION_OPEN: (fields) => [
    `${where(fields)} has an open transaction.`,
    'Let its producer commit or abort, or wait for the transaction timeout.'
  ],
  ABORTED_RECORDS: (fields) => [
    `${where(fields)} ${fields.isCertain ? 'has' : 'may have'} aborted records, which are ordinary records in the copy.`,
    `Remove any read_uncommitted from the file; Java's MirrorMaker needs ${fields.source}.consumer.isolation.level=read_committed. Then ${START_OVER}.`
  ],
  DELAYED_RECORDS: ({ topic, count }) => [
    `${topic} has delayed records or queue jobs (${count}), which are not copied until they are due. A job with an id is not copied until a worker takes it.`,
    `Wait until they are due and the workers have taken those with ids, or migrate with backup and restore. Or use --accept DELAYED_RECORDS:${topic}, and add them again after the switch.`
  ],
  PARKED_JOBS: ({ topic, count }) => [
    `${topic} has parked jobs (${count}), which workers in the target cluster will not run.`,
    'Let the workers in the source cluster finish them, or migrate with backup and restore.'
  ],
  QUEUE_SCHEDULES: ({ topic, count }) => [
    `${topic} has schedules (${count}), which are not copied, so they will not run in the target cluster.`,
    `List them with odradek queue schedules ${topic.replace(/\.jobs$/, '')}. Use --accept QUEUE_SCHEDULES:${topic}, and call schedule() for each in the target cluster after the switch. Or migrate with backup and restore.`
  ],
  SETTING_LESS_SAFE: ({ copy, setting, required, actual }) => [
    `The copy ${copy} has ${setting}=${actual}, but needs ${required} to be as safe as its source.`,
    `Set ${setting}=${required} on ${copy} in the target cluster.`
  ],
  FEWER_REPLICAS: ({ topic, sourceFactor, copyFactor }) => [
    `The replication factor of ${topic} is ${sourceFactor}, but only ${copyFactor} in its copy.`,
    'Raise the replication factor in the target cluster, after adding brokers if necessary.'
  ],
  GROUP_ACTIVE: ({ group }) => [
    `Group ${group} has members in the source cluster.`,
    'Let them catch up, and stop them. A member that does not leave its group stays until its session times out.'
  ],
  GROUP_NOT_SYNCED: (fields) => [
    `Group ${fields.group} does not have its translated offsets for ${where(fields)} in the target cluster.`,
    fields.isSyncEnabled ? adviseOnOffsets(fields) : 'Set sync.group.offsets.enabled=true, and restart MirrorMaker.'
  ],
  FILL_NOT_SYNCED: (fields) => [
    `The Streams application ${fields.group} has filled a store from ${where(fields)}, but its offsets in the target do not record that, so it could count those rows twice.`,
    "Keep it stopped in the target, and wait for sync.group.offsets.interval.seconds. If this finding remains, as with Java's MirrorMaker, delete the group in the target cluster while MirrorMaker runs, and wait for the next sync."
  ],
  GROUP_AHEAD: (fields) => [
    `Group ${fields.group} could skip records of ${where(fields)}, because its offsets in the target are too high.`,
    'Delete the group in the target cluster, and wait for the next sync. MirrorMaker never moves a group back.'
  ],
  GROUP_REPLAYS: (fields) => [
    `Group ${fields.group} may process some records of ${where(fields)} again.`,
    adviseOnOffsets(fields)
  ],
  INPUT_NOT_COPIED: ({ group, topic }) => [
    `Group ${group} also has offsets in ${topic}, which this flow does not copy.`,
    `Add ${topic} to topics, and restart MirrorMaker. If the group no longer reads it, use --accept INPUT_NOT_COPIED:${topic}.`
  ],
  STATE_NOT_COPIED: ({ group, topic }) => [
    `The Streams application ${group} needs ${topic}, which this flow does not copy under that name.`,
    `Add ${group}-.* to topics, and use IdentityReplicationPolicy. If the application stays, add it to groups.exclude.`
  ],
  STATE_WAS_RESET: ({ topic }) => [
    `${topic} was recreated, as by a reset of its Streams application. Its copy still has the earlier state, so keys that the reset removed would return in the target.`,
    `Unless you deleted the copy at the time of the reset, ${START_OVER}.`
  ],
  SCHEMA_MISSING: (fields) => [
    `The target cluster's registry lacks ${schema(fields)}.`,
    `Copy ${fields.schemasTopic} with IdentityReplicationPolicy, or import the schema with its id.`
  ],
  SCHEMA_CONFLICT: (fields) => [
    `The source's ${schema(fields)} conflicts with ${schema(fields.target)} in the target's registry.`,
    `Register schemas only in the source. Stop the target's registry, delete its ${fields.schemasTopic}, and ${START_OVER}.`
  ]
}

export const FINDING_CODES: readonly string[] = Object.keys(TEXTS)

export function createFinding<Code extends FindingCode>(
  code: Code,
  fields: Fields[Code],
  severity: Severity = 'blocker'
): Finding {
  const [message, fix] = TEXTS[code](fields)
  return { code, severity, fields, message, fix }
}
