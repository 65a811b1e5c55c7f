// The compacted topics in which a cluster's workers store configs, offsets and statuses. The first worker creates them
// from its `config.storage.*`, `offset.storage.*` and `status.storage.*` settings.

import { type Admin, KafkaError, type NewTopic } from '@odradek/client'
import { ACCEPT_EXISTING, readTopicCleanup } from '@odradek/client/internal'
import type { World } from '@odradek/world'
import type { Settings } from '../settings.ts'
import { ConfigError, required } from '../settings.ts'
import { sleep } from '../worker/waiting.ts'
import { workerFlag } from '../worker-settings.ts'

export type Purpose = 'config' | 'offset' | 'status'

const PARTITIONS: Readonly<Record<Purpose, number>> = { config: 1, offset: 25, status: 5 }
const REPLICAS = 3
const BROKERS_WAIT_MS = 60_000
const RETRY_MS = 1000
const LOGGER = 'org.apache.kafka.connect.util.TopicAdmin'

export const internalTopicName = (worker: Settings, purpose: Purpose): string =>
  required(worker, `${purpose}.storage.topic`)

/** Throws a ConfigError for invalid settings. */
export function defineInternalTopic(
  worker: Settings,
  purpose: Purpose,
  name = internalTopicName(worker, purpose)
): NewTopic {
  const prefix = `${purpose}.storage.`
  const readNumber = (setting: string, byDefault: number): number | undefined => {
    const text = worker[prefix + setting]?.trim() ?? String(byDefault)
    const value = Number(text)
    if (!Number.isInteger(value) || value === 0 || value < -1)
      throw ConfigError.forSetting({
        setting: `${prefix}${setting}`,
        value: text,
        problem: "it must be a positive number, or -1 for the broker's default"
      })
    return value === -1 ? undefined : value
  }
  const numPartitions = purpose === 'config' ? 1 : readNumber('partitions', PARTITIONS[purpose])
  const replicationFactor = readNumber('replication.factor', REPLICAS)
  const own = new Set(['topic', 'partitions', 'replication.factor', 'cleanup.policy', 'file.filename'])
  const configs = Object.entries(worker).flatMap(([setting, value]): [string, string][] => {
    const config = setting.slice(prefix.length)
    return setting.startsWith(prefix) && !own.has(config) ? [[config, value]] : []
  })
  return {
    name,
    numPartitions,
    replicationFactor,
    configs: { ...Object.fromEntries(configs), 'cleanup.policy': 'compact' }
  }
}

/** Throws a ConfigError if the topic cannot be created, or if its cleanup policy would delete records. */
export async function ensureTopic(
  admin: Admin,
  worker: Settings,
  purpose: Purpose,
  name = internalTopicName(worker, purpose)
): Promise<void> {
  const prefix = `${purpose}.storage.`
  const topic = defineInternalTopic(worker, purpose, name)
  if (!(await admin.listTopics()).has(name)) {
    if (!workerFlag(worker, 'internal.topics.automatic.creation.enable'))
      throw new ConfigError(
        `${prefix}topic: ${name} does not exist; create it with cleanup.policy=compact, or set internal.topics.automatic.creation.enable=true`
      )
    await admin.createTopics([topic], ACCEPT_EXISTING).catch((error) => {
      throw new ConfigError(`${prefix}topic: ${name} cannot be created: ${(error as Error).message}`, { cause: error })
    })
    return
  }
  // The policy is unknown to a worker that may only read and write the topic.
  const policy = (await readTopicCleanup(admin, name)).configs?.['cleanup.policy']
  if (policy !== undefined && policy !== 'compact')
    throw new ConfigError(
      `${prefix}topic: ${name} has cleanup.policy=${policy}, which would delete state of the connectors; set cleanup.policy=compact`
    )
}

/** Ensures a worker's three topics. Waits for missing brokers, which may be starting at the same time as the worker. */
export async function ensureWorkerTopics(
  admin: Admin,
  worker: Settings,
  { world, signal }: { world: World; signal: AbortSignal }
): Promise<void> {
  const endMs = world.clock.monotonicMs() + BROKERS_WAIT_MS
  for (let attempt = 0; ; attempt++) {
    try {
      await Promise.all((['config', 'offset', 'status'] as const).map((purpose) => ensureTopic(admin, worker, purpose)))
      return
    } catch (error) {
      if (!lacksBrokers(error) || signal.aborted || world.clock.monotonicMs() >= endMs) throw error
      if (attempt === 0)
        world.logger.log('WARN', LOGGER, `Waiting up to ${BROKERS_WAIT_MS} ms for more brokers: ${error.message}`)
      await sleep(world, RETRY_MS, signal)
    }
  }
}

function lacksBrokers(error: unknown): error is Error {
  return (
    error instanceof Error && error.cause instanceof KafkaError && error.cause.code === 'INVALID_REPLICATION_FACTOR'
  )
}
