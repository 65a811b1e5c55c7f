// Keeps an upgrade from making a node's retention, cleaning or durability less safe. The functions are pure.
//
// In release 0.4 a node copied some settings once, when it joined, so its values can differ from the cluster's. Such a
// node starts with all safety settings pinned to what it had. A pin is dropped as soon as the value without it is known
// to be as safe, or when that value changes, which takes an operator's decision.
import type { BrokerConfig, BrokerConfigName } from '../broker/broker-config.ts'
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

/** Drops the pins that are no longer needed. `inheritance` must have the cluster's current settings. */
export function reviewPins(config: BrokerConfig, inheritance: Inheritance): Inheritance {
  const { pins, ...unpinned } = inheritance
  if (pins === undefined) return inheritance

  const change = { from: config.withInheritance(inheritance), to: config.withInheritance(unpinned) }
  const kept: Record<string, Pin> = {}
  for (const name of safetySettings.filter((each) => each in pins)) {
    const value = formatValue(change.to, name)
    const { texts, insteadOf = value } = pins[name]
    if (insteadOf === value && isUnsafeChange(name, change)) kept[name] = { texts, insteadOf }
  }
  return Object.keys(kept).length === 0 ? unpinned : { ...unpinned, pins: kept }
}

/** A warning for each reviewed pin that no dynamic setting overrides. */
export function describePins(config: BrokerConfig): string[] {
  const pins = config.inheritance?.pins
  const { perBroker, clusterWide } = config.dynamic

  return safetySettings.flatMap((name) => {
    const insteadOf = pins?.[name]?.insteadOf
    if (insteadOf === undefined || perBroker.has(name) || clusterWide.has(name)) return []
    return (
      `This node keeps ${name}=${formatValue(config, name)} from before its upgrade, because the configured value ` +
      `${insteadOf} could lose data. The next change of that setting applies to this node too. To accept the ` +
      `configured value, restart this node once with --override ${name}=${insteadOf}`
    )
  })
}

/** Equal values give equal strings, whatever their unit or order. */
function formatValue(config: BrokerConfig, name: BrokerConfigName): string {
  const value = config.get(name)
  return Array.isArray(value) ? value.toSorted().join() : String(value)
}
