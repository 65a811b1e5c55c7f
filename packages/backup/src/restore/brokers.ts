// The settings of the running brokers that a restore writes to. A controller can have others, so each broker is asked.

import type { Uuid } from '@odradek/base'
import type { ConfigEntry } from '@odradek/client'
import { CommandSetting } from '@odradek/protocol'
import type { Configs, Manifest } from '../archive/manifest.ts'
import { inheritFrom, toConfigs } from '../inheritance.ts'
import type { Job } from '../job.ts'
import { hasCode } from '../steps.ts'

export const DEFAULT_FACTOR = CommandSetting.DEFAULT_FACTOR
export const MIN_ISR = 'min.insync.replicas'

type Entries = readonly Pick<ConfigEntry, 'name' | 'value' | 'source'>[]

interface ClusterFacts {
  readonly topicIds: ReadonlySet<Uuid>
  readonly registeredCount: number
}

export class Brokers {
  /** Also those that are down, which get replicas of new topics too. */
  readonly registeredCount: number
  /** What a topic inherits on each broker. */
  readonly inherited: readonly Configs[]
  /** Of all topics that the user may see, also internal ones. */
  readonly #topicIds: ReadonlySet<Uuid>
  readonly #entries: readonly Entries[]
  readonly #settings: readonly Configs[]

  static async read({ admin }: Job): Promise<Brokers> {
    const { nodes } = await admin.describeCluster()
    const resources = nodes.map(({ id }) => ({ type: 'BROKER' as const, name: String(id) }))
    const { values, errors } = await admin.describeConfigs(resources).outcomes()

    const entries = Array.from(values.values(), (resource) => [...resource.entries.values()])
    for (const error of errors.values()) {
      if (!hasCode(error, 'CLUSTER_AUTHORIZATION_FAILED')) throw error
      entries.push([])
    }

    const topics = await admin.listTopics({ listInternal: true })
    const topicIds = new Set(topics.values().map(({ topicId }) => topicId))
    const registered = await admin.describeCluster({ includeFencedBrokers: true })
    return new Brokers({ topicIds, registeredCount: registered.nodes.length }, entries, {})
  }

  private constructor({ topicIds, registeredCount }: ClusterFacts, entries: readonly Entries[], ofCluster: Configs) {
    const resolve = (own: Entries): Configs => {
      const ofBroker = own.filter(({ source }) => source === 'DYNAMIC_BROKER_CONFIG')
      return { ...toConfigs(own), ...ofCluster, ...toConfigs(ofBroker) }
    }

    this.#topicIds = topicIds
    this.registeredCount = registeredCount
    this.#entries = entries
    this.#settings = entries.map(resolve)
    this.inherited = entries.map((own) => inheritFrom(resolve(own.filter(({ source }) => source !== 'DEFAULT_CONFIG'))))
  }

  get count(): number {
    return this.#entries.length
  }

  /** False for a user who may not read their settings. The other members then give Kafka's defaults. */
  get areKnown(): boolean {
    return this.#entries.every((own) => own.length > 0)
  }

  /** The brokers as they will be when the cluster has got these dynamic settings. */
  with(ofCluster: Configs): Brokers {
    return new Brokers({ topicIds: this.#topicIds, registeredCount: this.registeredCount }, this.#entries, ofCluster)
  }

  /** This proves that the backup was made of this cluster. A cluster id does not: the image gives all the same one. */
  hasTopicOf({ topics }: Manifest): boolean {
    return topics.some(({ topicId }) => this.#topicIds.has(topicId))
  }

  /** The value of a setting of all brokers. */
  get(name: string): string | undefined {
    return this.#settings.find((settings) => name in settings)?.[name]
  }

  allHave(name: string, value: string): boolean {
    return this.#settings.every((settings) => settings[name] === value)
  }

  /** 0 when no broker has the setting. */
  highest(name: string): number {
    return Math.max(...this.#settings.map((settings) => Number(settings[name] ?? 0)))
  }

  lowest(name: string): number {
    return Math.min(...this.#settings.map((settings) => Number(settings[name] ?? 0)))
  }
}
