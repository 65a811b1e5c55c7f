// The settings of a share group that decide what a worker may do with a job's deliveries.
import {
  DescribeConfigsRequest,
  DescribeConfigsResponse,
  ExtensionTag,
  extensionField,
  hasExtension
} from '@odradek/protocol'
import { describeConfigs } from '../../admin/configs.ts'
import { toKafkaError } from '../../errors.ts'
import type { Cluster } from '../../network/cluster.ts'
import type { CallOptions } from '../../types.ts'
import type { JobPolicy } from './job.ts'

export interface GroupRules {
  /** The broker drops a record that is not finished in this number of deliveries. */
  readonly deliveriesMax: number
  /** True if the broker did not report `deliveriesMax`, so that the default is assumed. */
  readonly isAssumed: boolean
  /**
   * The size of a partition's lock window. Apache Kafka delivers no record that is further than this from the oldest
   * unfinished one.
   */
  readonly locksMax: number
  /** True if the broker itself writes dead letters of the records that it drops. */
  readonly hasBrokerDeadLetters: boolean
  readonly canRenew: boolean
  readonly autoOffsetReset: string
  /** True if the group is known not to set `share.auto.offset.reset`. */
  readonly inheritsReset?: boolean
}

export const DEFAULT_RULES: GroupRules = {
  deliveriesMax: 5,
  isAssumed: true,
  locksMax: 2000,
  hasBrokerDeadLetters: false,
  canRenew: true,
  autoOffsetReset: 'latest'
}

const NAMES = [
  'share.delivery.count.limit',
  'share.partition.max.record.locks',
  'errors.deadletterqueue.topic.name',
  'share.renew.acknowledge.enable',
  'share.auto.offset.reset'
] as const

/** Resolves to Kafka's defaults if the broker rejects the request, as it does without DescribeConfigs on the group. */
export async function readGroupRules(cluster: Cluster, groupId: string, options: CallOptions): Promise<GroupRules> {
  try {
    const described = await describeConfigs(cluster, [{ type: 'GROUP', name: groupId }], {
      ...options,
      names: [...NAMES]
    })
    const [{ entries }] = described.values()
    const setting = (name: (typeof NAMES)[number]) => entries.get(name)?.value

    const limit = setting('share.delivery.count.limit') || (await readBrokerLimit(cluster, options))

    return {
      deliveriesMax: Number(limit) || DEFAULT_RULES.deliveriesMax,
      isAssumed: !limit,
      locksMax: Number(setting('share.partition.max.record.locks')) || DEFAULT_RULES.locksMax,
      hasBrokerDeadLetters: Boolean(setting('errors.deadletterqueue.topic.name')),
      canRenew: setting('share.renew.acknowledge.enable')?.toLowerCase() !== 'false',
      autoOffsetReset: setting('share.auto.offset.reset') ?? DEFAULT_RULES.autoOffsetReset,
      inheritsReset: entries.get('share.auto.offset.reset')?.source === 'DEFAULT_CONFIG'
    }
  } catch (error) {
    if (options.signal?.aborted || toKafkaError(error).retriable) throw error
    return DEFAULT_RULES
  }
}

/** True if every broker starts a worker at the oldest record by default. That came with JOB_ORDER, in release 0.12. */
export function startsWorkersAtEarliest(cluster: Cluster, options: CallOptions): Promise<boolean> {
  const body = { resources: [], unknownTaggedFields: [extensionField(ExtensionTag.JOB_IDS)] }
  return cluster.retry('Checking the brokers', options, async (signal) => {
    const { nodes } = await cluster.metadata([], { refresh: true, signal })
    const asking = [...nodes.keys()].map((node) =>
      cluster.attempt({ node }, DescribeConfigsRequest, DescribeConfigsResponse, body, { signal })
    )
    return (await Promise.all(asking)).every((response) => hasExtension(response, ExtensionTag.JOB_ORDER))
  })
}

/** Apache Kafka 4.2 has the limit only as a setting of its brokers. Undefined without permission to read those. */
async function readBrokerLimit(cluster: Cluster, options: CallOptions): Promise<string | null | undefined> {
  const name = 'group.share.delivery.count.limit'
  const [brokerId] = (await cluster.metadata([], options)).nodes.keys()
  const broker = { type: 'BROKER', name: String(brokerId) } as const
  const { values } = await describeConfigs(cluster, [broker], { ...options, names: [name] }).outcomes()
  return [...values.values()][0]?.entries.get(name)?.value
}

export interface WorkerRules extends GroupRules, Pick<JobPolicy, 'crashesToIsolate' | 'crashesMax'> {
  /** The last delivery in which the handler is certain to be called. */
  readonly lastRun: number
}

/** The highest value of group.share.delivery.count.limit. */
const DELIVERIES_MAX = 10

/** Derives the crash limits from the group's delivery limit. */
export function toWorkerRules(group: GroupRules, hasDeadLetterTopic: boolean): WorkerRules {
  const { deliveriesMax, isAssumed } = group
  const crashesToIsolate = Math.max(1, Math.ceil(deliveriesMax / 2) - 1)
  if (!hasDeadLetterTopic) {
    return {
      ...group,
      crashesToIsolate,
      lastRun: deliveriesMax,
      crashesMax: isAssumed ? DELIVERIES_MAX : deliveriesMax
    }
  }

  // A high limit leaves room for a second try at the dead letter, in case the worker crashes during the first.
  const lastRun = deliveriesMax - (deliveriesMax >= 8 ? 2 : 1)
  return { ...group, crashesToIsolate, lastRun, crashesMax: lastRun }
}
