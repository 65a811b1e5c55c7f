// The settings that decide how long records are kept and how safely, and which of two values is the safer one.
import { BrokerConfig, type BrokerConfigName } from '../broker/broker-config.ts'
import type { ConfigValue } from '../definition.ts'
import { brokerConfigSynonyms } from '../definitions.ts'
import type { SettingTexts } from './inheritance.ts'

/** Gives a safer value a higher number. */
type Rank = (value: ConfigValue) => number

const more: Rank = (value) => (Number(value) < 0 ? Number.MAX_VALUE : Number(value))
const less: Rank = (value) => -Number(value)

const RANKS = new Map<BrokerConfigName, Rank>([
  ['log.retention.ms', more],
  ['log.retention.bytes', more],
  ['log.cleaner.delete.retention.ms', more],
  ['log.cleaner.min.compaction.lag.ms', more],
  ['log.cleaner.max.compaction.lag.ms', more],
  ['offsets.retention.minutes', more],
  ['producer.id.expiration.ms', more],
  ['transactional.id.expiration.ms', more],
  ['default.replication.factor', more],
  ['min.insync.replicas', more],
  ['unclean.leader.election.enable', less],
  ['log.flush.interval.messages', less],
  ['log.flush.interval.ms', less],
  ['odradek.durability', (value) => ['page-cache', null, 'sync'].indexOf(value as string | null)]
])

const POLICY = 'log.cleanup.policy'

/** The settings of retention, cleaning and durability, each under the first of its names. */
export const safetySettings: readonly BrokerConfigName[] = [
  ...RANKS.keys(),
  POLICY,
  'log.cleaner.enable',
  'log.message.timestamp.type'
]

/** Whether a change of one of the `safetySettings` can remove or endanger data that the old value keeps. */
export function isUnsafeChange(
  name: BrokerConfigName,
  { from, to }: { from: BrokerConfig; to: BrokerConfig }
): boolean {
  if (name === POLICY) return to.get(POLICY).some((policy) => !from.get(POLICY).includes(policy))

  const rank = name === 'log.cleaner.enable' ? less : RANKS.get(name)
  return rank === undefined ? from.get(name) !== to.get(name) : rank(to.get(name)) < rank(from.get(name))
}

/**
 * The settings of the first candidate, with the safest value of all candidates wherever one is safer than another.
 * Between deletion and compaction, `usual` decides.
 */
export function safestSettings(candidates: readonly SettingTexts[], usual = candidates[0]): SettingTexts {
  const configs = candidates.map((texts) => new BrokerConfig(new Map(Object.entries(texts))))
  const safest = { ...candidates[0] }

  for (const [name, rank] of RANKS) {
    const ranks = configs.map((config) => rank(config.get(name)))
    copySetting(name, { from: candidates[ranks.indexOf(Math.max(...ranks))], to: safest })
  }

  const policy = safestPolicy(configs.map((config) => config.get(POLICY)))
  if (policy === undefined) copySetting(POLICY, { from: usual, to: safest })
  else if (policy.length < configs[0].get(POLICY).length) safest[POLICY] = policy.join()

  return safest
}

/**
 * Returns the policies that all candidates share, because deletion and compaction each remove records that the other
 * keeps. Returns undefined if they share none and no candidate is empty, because the disks would then fill up.
 */
function safestPolicy(policies: readonly (readonly string[])[]): readonly string[] | undefined {
  const common = policies[0].filter((policy) => policies.every((list) => list.includes(policy)))
  const isWanted = common.length > 0 || policies.some((list) => list.length === 0)
  return isWanted ? common : undefined
}

function copySetting(name: string, { from, to }: { from: SettingTexts; to: Record<string, string> }): void {
  for (const synonym of brokerConfigSynonyms(name)) {
    if (synonym in from) to[synonym] = from[synonym]
    else delete to[synonym]
  }
}
