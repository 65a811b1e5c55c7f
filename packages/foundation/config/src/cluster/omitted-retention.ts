// Detects a retention or cleanup setting that a node had in its last run, and whose omission would now delete data.
import { BrokerConfig, type BrokerConfigName } from '../broker/broker-config.ts'
import { brokerConfigSynonyms } from '../definitions.ts'
import type { SettingTexts } from './inheritance.ts'
import { isUnsafeChange } from './safety.ts'

/** The settings that decide when stored data is deleted, each under the first of its names. */
const DELETING: readonly BrokerConfigName[] = [
  'log.retention.ms',
  'log.retention.bytes',
  'log.cleanup.policy',
  'log.cleaner.enable',
  'log.cleaner.delete.retention.ms',
  'log.cleaner.min.compaction.lag.ms',
  'log.cleaner.max.compaction.lag.ms',
  'offsets.retention.minutes'
]

export interface OmittedSetting {
  /** NAME=VALUE, as in the last run. */
  readonly before: string
  /** NAME=VALUE, for the value that would apply now. */
  readonly now: string
}

/** The retention and cleanup settings that were given to this node. Inherited ones are guarded where they are set. */
export function ownRetention({ ownTexts }: BrokerConfig): SettingTexts {
  const names = DELETING.flatMap(brokerConfigSynonyms)
  return Object.fromEntries([...ownTexts].filter(([name]) => names.includes(name)))
}

/** `saved` is the `ownRetention` of the last run. A new value is deliberate, even under another name of the setting. */
export function findOmittedRetention(saved: SettingTexts, config: BrokerConfig): OmittedSetting[] {
  const own = ownRetention(config)
  const from = new BrokerConfig(new Map(Object.entries(saved)))

  return DELETING.flatMap((name) => {
    const synonyms = brokerConfigSynonyms(name)
    const omitted = synonyms.find((each) => each in saved && !(each in own))
    const hasNewValue = synonyms.some((each) => each in own && own[each] !== saved[each])
    if (omitted === undefined || hasNewValue || !isUnsafeChange(name, { from, to: config })) return []
    return { before: `${omitted}=${saved[omitted]}`, now: `${name}=${config.get(name)}` }
  })
}
