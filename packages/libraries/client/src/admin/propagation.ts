// Waits for a change to propagate from the controller to the brokers. The controller responds first, so a client that
// queried a broker immediately could not distinguish a new topic from a missing one.

import { OdradekError, type Uuid, ZERO_UUID } from '@odradek/base'
import {
  DescribeConfigsRequest,
  DescribeConfigsResponse,
  ErrorCode,
  isSameSetting,
  MetadataRequest,
  MetadataResponse
} from '@odradek/protocol'
import type { Cluster } from '../network/cluster.ts'
import { backoffMs, sleep } from '../network/retry.ts'
import { readDuration } from '../options.ts'
import type { CallOptions } from '../types.ts'
import type { ConfigResource } from './configs.ts'
import { configResourceTypes } from './names.ts'

export interface ExpectedTopic {
  readonly name: string
  /** The zero id when it is not known. */
  readonly topicId: Uuid
  readonly partitionsMin: number
}

const WAIT_MAX_MS = 30_000
/**
 * An unresponsive broker may be down, and the change has already succeeded. A shorter timeout would also skip busy
 * brokers.
 */
const SILENCE_MS = 5_000
const BACKOFF = { initialMs: 10, maxMs: 250 }

/** Resolves when all brokers that respond know the topics, or when the timeout expires. Only the signal rejects it. */
export async function awaitTopicPropagation(
  cluster: Cluster,
  topics: readonly ExpectedTopic[],
  { timeoutMs = WAIT_MAX_MS, signal }: CallOptions
): Promise<void> {
  if (topics.length === 0 || cluster.usesControllers) return
  const { world } = cluster
  const follow = async (node: number, waiting: AbortSignal): Promise<void> => {
    for (let left = topics, round = 0; ; round++) {
      const body = { topics: left.map(({ name }) => ({ name })), allowAutoTopicCreation: false }
      const response = await cluster.within('Fetching metadata', { timeoutMs: SILENCE_MS, signal: waiting }, (own) =>
        cluster.attempt({ node }, MetadataRequest, MetadataResponse, body, { signal: own })
      )
      const found = new Map(response.topics.map((topic) => [topic.name, topic]))
      left = left.filter((expected) => isBehind(found.get(expected.name), expected))
      if (left.length === 0) return
      await sleep(world, backoffMs(BACKOFF, round, world), waiting)
    }
  }
  await cluster
    .within(
      'Waiting for the metadata of brokers',
      { timeoutMs: Math.min(readDuration('timeoutMs', timeoutMs), WAIT_MAX_MS), signal },
      (waiting) =>
        Promise.all([...cluster.current.nodes.keys()].map((node) => follow(node, waiting).catch(unlessOperational)))
    )
    .catch(unlessOperational)
  signal?.throwIfAborted()
  for (const { name } of topics) {
    if (cluster.current.topics.has(name)) cluster.invalidate(name)
  }
}

/** Resolves when all responsive brokers have the settings. Rejects if one of them does not catch up in time. */
export async function awaitConfigPropagation(
  cluster: Cluster,
  { type, name }: ConfigResource,
  settings: Readonly<Record<string, string>>
): Promise<void> {
  const { world } = cluster
  const resourceType = configResourceTypes.number(type)
  const body = { resources: [{ resourceType, resourceName: name, configurationKeys: Object.keys(settings) }] }

  const follow = async (node: number, signal: AbortSignal): Promise<void> => {
    for (let round = 0; ; round++) {
      const { results } = await cluster.within('Reading settings', { timeoutMs: SILENCE_MS, signal }, (own) =>
        cluster.attempt({ node }, DescribeConfigsRequest, DescribeConfigsResponse, body, { signal: own })
      )
      const configs = results.flatMap((result) => result.configs)
      if (configs.length > 0 && configs.every((config) => isSameSetting(config.value, settings[config.name] ?? null)))
        return
      await sleep(world, backoffMs(BACKOFF, round, world), signal)
    }
  }

  await cluster.within(`Waiting for the settings of ${name}`, { timeoutMs: WAIT_MAX_MS }, async (signal) => {
    await Promise.all([...cluster.current.nodes.keys()].map((node) => follow(node, signal).catch(unlessOperational)))
    signal.throwIfAborted()
  })
}

function isBehind(topic: MetadataResponse['topics'][number] | undefined, expected: ExpectedTopic): boolean {
  if (topic === undefined) return false
  if (topic.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return true
  if (topic.errorCode !== ErrorCode.NONE) return topic.errorCode === ErrorCode.LEADER_NOT_AVAILABLE
  const hasIds = topic.topicId !== ZERO_UUID && expected.topicId !== ZERO_UUID
  return (hasIds && topic.topicId !== expected.topicId) || topic.partitions.length < expected.partitionsMin
}

function unlessOperational(error: unknown): void {
  if (!(error instanceof OdradekError)) throw error
}
