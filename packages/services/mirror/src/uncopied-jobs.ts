// Finds delayed records, schedules and parked jobs, which MirrorMaker cannot replicate to the target cluster.

import { setAsideTopic } from '@odradek/base'
import { type Admin, KafkaError } from '@odradek/client'
import type { Configs } from './copy-safety.ts'
import { createFinding, type Finding } from './cutover/findings.ts'
import type { LogReader } from './log-reader.ts'
import { toConfigs } from './topic-facts.ts'

interface Source {
  readonly admin: Admin
  readonly committed: LogReader
}

interface UncopiedJobs {
  readonly delayedCount: number
  readonly parkedCount: number
  readonly scheduleCount: number
}

export async function countUncopiedJobs(
  { admin, committed }: Source,
  { topic, configs, existing }: { topic: string; configs: Configs; existing: ReadonlyMap<string, unknown> }
): Promise<UncopiedJobs> {
  const canDelay = configs['odradek.deliver.at.enable'] === 'true'
  // Without a group, the delayed records include the jobs with ids that are due, and wait for a worker.
  const backlog = canDelay ? await admin.describeBacklog(topic) : undefined
  return {
    delayedCount: backlog?.delayed ?? 0,
    scheduleCount: backlog?.partitions.reduce((sum, { schedules = 0 }) => sum + schedules, 0) ?? 0,
    parkedCount: existing.has(setAsideTopic(topic)) ? await countLiveKeys(committed, setAsideTopic(topic)) : 0
  }
}

export function* checkUncopiedJobs(topic: string, jobs: UncopiedJobs): Generator<Finding> {
  const { delayedCount, parkedCount, scheduleCount } = jobs
  if (delayedCount > 0) yield createFinding('DELAYED_RECORDS', { topic, count: delayedCount })
  if (parkedCount > 0) yield createFinding('PARKED_JOBS', { topic, count: parkedCount })
  if (scheduleCount > 0) yield createFinding('QUEUE_SCHEDULES', { topic, count: scheduleCount })
}

/** Skips what cannot be read, because copying and monitoring must work without the permissions for these reads. */
export async function findUncopiedJobs(source: Source, topics: readonly string[]): Promise<Finding[]> {
  const existing = topics.length > 0 ? await source.admin.listTopics().catch(ignoreKafkaError) : undefined
  if (existing === undefined) return []
  const resources = topics.filter((name) => existing.has(name)).map((name) => ({ type: 'TOPIC' as const, name }))
  const described = await source.admin.describeConfigs(resources).outcomes().catch(ignoreKafkaError)

  const findings: Finding[] = []
  for (const { name: topic, entries } of described?.values.values() ?? []) {
    const configs = toConfigs([...entries.values()])
    const counts = await countUncopiedJobs(source, { topic, configs, existing }).catch(ignoreKafkaError)
    if (counts !== undefined) findings.push(...checkUncopiedJobs(topic, counts))
  }
  return findings
}

function ignoreKafkaError(error: unknown): undefined {
  if (!(error instanceof KafkaError)) throw error
}

async function countLiveKeys(reader: LogReader, topic: string): Promise<number> {
  const keys = new Set<string>()
  for await (const { rawKey, rawValue } of reader.readTopic(topic)) {
    if (rawValue === null) keys.delete(String(rawKey))
    else keys.add(String(rawKey))
  }
  return keys.size
}
