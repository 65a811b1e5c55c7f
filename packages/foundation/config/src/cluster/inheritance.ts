// The cluster's settings as known to a node that joined it. They are stored as the value of one static setting, so that
// the node's other cores receive them and other nodes can read them with DescribeConfigs.
import { configInvalid } from '../config-error.ts'
import { brokerConfigSynonyms } from '../definitions.ts'

export const INHERITED_SETTING = 'odradek.inherited.settings'

export type SettingTexts = Readonly<Record<string, string>>

/** A setting that keeps the value it had before the node was upgraded from release 0.4. See pins.ts. */
export interface Pin {
  /** What the node had inherited, under any synonym of the setting. Empty for the default. */
  readonly texts: SettingTexts
}

export interface Inheritance {
  /** The cluster's settings, including those that the node overrides. */
  readonly settings: SettingTexts
  /** The brokers that made up the cluster before a node joined it. Empty once one of them has left. */
  readonly founders: readonly number[]
  /** The epochs of the brokers that the settings were read from, by id. Static settings change only with the epoch. */
  readonly epochs: Readonly<Record<number, number>>
  /** By setting name. They apply only to this node. */
  readonly pins?: Readonly<Record<string, Pin>>
}

const hasOnly = (values: unknown, type: 'string' | 'number'): boolean =>
  typeof values === 'object' && values !== null && Object.values(values).every((value) => typeof value === type)

/** Throws CONFIG_INVALID. */
export function parseInheritance(text: string): Inheritance {
  try {
    const { settings, founders, epochs, pins } = JSON.parse(text)
    const isValid = hasOnly(settings, 'string') && Array.isArray(founders) && hasOnly(epochs, 'number')
    const hasValidPins = Object.values<Pin>(pins ?? {}).every(({ texts }) => hasOnly(texts, 'string'))
    if (isValid && hasValidPins) return { settings, founders, epochs, ...(pins && { pins }) }
  } catch {
    // Invalid JSON gets the same error as JSON with an invalid structure.
  }
  throw configInvalid(`${INHERITED_SETTING} is written by odradek start --join: remove it from the settings`)
}

/** The cluster's settings, with the pinned ones replaced. */
function applyPins({ settings, pins = {} }: Inheritance): SettingTexts {
  const pinnedNames = Object.keys(pins).flatMap(brokerConfigSynonyms)
  const unpinned = Object.entries(settings).filter(([name]) => !pinnedNames.includes(name))
  return Object.fromEntries([...unpinned, ...Object.values(pins).flatMap(({ texts }) => Object.entries(texts))])
}

/**
 * Merges the inherited settings beneath a node's local settings. A local log.retention.hours also hides an inherited
 * log.retention.ms, unless that setting is pinned: in release 0.4, the finer unit took precedence.
 */
export function withInherited(own: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
  const text = own.get(INHERITED_SETTING)
  if (text === undefined) return own

  const isHidden = (name: string): boolean => brokerConfigSynonyms(name).some((synonym) => own.has(synonym))
  const inheritance = parseInheritance(text)
  const visible = Object.entries(inheritance.settings).filter(([name]) => !isHidden(name))
  const inherited = applyPins({ ...inheritance, settings: Object.fromEntries(visible) })
  return new Map([...Object.entries(inherited), ...own])
}
