// A pair of clusters whose clients are plain objects.
import { type Admin, KafkaError } from '@odradek/client'
import type { Settings } from '@odradek/connect'
import { createNodeWorld } from '@odradek/world/node'
import { ClusterPair } from '../src/pair.ts'

export const world = createNodeWorld({ logger: { log: () => undefined, isEnabled: () => false } })

type Fake = Partial<Record<keyof Admin, unknown>>

export function createPair(settings: Settings, source: Fake = {}, target: Fake = {}): ClusterPair {
  const servers = {
    'source.cluster.bootstrap.servers': '127.0.0.1:1',
    'target.cluster.bootstrap.servers': '127.0.0.1:1'
  }
  const aliases = { 'source.cluster.alias': 'west', 'target.cluster.alias': 'east', 'replication.factor': '1' }
  const pair = new ClusterPair(world, { ...servers, ...aliases, ...settings })
  const close = async () => undefined
  pair.admin = (kafka) =>
    ({ close, [Symbol.asyncDispose]: close, ...(kafka === pair.sourceKafka ? source : target) }) as Admin
  return pair
}

export function outcomes(values: Record<string, unknown> = {}, errors: Record<string, KafkaError> = {}) {
  return {
    outcomes: async () => ({ values: new Map(Object.entries(values)), errors: new Map(Object.entries(errors)) })
  }
}

export const topics =
  (...names: string[]) =>
  async () =>
    new Map(names.map((name) => [name, {}]))

export const failure = (code: string, retriable: boolean) => new KafkaError(-1, { code, message: code, retriable })
