// A restore writes only into topics that it has created. Until its last step they have a mark (base/src/restore.ts)
// that names their source. The mark and the log end offsets are the whole progress, so it vanishes with the topic.

import { crc32 } from 'node:zlib'
import { OdradekError } from '@odradek/base'
import { KafkaError, type TopicDescription } from '@odradek/client'
import { configResourceKey } from '@odradek/client/admin'
import { isRestoreMark, restoreMark } from '@odradek/protocol'
import type { Job } from '../job.ts'
import { hasCode } from '../steps.ts'
import type { RestoreOptions } from './options.ts'
import type { Source } from './sources.ts'

export interface ExistingTopic extends TopicDescription {
  /** Set while the topic is being restored. */
  readonly mark: number | undefined
  /** The names of the settings that it does not inherit. */
  readonly ownSettings: readonly string[]
}

export function createMark({ manifest, topic, asOfMs }: Source, options: RestoreOptions): number {
  // The other topics have a say in which transactions are kept.
  const identity = [manifest.clusterId, topic.topicId, manifest.timeMs, asOfMs, options.topics?.toSorted()]
  // A run without --partial must not report as whole what one with it has begun.
  if (options.isPartial) identity.push('partial')

  return restoreMark(crc32(identity.join(' ')))
}

export async function findExisting({ admin }: Job, names: readonly string[]): Promise<Map<string, ExistingTopic>> {
  const { values, errors } = await admin.describeTopics([...names]).outcomes()
  for (const [name, error] of errors) {
    if (hasCode(error, 'UNKNOWN_TOPIC_OR_PARTITION')) continue
    throw new KafkaError(error.errorCode, { message: `${name}: ${error.message}` })
  }

  const configs = await admin.describeConfigs(Array.from(values.keys(), (name) => ({ type: 'TOPIC', name }))).outcomes()
  for (const error of configs.errors.values()) throw error

  const existing = new Map<string, ExistingTopic>()
  for (const [name, topic] of values) {
    const { entries } = configs.values.get(configResourceKey({ type: 'TOPIC', name }))!
    const retentionMs = Number(entries.get('retention.ms')?.value)
    const ownSettings = [...entries.values()].flatMap(({ name, source }) =>
      source === 'DYNAMIC_TOPIC_CONFIG' ? name : []
    )
    existing.set(name, { ...topic, ownSettings, mark: isRestoreMark(retentionMs) ? retentionMs : undefined })
  }
  return existing
}

export function takenError(topics: readonly ExistingTopic[]): OdradekError {
  const names = topics.map(({ name, mark }) => (mark === undefined ? name : `${name} (of another, unfinished restore)`))
  const problem = `A restore never overwrites, and these topics exist: ${names.join(', ')}`
  const advice = 'Delete them, restore one beside it with --topic NAME --as NEW, or leave them out with --skip-existing'
  return new OdradekError('BACKUP_REFUSED', `${problem}.\n${advice}.`)
}
