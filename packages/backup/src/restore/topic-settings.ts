// The settings of a restored topic. Where the new brokers would keep its records less safely than the old ones did,
// the value that it inherited becomes its own.
import { findWeakenedSettings } from '@odradek/config'
import type { Configs, Manifest, SavedTopic } from '../archive/manifest.ts'
import { isOfThisCluster } from '../backup/cluster-settings.ts'
import { inheritFrom, TOPIC_DEFAULTS } from '../inheritance.ts'
import type { Brokers } from './brokers.ts'

const REMOVING_NOTHING: Configs = { 'retention.ms': '-1', 'retention.bytes': '-1', 'cleanup.policy': 'delete' }

/** Until its restore is finished, a topic removes nothing. */
const INTERIM: Configs = { 'retention.bytes': '-1', 'cleanup.policy': 'delete' }

/** These replace a topic's own values, which would deliver its waiting records or contradict the interim retention. */
const INTERIM_IF_SET: Configs = { 'odradek.deliver.at.enable': 'false', 'remote.log.copy.disable': 'false' }

export function savedClusterConfigs({ settings }: Manifest): Configs {
  const saved = settings.configs.find(({ type }) => type === 'BROKER')?.configs ?? {}
  // An earlier release has saved those that it did not know.
  return Object.fromEntries(Object.entries(saved).filter(([name]) => !isOfThisCluster(name)))
}

/** The inherited values that the backup has. Version 1 shows only what came from the cluster's dynamic settings. */
function findKnownValues({ inherited }: SavedTopic, manifest: Manifest): Configs {
  if (inherited !== undefined) return { ...TOPIC_DEFAULTS, ...inherited }

  const ofCluster = Object.entries(inheritFrom(savedClusterConfigs(manifest)))
  return Object.fromEntries(ofCluster.filter(([name, value]) => value !== TOPIC_DEFAULTS[name]))
}

/** The `originals` that the brokers would replace by less safe values. */
export function findAtRisk(originals: Configs, brokers: Brokers): Configs {
  return findWeakenedSettings(originals, brokers.areKnown ? brokers.inherited : 'unknown')
}

/** The inherited values that the topic needs as its own on these brokers. */
export function findValuesToKeep(topic: SavedTopic, manifest: Manifest, brokers: Brokers): Configs {
  return findAtRisk(findKnownValues(topic, manifest), brokers)
}

/** Whether topics would keep their records less safely than they do, if all brokers got these dynamic settings. */
export function isLessSafe(ofCluster: Configs, brokers: Brokers): boolean {
  const changed = brokers.with(ofCluster).inherited

  return brokers.inherited.some(
    (present, broker) => Object.keys(findWeakenedSettings(present, [changed[broker]])).length > 0
  )
}

/** The values by which the topic removes no record, for those that its backup lacks and a cluster could change. */
export function findUnknownLimits(topic: SavedTopic, manifest: Manifest, brokers: Brokers, own: Configs): Configs {
  if (brokers.hasTopicOf(manifest)) return {}

  const known = { ...findKnownValues(topic, manifest), ...own }
  const isDeleting = (known['cleanup.policy'] ?? 'delete').includes('delete')
  if (!isDeleting) return {}

  const unknown = Object.entries(REMOVING_NOTHING).filter(([name]) => !(name in known))
  return findAtRisk(Object.fromEntries(unknown), brokers)
}

/** The topic's own settings that `given` replaces with values by which it would remove more records. */
export function findShortened({ configs }: SavedTopic, given: Configs = {}): string[] {
  const weakened = findWeakenedSettings(configs, [{ ...configs, ...given }])
  return ['retention.ms', 'retention.bytes', 'cleanup.policy'].filter((name) => name in weakened)
}

/** `effective` has the final settings together with the inherited ones. */
export function interimSettings({ configs, effective }: { configs: Configs; effective: Configs }): Configs {
  const replaced = Object.entries(INTERIM_IF_SET).filter(([name]) => name in configs)
  const interim = { ...INTERIM, ...Object.fromEntries(replaced) }

  // A cluster with --tier tiers each new topic that does not say otherwise.
  if (!('remote.storage.enable' in configs)) interim['remote.storage.enable'] = 'false'
  // An unlimited local retention is invalid beside the retention of the mark.
  if (effective['local.retention.ms'] === '-1') interim['local.retention.ms'] = '-2'
  return interim
}
