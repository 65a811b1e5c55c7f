// A restore writes only to topics that it created. Until its last step, their retention.ms holds a sentinel value
// (protocol/src/restore.ts) that identifies the source. The sentinel and the log end offsets are the only progress
// state.
import { crc32 } from 'node:zlib'
import { restoreMark } from '@odradek/protocol'
import type { Manifest, SavedTopic } from '../../archive/manifest.ts'
import { type RestoreOptions, restoresDeleted } from '../options.ts'
import type { Inputs } from './context.ts'

/** The sentinels of the runs that this run may resume. The first sentinel is used for newly created topics. */
export function listSentinels(
  { manifest, topic, asOfMs }: { manifest: Manifest; topic: SavedTopic; asOfMs: number },
  options: RestoreOptions
): number[] {
  // The other topics influence which transactions are kept.
  const identity = [manifest.clusterId, topic.topicId, manifest.timeMs, asOfMs, options.topics?.toSorted()]
  // A run must not report as complete what a run with other options has written.
  if (options.isPartial) identity.push('partial')

  // Only a run that omits expired records may resume another that did. Release 0.5 never omitted them.
  const omitsExpired = asOfMs !== Infinity && !restoresDeleted(options, topic.name)
  const identities = omitsExpired ? [[...identity, 'unexpired'], identity] : [identity]
  return identities.map((each) => restoreMark(crc32(each.join(' '))))
}

/** The highest backup number to consider. An interrupted restore ignores backups that would change its sources. */
export function findBackupLimit({ catalog, cluster, options }: Inputs): number {
  if (options.backup !== undefined) return options.backup

  const sentinels = new Set([...cluster.topics.values()].flatMap(({ sentinel }) => sentinel ?? []))
  const firstNewerCopy = new Map<string, number>()
  let limit = Infinity
  let hasFoundSource = false

  for (const { manifest } of catalog.backups.toReversed()) {
    if (sentinels.size === 0) break

    const asOfMs = options.asOfMs !== undefined && manifest.timeMs > options.asOfMs ? options.asOfMs : Infinity
    for (const topic of manifest.topics) {
      if (!listSentinels({ topic, manifest, asOfMs }, options).some((each) => sentinels.delete(each))) continue
      hasFoundSource = true
      // The first backup after a requested time remains the source anyway.
      if (asOfMs === Infinity) limit = Math.min(limit, (firstNewerCopy.get(topic.name) ?? Infinity) - 1)
    }

    // The interrupted run saw its newest source and all older backups, so only later ones can change its choice.
    if (hasFoundSource) continue
    for (const { name } of manifest.topics) firstNewerCopy.set(name, manifest.number)
  }
  return limit
}
