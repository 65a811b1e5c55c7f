// Migrates a node that joined in release 0.4, which copied some settings only once. The functions are pure.
//
// The node's values can differ from the cluster's, so it begins with all safety settings pinned to what it had. A
// startup that can read the cluster's settings drops the pins that protect nothing. The others remain the node's own
// settings. They are stored as pins, because release 0.11 would treat any other value in joined.json as inherited.
import type { BrokerConfig } from '../broker/broker-config.ts'
import { brokerConfigSynonyms } from '../definitions.ts'
import type { Inheritance, Pin, SettingTexts } from './inheritance.ts'
import { isUnsafeChange, safestSettings, safetySettings } from './safety.ts'

/** Pins each safety setting to its safest value among the settings that the node may have run with. */
export function createPins(candidates: readonly SettingTexts[]): Record<string, Pin> {
  const settings = Object.entries(safestSettings(candidates))
  const createPin = (name: string): Pin => ({
    texts: Object.fromEntries(settings.filter(([synonym]) => brokerConfigSynonyms(name).includes(synonym)))
  })
  return Object.fromEntries(safetySettings.map((name) => [name, createPin(name)]))
}

/** Keeps only the pins without which a value would be less safe. `inheritance` must have the cluster's settings. */
export function dropNeedlessPins(config: BrokerConfig, inheritance: Inheritance): Inheritance {
  const { pins, ...unpinned } = inheritance
  if (pins === undefined) return inheritance

  const change = { from: config.withInheritance(inheritance), to: config.withInheritance(unpinned) }
  const kept = safetySettings.filter((name) => name in pins && isUnsafeChange(name, change))
  if (kept.length === 0) return unpinned
  return { ...unpinned, pins: Object.fromEntries(kept.map((name) => [name, pins[name]])) }
}
