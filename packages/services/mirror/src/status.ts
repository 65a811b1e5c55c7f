// The progress of a flow. It is read from the workers' topics, so it is available on any machine, even while
// MirrorMaker is down.

import { topicPartitionKey } from '@odradek/base'
import type { Settings } from '@odradek/connect'
import type { World } from '@odradek/world'
import { describeTakeover } from './failover/marker.ts'
import { describeIncident } from './incidents.ts'
import { LogReader, listPartitions } from './log-reader.ts'
import { workerSettings } from './maker.ts'
import { ClusterPair } from './pair.ts'
import { Topics } from './topics.ts'
import { findUncopiedJobs } from './uncopied-jobs.ts'
import { findProgress, readWorkerState } from './worker-state.ts'

/** Beyond these limits, lag is reported without fetching from the source, which keeps monitoring cheap. */
const VERIFIED_LAG_MAX = 1000
const VERIFY_MS = 5000

export interface FlowStatus {
  readonly flow: string
  /** `lag` is the number of source offsets after the last stored position, or 0 if they contain no record. */
  readonly topics: { readonly topic: string; readonly copy: string; readonly lag: number }[]
  readonly problems: string[]
  /** The jobs that a failover would leave behind, if there are any. They do not make the flow unhealthy. */
  warnings?: string[]
}

/** `source` is the name in `clusters`. The workers' topics use that name even if `source.cluster.alias` differs. */
export async function statusOfFlow(world: World, settings: Settings, source?: string): Promise<FlowStatus> {
  const pair = new ClusterPair(world, { 'admin.timeout.ms': '15000', ...settings })
  const status: FlowStatus = { flow: `${pair.source}->${pair.target}`, topics: [], problems: [] }
  try {
    await collectStatus(world, pair, source ?? pair.source, status)

    const committed = new LogReader(pair, pair.sourceKafka, 'read_committed')
    const topics = status.topics.map(({ topic }) => topic)
    const uncopied = await findUncopiedJobs({ admin: pair.admin(pair.sourceKafka), committed }, topics)
    if (uncopied.length > 0) status.warnings = uncopied.map(({ message }) => message)
  } catch (error) {
    status.problems.push((error as Error).message)
  } finally {
    await pair.close()
  }
  return status
}

async function collectStatus(
  world: World,
  pair: ClusterPair,
  source: string,
  { topics, problems }: FlowStatus
): Promise<void> {
  const existing = await pair.admin(pair.targetKafka).listTopics()
  const targetReader = new LogReader(pair, pair.targetKafka, 'read_committed')
  const { isRunning, failures, offsets, takeover } = await readWorkerState(
    pair,
    workerSettings(source, pair.settings),
    targetReader
  )
  if (takeover !== undefined) return void problems.push(describeTakeover(takeover).join(' '))
  if (!isRunning) problems.push("no process of Odradek's MirrorMaker is running")
  for (const { task, reason } of failures) problems.push(`${task} has failed: ${reason}`)

  const originals = new Topics(pair, (message) => problems.push(message))
  const wanted = await originals.find()
  const { positions, incidents } = findProgress(pair, offsets, originals.ids)
  for (const [name, incident] of incidents) {
    const advice = incident.kind === 'gap' ? `; odradek.gaps.accepted.until=${incident.atMs} accepts that` : ''
    problems.push(describeIncident(name, incident) + advice)
  }

  const reader = new LogReader(pair, pair.sourceKafka)
  const logs = await reader.ranges(
    [...wanted.keys()].sort().flatMap((topic) => listPartitions(topic, wanted.get(topic)!))
  )
  const verifyUntilMs = world.clock.monotonicMs() + VERIFY_MS
  for (const [topic, ranges] of Map.groupBy(logs, (log) => log.topic)) {
    const copy = pair.copyName(topic)
    if (!existing.has(copy)) problems.push(`${copy} does not exist yet`)

    let lag = 0
    for (const range of ranges) {
      const name = topicPartitionKey(range)
      const position = Math.max(range.start, positions.get(name) ?? 0)
      const left = range.end - position
      if (left < 0) problems.push(`${name} ends before the stored position; its topic may have been created again`)
      if (left <= 0) continue

      const isVerified = left <= VERIFIED_LAG_MAX && world.clock.monotonicMs() < verifyUntilMs
      // A monitoring user may lack the permission to read the topic. Its transaction markers then count as lag.
      const hasRecords = !isVerified || (await reader.first(range, position).then(Boolean, () => true))
      if (hasRecords) lag += left
    }
    topics.push({ topic, copy, lag })
  }
}
