// Reads how current a flow's topics and groups are, from the target cluster alone.

import { topicPartitionKey } from '@odradek/base'
import { list } from '@odradek/connect'
import { requireAll } from '../cutover/clusters.ts'
import { readParsed } from '../cutover/sync-history.ts'
import { parseCheckpoint } from '../formats.ts'
import { readGroupOffsets, toGroupRef } from '../group-offsets.ts'
import { type LogRange, LogReader, listPartitions } from '../log-reader.ts'
import type { ClusterPair } from '../pair.ts'
import { readSourceOffsets } from '../worker-state.ts'
import { listChoices, readOutputs, type StreamsChoices } from './streams-choices.ts'

interface StandbyTopic {
  readonly topic: string
  /** The latest timestamp among the last records of its partitions. Null if it has no records. */
  readonly lastRecordAt: string | null
  /** By partition, the first source offset that is not known to be copied. */
  readonly sourcePositions: Readonly<Record<number, number>>
}

interface StandbyGroup {
  readonly group: string
  readonly topic: string
  /** The number of offsets left to read, in the partitions that have a committed offset. */
  readonly lag: number
  /** The earliest timestamp among the next records of those partitions. Null if the group has read everything. */
  readonly resumesAt: string | null
  /** In these partitions, the group follows auto.offset.reset. */
  readonly partitionsWithoutOffset: readonly number[]
}

export interface Standby {
  readonly topics: readonly StandbyTopic[]
  readonly groups: readonly StandbyGroup[]
  readonly resets: readonly StreamsChoices[]
}

const formatTime = (ms: number): string | null => (ms >= 0 ? new Date(ms).toJSON() : null)

export async function readStandby(pair: ClusterPair, offsetsTopic: string): Promise<Standby> {
  const admin = pair.admin(pair.targetKafka)
  const reader = new LogReader(pair, pair.targetKafka, 'read_committed')
  const existing = await admin.listTopics()
  const names = [...existing.keys()].filter(copyFilter(pair)).sort()
  const described = names.length === 0 ? [] : [...(await admin.describeTopics(names))]
  const partitions = described.flatMap(([topic, { partitions }]) => listPartitions(topic, partitions.length))
  const logs = Map.groupBy(await reader.ranges(partitions), ({ topic }) => topic)

  const offsets = await readSourceOffsets(reader, offsetsTopic)
  const own = offsets.filter(({ cluster, stored }) => cluster === pair.source && stored.kind === undefined)
  const positions = Map.groupBy(own, ({ topic }) => pair.copyName(topic))
  const topics: StandbyTopic[] = []
  for (const [topic, ranges] of logs) {
    let lastMs = -1
    for (const range of ranges) lastMs = Math.max(lastMs, await readLastTimestamp(reader, range))
    const next = (positions.get(topic) ?? []).map(({ partition, stored }) => [partition, stored.offset + 1])
    topics.push({ topic, lastRecordAt: formatTime(lastMs), sourcePositions: Object.fromEntries(next) })
  }

  // A group that has checkpoints but was never synced does not exist in the target.
  const inputs = new Map<string, Set<string>>()
  const cluster = { topicIds: existing, committed: reader }
  for await (const { group, topic } of readParsed(cluster, pair.policy.checkpointsTopic(pair.source), parseCheckpoint))
    inputs.getOrInsert(group, new Set()).add(topic)

  const groups = await readGroups(pair, reader, { logs, inputs })
  const brokers = list(pair.settings['target.cluster.bootstrap.servers'])
  return { topics, groups, resets: listChoices({ brokers, logs, groups, described: await readOutputs(reader, names) }) }
}

function copyFilter(pair: ClusterPair): (name: string) => boolean {
  const isSelected = pair.topicFilter()
  const prefix = pair.copyName('')
  return (name) =>
    name.startsWith(prefix) &&
    isSelected(name.slice(prefix.length)) &&
    !pair.policy.isInternal(name) &&
    !pair.policy.isHeartbeats(name)
}

/** Searches backwards, because the last offsets may hold transaction markers or aborted records. */
async function readLastTimestamp(reader: LogReader, log: LogRange): Promise<number> {
  for (let end = log.end, count = 4; end > log.start; end -= count, count *= 4) {
    let timestamp: number | undefined
    for await (const record of reader.read({ ...log, start: Math.max(log.start, end - count), end }))
      timestamp = record.timestamp
    if (timestamp !== undefined) return timestamp
  }
  return -1
}

async function readGroups(
  pair: ClusterPair,
  reader: LogReader,
  { logs, inputs }: { logs: ReadonlyMap<string, LogRange[]>; inputs: ReadonlyMap<string, ReadonlySet<string>> }
): Promise<StandbyGroup[]> {
  const admin = pair.admin(pair.targetKafka)
  const isSelected = pair.groupFilter()
  const listed = (await admin.listGroups()).map(toGroupRef).filter(({ group }) => isSelected(group))
  const outcomes = await readGroupOffsets(admin, listed)
  // MirrorMaker has not synced a group that its user cannot describe.
  const errors = new Map([...outcomes.errors].filter(([, { code }]) => code !== 'GROUP_AUTHORIZATION_FAILED'))
  const committed = requireAll({ values: outcomes.values, errors })

  const groups: StandbyGroup[] = []
  for (const group of [...new Set([...committed.keys(), ...inputs.keys()])].filter(isSelected).sort()) {
    const findOffset = (range: LogRange) => committed.get(group)?.get(topicPartitionKey(range))?.offset ?? -1
    for (const [topic, ranges] of logs) {
      const synced = ranges.filter((range) => findOffset(range) >= 0)
      if (synced.length === 0 && !inputs.get(group)?.has(topic)) continue

      let lag = 0
      let nextMs = Number.POSITIVE_INFINITY
      for (const range of synced) {
        const next = await reader.first(range, findOffset(range))
        if (next === undefined) continue
        lag += range.end - next.offset
        nextMs = Math.min(nextMs, next.timestamp)
      }
      const partitionsWithoutOffset = ranges.filter((range) => findOffset(range) < 0).map(({ partition }) => partition)
      groups.push({ group, topic, lag, resumesAt: lag > 0 ? formatTime(nextMs) : null, partitionsWithoutOffset })
    }
  }
  return groups
}
