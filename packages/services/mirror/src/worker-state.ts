// Reads the state that a flow's workers keep in the target cluster: their group, task status, positions and incidents.
// It is therefore available on any machine, even while MirrorMaker is down.

import { topicPartitionKey, tryParseJson } from '@odradek/base'
import type { TopicPartition } from '@odradek/client'
import type { Settings } from '@odradek/connect'
import { markerKey, type Takeover, toTakeover } from './failover/marker.ts'
import type { Incident, Note, Recreation } from './incidents.ts'
import type { LogReader } from './log-reader.ts'
import type { ClusterPair } from './pair.ts'
import { mirrorSettings } from './settings.ts'
import { isOtherTopic, parseTopicId } from './topic-ids.ts'

type StoredOffset = (Incident | Recreation | { readonly kind?: undefined; readonly offset: number }) & {
  readonly topicId?: unknown
}

export interface SourceOffset extends TopicPartition {
  /** The alias of the cluster that the topic was copied from. */
  readonly cluster: string
  readonly stored: StoredOffset
}

export interface WorkerState {
  readonly isRunning: boolean
  readonly failures: readonly { readonly task: string; readonly reason: string }[]
  readonly offsets: readonly SourceOffset[]
  readonly takeover?: Takeover | undefined
}

/** `worker` is the result of workerSettings. `reader` reads committed records of the target. */
export async function readWorkerState(pair: ClusterPair, worker: Settings, reader: LogReader): Promise<WorkerState> {
  await using admin = pair.admin(pair.targetKafka)
  const existing = await admin.listTopics()
  const { 'status.storage.topic': statusTopic, 'offset.storage.topic': offsetsTopic } = worker

  const groups = await admin.listGroups()
  const states = existing.has(statusTopic)
    ? await readTable<{ state?: string; trace?: string }>(reader, statusTopic)
    : []
  const stored = existing.has(offsetsTopic)
    ? await readTable<StoredOffset>(reader, offsetsTopic)
    : new Map<string, StoredOffset>()
  const marker = stored.get(markerKey(pair))
  return {
    isRunning: groups.some(({ groupId, groupState }) => groupId === worker['group.id'] && groupState !== 'Empty'),
    failures: [...states]
      .filter(([, { state }]) => state === 'FAILED')
      .map(([key, { trace }]) => ({ task: key.replace(/^status-\w+-/, ''), reason: summarizeTrace(trace) })),
    offsets: toSourceOffsets(stored),
    takeover: marker && toTakeover(marker)
  }
}

async function readTable<T>(reader: LogReader, topic: string): Promise<Map<string, T>> {
  const entries = new Map<string, T>()
  for await (const { rawKey, rawValue } of reader.readTopic(topic)) {
    // Other programs can write to the workers' topics, and compaction keeps their records.
    const value = rawValue === null ? null : (tryParseJson(String(rawValue)) ?? null)
    if (value === null) entries.delete(String(rawKey))
    else entries.set(String(rawKey), value as T)
  }
  return entries
}

export async function readSourceOffsets(reader: LogReader, offsetsTopic: string): Promise<SourceOffset[]> {
  return toSourceOffsets(await readTable(reader, offsetsTopic))
}

function toSourceOffsets(table: ReadonlyMap<string, StoredOffset | Note>): SourceOffset[] {
  return [...table].flatMap(([key, stored]) => {
    const parsed = tryParseJson(key)
    if (!Array.isArray(parsed) || parsed[0] !== 'MirrorSourceConnector') return []
    if (stored.kind === 'acls' || stored.kind === 'freshness') return []

    const { cluster, topic, partition }: Record<string, unknown> = parsed[1] ?? {}
    if (typeof cluster !== 'string' || !Number.isInteger(stored.offset)) return []
    return [{ cluster, topic: String(topic), partition: Number(partition), stored }]
  })
}

/**
 * Returns the next offset to replicate and the unresolved incidents, by partition key, for the source topics in `ids`.
 * `recreated` has the changelogs whose copies start with the records of an earlier topic.
 */
export function findProgress(
  pair: ClusterPair,
  offsets: readonly SourceOffset[],
  ids: ReadonlyMap<string, string | undefined>
) {
  const positions = new Map<string, number>()
  const recreated = new Set<string>()
  const found: [key: string, Incident][] = []
  for (const { cluster, topic, partition, stored } of offsets) {
    if (cluster !== pair.source || !ids.has(topic) || isOtherTopic(parseTopicId(stored.topicId), ids.get(topic)))
      continue
    const key = topicPartitionKey({ topic, partition })
    if (stored.kind === undefined) positions.set(key, stored.offset + 1)
    else if (stored.kind === 'recreation') recreated.add(topic)
    else found.push([key, stored])
  }

  const acceptedMs = mirrorSettings.get(pair.settings, 'odradek.gaps.accepted.until')
  const incidents = found.filter(([key, incident]) =>
    incident.kind === 'refusal' ? (positions.get(key) ?? 0) <= incident.offset : incident.atMs > acceptedMs
  )
  return { positions, incidents, recreated }
}

/** The messages of an error and its causes, without their stacks. */
export function summarizeTrace(trace = ''): string {
  return trace
    .split('\n')
    .filter((line) => /^\S/.test(line))
    .join(' ')
}
