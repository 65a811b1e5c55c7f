// The settings of the running brokers, now or after a change of the cluster-wide defaults.
import type { ConfigEntry } from '@odradek/client'
import { findWeakenedSettings } from '@odradek/config'
import { CommandSetting } from '@odradek/protocol'
import type { Configs } from '../../archive/manifest.ts'
import { inheritFrom, toConfigs } from '../../inheritance.ts'

export const DEFAULT_FACTOR = CommandSetting.DEFAULT_FACTOR
export const TOPICS_FACTOR = 'default.replication.factor'
export const GROUPS_FACTOR = 'offsets.topic.replication.factor'
export const MIN_ISR = 'min.insync.replicas'

type Entries = readonly Pick<ConfigEntry, 'name' | 'value' | 'source'>[]

export class Brokers {
  /** What a topic inherits on each broker. */
  readonly inherited: readonly Configs[]
  readonly #entries: readonly Entries[]
  readonly #settings: readonly Configs[]

  /** A broker has no entries if the user may not read them. */
  constructor(entries: readonly Entries[], defaults: Configs = {}) {
    const resolve = (own: Entries): Configs => {
      const overrides = own.filter(({ source }) => source === 'DYNAMIC_BROKER_CONFIG')
      return { ...toConfigs(own), ...defaults, ...toConfigs(overrides) }
    }

    this.#entries = entries
    this.#settings = entries.map(resolve)
    this.inherited = entries.map((own) => inheritFrom(resolve(own.filter(({ source }) => source !== 'DEFAULT_CONFIG'))))
  }

  get count(): number {
    return this.#entries.length
  }

  /** The brokers as they will be with these cluster-wide defaults. */
  with(defaults: Configs): Brokers {
    return new Brokers(this.#entries, defaults)
  }

  /** The topic settings for which a broker's default is less safe than in `configs`, or is unknown. */
  findWeakened(configs: Configs): Configs {
    return findWeakenedSettings(configs, this.#entries.every((own) => own.length > 0) ? this.inherited : 'unknown')
  }

  /** Each broker's value, or an empty string. */
  values(name: string): string[] {
    return this.#settings.map((settings) => settings[name] ?? '')
  }

  /** True if topics without a chosen replication factor grow with the cluster. */
  get followMachines(): boolean {
    const isListed = this.values('odradek.default.growing.settings').every((list) => list.includes(TOPICS_FACTOR))
    return isListed && this.highest(DEFAULT_FACTOR) === 0
  }

  highest(name: string): number {
    return Math.max(...this.values(name).map(Number))
  }

  lowest(name: string): number {
    return Math.min(...this.values(name).map(Number))
  }
}
