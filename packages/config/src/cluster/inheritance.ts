// What a node that has joined a cluster knows about the cluster's settings. It is the value of one static setting, so
// that it reaches the node's further cores, and other nodes read it with DescribeConfigs.
import { configInvalid } from '../config-error.ts'
import { brokerConfigSynonyms } from '../definitions.ts'

export const INHERITED_SETTING = 'odradek.inherited.settings'

export type SettingTexts = Readonly<Record<string, string>>

export interface Inheritance {
  /** The cluster's settings, also those that the node overrides. */
  readonly settings: SettingTexts
  /** The brokers that made up the cluster before a node joined it. Empty once one of them has left. */
  readonly founders: readonly number[]
  /** The epochs of the brokers that the settings were read from, by id. Static settings change only with the epoch. */
  readonly epochs: Readonly<Record<number, number>>
}

const hasOnly = (values: unknown, type: 'string' | 'number'): boolean =>
  typeof values === 'object' && values !== null && Object.values(values).every((value) => typeof value === type)

/** Throws CONFIG_INVALID. */
export function parseInheritance(text: string): Inheritance {
  try {
    const { settings, founders, epochs } = JSON.parse(text)
    const isValid = hasOnly(settings, 'string') && Array.isArray(founders) && hasOnly(epochs, 'number')
    if (isValid) return { settings, founders, epochs }
  } catch {
    // Text that is no JSON gets the same error as JSON of another shape.
  }
  throw configInvalid(`${INHERITED_SETTING} is written by odradek start --join: remove it from the settings`)
}

/**
 * Lays the inherited settings under a node's own. An own log.retention.hours also hides an inherited log.retention.ms.
 */
export function withInherited(own: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
  const text = own.get(INHERITED_SETTING)
  if (text === undefined) return own

  const isHidden = (name: string): boolean => brokerConfigSynonyms(name).some((synonym) => own.has(synonym))
  const inherited = Object.entries(parseInheritance(text).settings).filter(([name]) => !isHidden(name))
  return new Map([...inherited, ...own])
}
