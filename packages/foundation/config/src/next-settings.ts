// The settings that Kafka 4.4 added. Their texts, and the values that are refused.
import { configInvalid, invalidValue } from './config-error.ts'

const STICKY = 'The only assignor of streams groups is sticky'

/** Settings whose other values would need behaviour that is not built: the accepted values, and the reason. */
export const limitedSettings: ReadonlyMap<string, readonly [values: readonly string[], reason: string]> = new Map([
  [
    'group.share.dlq.manager.class.name',
    [['org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager'], 'No other class can be named here']
  ],
  [
    'group.streams.assignors',
    [['sticky', 'org.apache.kafka.coordinator.group.streams.assignor.StickyTaskAssignor'], STICKY]
  ],
  ['streams.assignor.name', [['sticky'], STICKY]]
])

/** Throws CONFIG_INVALID for a value that is not accepted. */
export function checkSupported(name: string, text: string): void {
  if (name.endsWith('streams.rack.aware.assignment.tags')) checkTags(name, text)
  const limit = limitedSettings.get(name)
  if (limit === undefined) return
  const [values, reason] = limit
  if (!values.some((value) => value.toLowerCase() === text.trim().toLowerCase())) throw invalidValue(name, text, reason)
}

function checkTags(name: string, text: string): void {
  const tags = text.trim() === '' ? [] : text.split(',').map((tag) => tag.trim())
  if (tags.includes('')) throw configInvalid(`Configuration '${name}' values must not be empty.`)
  if (new Set(tags).size < tags.length) throw configInvalid(`${name} must not contain duplicate tag keys.`)
}

/**
 * A segment must be due for its copy before local retention wants to delete it. The broker's settings have the prefix
 * `log.`.
 */
export function checkCopyLag(prefix: '' | 'log.', unit: 'ms' | 'bytes', read: (name: string) => number): void {
  const [name, localName] = [`${prefix}remote.copy.lag.${unit}`, `${prefix}local.retention.${unit}`]
  const local = read(localName) === -2 ? read(`${prefix}retention.${unit}`) : read(localName)
  if (local >= 0 && read(name) > local)
    throw invalidValue(name, String(read(name)), `Value must not exceed ${localName} (effective value: ${local})`)
}

const OFFLOAD = 'Whether assignments are computed on another thread.'

export const nextDocs: Readonly<Record<string, string>> = {
  'errors.deadletterqueue.topic.name.prefix': 'Prefix that the names of dead letter topics of share groups must have.',
  'errors.deadletterqueue.auto.create.topics.enable': 'Whether a missing dead letter topic is created.',
  'group.streams.assignors': 'Assignors of tasks that streams groups may use.',
  'group.streams.rack.aware.assignment.tags':
    'Client tags whose absence is reported to members. They do not place tasks.',
  'group.streams.topology.description.plugin.class': 'Class that stores the descriptions of topologies.',
  'log.remote.copy.lag.bytes': 'Bytes that must follow a segment before it is copied to tiered storage.',
  'log.remote.copy.lag.ms': 'Age that a segment must have before it is copied to tiered storage.',
  'max.decompressed.message.bytes': 'Largest size of a record after decompression.',
  'remote.copy.lag.bytes': 'Bytes that must follow a segment of this topic before it is copied to tiered storage.',
  'remote.copy.lag.ms': 'Age that a segment of this topic must have before it is copied to tiered storage.',
  'sasl.oauthbearer.allow.unverified.audience':
    'Whether tokens for any audience are accepted when no audience is expected.',
  'sasl.oauthbearer.allow.unverified.issuer': 'Whether Apache Kafka checks tokens without an expected issuer.',
  'streams.assignor.name': 'Assignor of the tasks of this streams group.',
  'streams.rack.aware.assignment.tags': 'Client tags whose absence is reported to members of this group.',
  'consumer.assignor.offload.enable': OFFLOAD,
  'group.consumer.assignor.offload.enable': OFFLOAD,
  'group.share.assignor.offload.enable': OFFLOAD,
  'group.streams.assignor.offload.enable': OFFLOAD,
  'share.assignor.offload.enable': OFFLOAD,
  'streams.assignor.offload.enable': OFFLOAD,
  'group.share.dlq.manager.class.name': 'Class that writes the dead letters of share groups.',
  'group.streams.max.warmup.replicas': 'Upper limit of streams.num.warmup.replicas.',
  'group.streams.min.task.offset.interval.ms': 'Lower limit of streams.task.offset.interval.ms.',
  'group.streams.num.warmup.replicas': 'Maximum number of warm-up tasks of a streams group.',
  'streams.num.warmup.replicas': 'Maximum number of warm-up tasks of this streams group.',
  'group.streams.acceptable.recovery.lag':
    'Lag of a task, in offsets, that members of streams groups consider caught up.',
  'group.streams.task.offset.interval.ms': 'Time between two reports of task offsets by a member of a streams group.',
  'streams.acceptable.recovery.lag':
    'Lag of a task, in offsets, that members of this streams group consider caught up.',
  'streams.task.offset.interval.ms': 'Time between two reports of task offsets by a member of this streams group.',
  'errors.deadletterqueue.group.enable': 'Whether share groups may write dead letters to this topic.',
  'errors.deadletterqueue.topic.name':
    'Topic for records of this share group that were rejected or delivered too often; none when empty.',
  'errors.deadletterqueue.copy.record.enable':
    'Whether dead letters of this share group include the key and the value of the record.'
}
