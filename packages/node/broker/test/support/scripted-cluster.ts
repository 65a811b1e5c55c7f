// Broker 1 in virtual time, for parts that ask other brokers. Each topic has one partition, and a script answers for
// its leader.
import { SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC } from '@odradek/base'
import { CONFIG_RESOURCE_GROUP, CONFIG_RESOURCE_TOPIC } from '@odradek/metadata'
import type { ClusterView } from '../../src/cluster/cluster-view.ts'
import { configRecord, idFor, partitionRecord, topicRecord, VirtualNode } from './virtual-node.ts'

/** An error code, or a connection that fails. The last outcome of a script repeats. */
export type Outcome = number | 'lost'

type Configs = Record<string, Record<string, string>>

const TOPICS = ['t', 'dlq.g', 'orders', TRANSACTION_STATE_TOPIC, SHARE_STATE_TOPIC]

export function scriptedCluster<R>(script: readonly Outcome[], respond: (errorCode: number) => R, overrides = {}) {
  const node = new VirtualNode(overrides)
  const { world, config, nodeId, peerSecurity, image: withoutTopics } = node
  const state = { leader: 2, exists: true, requests: 0, topicConfigs: {} as Configs, groupConfigs: {} as Configs }

  const configRecords = (configs: Configs, type: number) =>
    Object.entries(configs).flatMap(([resource, settings]) =>
      Object.entries(settings).map(([name, value]) => configRecord(name, value, resource, type))
    )
  const topicRecords = (name: string, at: number) => {
    const topicId = idFor(`topic${at}x`)
    return [topicRecord(name, topicId), partitionRecord({ topicId, leader: state.leader })]
  }
  const cluster: ClusterView = {
    world,
    config,
    nodeId,
    peerSecurity,
    /** Follows `state`. */
    get image() {
      node.image = withoutTopics
      node.publish(
        ...(state.exists ? TOPICS.flatMap(topicRecords) : []),
        ...configRecords(state.topicConfigs, CONFIG_RESOURCE_TOPIC),
        ...configRecords(state.groupConfigs, CONFIG_RESOURCE_GROUP)
      )
      return node.image
    }
  }

  const request = async (): Promise<R> => {
    const outcome = script[Math.min(state.requests++, script.length - 1)]
    if (outcome === 'lost') throw new Error('lost')
    return respond(outcome)
  }
  /** Rejects if the work takes more than two minutes. */
  const finish = <T>(work: Promise<T>): Promise<T> => {
    const late = world.advance(120_000).then(() => Promise.reject(new Error('it never ends')))
    return Promise.allSettled([late]).then(() => Promise.race([work, late]))
  }
  return { world, state, request, cluster, finish }
}
