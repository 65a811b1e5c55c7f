// Creates the auxiliary topics to which a worker moves jobs, such as the parking log.

import { ErrorCode } from '@odradek/protocol'
import { describeConfigs } from '../../admin/configs.ts'
import { growing } from '../../admin/growth.ts'
import { describeTopics } from '../../admin/topics.ts'
import { ACCEPT_EXISTING, ensureTopics, type TopicTraits, TRAITS } from '../../declarations/ensure-topics.ts'
import type { Cluster } from '../../network/cluster.ts'
import type { CallOptions } from '../../types.ts'

interface Companion {
  readonly name: string
  readonly jobsTopic: string
  readonly numPartitions?: number
  readonly configs: Readonly<Record<string, string>>
  readonly [TRAITS]?: TopicTraits
}

const MIN_ISR = 'min.insync.replicas'

/** Creates a topic that is as durable as the jobs topic, because the brokers' default may be a single replica. */
export async function createCompanion(
  cluster: Cluster,
  companion: Companion,
  options: CallOptions = {}
): Promise<void> {
  const { jobsTopic, configs, ...topic } = companion
  const [{ partitions }] = (await describeTopics(cluster, [jobsTopic], options)).values()
  // Use the minimum, because a partition that is being reassigned lists both its old and its new replicas.
  const replicationFactor = Math.min(...partitions.map(({ replicas }) => replicas.length))

  const minIsr = await readSetting(cluster, jobsTopic, MIN_ISR, options).catch(() => undefined)
  const safety = minIsr?.source === 'DYNAMIC_TOPIC_CONFIG' ? { [MIN_ISR]: String(minIsr.value) } : undefined
  const wanted = { ...topic, replicationFactor, ...growing({ like: jobsTopic }), configs: { ...configs, ...safety } }
  await ensureTopics(cluster, [wanted], { ...options, ...ACCEPT_EXISTING })
}

export async function readSetting(cluster: Cluster, topic: string, name: string, options: CallOptions) {
  const [{ entries }] = (await describeConfigs(cluster, [{ type: 'TOPIC', name: topic }], options)).values()
  return entries.get(name)
}

/**
 * Checks permissions. `denied` is the first entry of `needs` that ACLs deny. For a missing topic, a denial is detected
 * only if the client has no permission on it at all.
 */
export async function readPermissions<Need extends { readonly topic: string; readonly operation: 'READ' | 'WRITE' }>(
  cluster: Cluster,
  needs: readonly Need[],
  options: CallOptions = {}
) {
  const names = [...new Set(needs.map(({ topic }) => topic))]
  const { values, errors } = await describeTopics(cluster, names, {
    ...options,
    includeAuthorizedOperations: true
  }).outcomes()

  const denied = needs.find(({ topic, operation }) => {
    const isHidden = errors.get(topic)?.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED
    return isHidden || values.get(topic)?.authorizedOperations?.includes(operation) === false
  })
  return { denied, described: values }
}
