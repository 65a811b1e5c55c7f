import type { ConfigEntry } from '@odradek/client'
import { BrokerConfig, describeTopicConfig } from '@odradek/config'
import type { Configs } from './archive/manifest.ts'

/** What a topic inherits from a broker with these settings. */
export function inheritFrom(settings: Configs): Configs {
  return toConfigs(describeTopicConfig(new BrokerConfig(new Map(Object.entries(settings))), new Map()))
}

export function toConfigs(entries: readonly Pick<ConfigEntry, 'name' | 'value'>[]): Configs {
  return Object.fromEntries(entries.flatMap(({ name, value }) => (value === null ? [] : [[name, value]])))
}

export const TOPIC_DEFAULTS = inheritFrom({})

export function filterConfigs(configs: Configs | undefined, isKept: (name: string, value: string) => boolean): Configs {
  return Object.fromEntries(Object.entries(configs ?? {}).filter(([name, value]) => isKept(name, value)))
}

export const isEmpty = (values: object): boolean => Object.keys(values).length === 0
