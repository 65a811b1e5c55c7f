// How a restored cluster replicates its internal and future topics: as the original did, if it has the brokers.
import { counted, GROUP_METADATA_TOPIC, isInternalTopic, OdradekError, REMOTE_LOG_METADATA_TOPIC } from '@odradek/base'
import { planReplicationFactor, runTask } from '@odradek/operations/tasks'
import { countMachines } from '@odradek/placement'
import { type Configs, findTopic, type Manifest, type SavedTopic } from '../archive/manifest.ts'
import { type Brokers, DEFAULT_FACTOR, MIN_ISR } from './brokers.ts'
import type { Copy } from './history.ts'
import type { Planning } from './options.ts'
import { savedClusterConfigs } from './topic-settings.ts'

export interface Replication {
  /** The cluster's saved settings, with a default factor and a minimum ISR that suit the new brokers. */
  readonly configs: Configs
  /** Adds replicas to the internal topics that the new cluster created before it had that factor. */
  copyInternalTopics(): Promise<void>
}

const DURABILITY = 'odradek.durability'
const OF_TOPICS = 'default.replication.factor'
const OF_GROUPS = 'offsets.topic.replication.factor'

/** The factors of new topics and of groups in the old cluster. `original` is the higher one. */
function findSavedFactors(manifest: Manifest): { ofTopics: number; ofGroups: number; original: number } {
  const dynamic = Number(savedClusterConfigs(manifest)[DEFAULT_FACTOR] ?? 0)
  const ofTopics = dynamic || Number(manifest.settings.defaults?.[OF_TOPICS] ?? 1)
  const ofGroups = dynamic || (findTopic(manifest, GROUP_METADATA_TOPIC)?.replicationFactor ?? 1)
  return { ofTopics, ofGroups, original: Math.max(ofTopics, ofGroups) }
}

/** A topic that had the usual number of replicas gets today's, if that has grown. Any other keeps its own. */
export function chooseFactor({ options, reporter }: Planning, { topic, manifest }: Copy, brokers: Brokers): number {
  if (options.replicationFactor !== undefined) return options.replicationFactor

  const { newName: name = topic.name } = options
  const saved = topic.replicationFactor
  const usual = Math.min(brokers.registeredCount, brokers.highest(DEFAULT_FACTOR) || brokers.lowest(OF_TOPICS))
  if (saved >= usual) return saved

  if (saved >= findSavedFactors(manifest).original) {
    reporter.warn(`${name} gets ${usual} replicas like a new topic, in place of the ${saved} of its backup.`)
    return usual
  }

  const advice = `For as many as a new topic, add --replication-factor ${usual}`
  reporter.warn(`${name} gets ${counted(saved, 'replica')} as in its backup. ${advice}.`)
  return saved
}

export async function planReplication(planning: Planning, base: Manifest, brokers: Brokers): Promise<Replication> {
  const { admin, options, reporter } = planning
  const configs = { ...savedClusterConfigs(base) }

  const { ofTopics, ofGroups, original } = findSavedFactors(base)
  const { nodes } = await admin.describeCluster({ includeFencedBrokers: true })
  if (original > nodes.length) {
    const factor = options.replicationFactor
    if (factor === undefined) {
      const problem = `The cluster had a replication factor of ${original}, and this one has ${counted(nodes.length, 'broker')}`
      throw new OdradekError('BACKUP_REFUSED', `${problem}. Start more brokers, or add --replication-factor.`)
    }

    configs[DEFAULT_FACTOR] = String(factor)
    configs[MIN_ISR] = String(Math.min(factor, Number(options.configs?.[MIN_ISR] ?? configs[MIN_ISR] ?? 1)))
    reporter.warn(`New and internal topics get ${counted(factor, 'replica')} in place of ${original}.`)
  } else if (original > 1 && (brokers.lowest(OF_TOPICS) < ofTopics || brokers.lowest(OF_GROUPS) < ofGroups)) {
    configs[DEFAULT_FACTOR] = String(original)
  }

  const factor = brokers.highest(DEFAULT_FACTOR) || Number(configs[DEFAULT_FACTOR] ?? 0) || ofGroups
  return { configs, copyInternalTopics: await planInternalTopics(planning, factor) }
}

export function checkDurability({ gaps }: Planning, base: Manifest, brokers: Brokers): void {
  if (base.settings.defaults?.[DURABILITY] !== 'sync' || brokers.allHave(DURABILITY, 'sync')) return

  gaps.addWithRemedy(`The old brokers had ${DURABILITY}=sync, which a restore cannot set. Start the new ones with it.`)
}

/** A controller accepts the cores of one machine as so many brokers, but replicas on them fail together. */
export async function checkMachines({ admin, options, reporter }: Planning, topics: readonly SavedTopic[]) {
  const { nodes } = await admin.describeCluster({ includeFencedBrokers: true })
  const count = countMachines(nodes)

  const crowded = topics.filter(({ replicationFactor, machines = replicationFactor }) => {
    return count < Math.min(machines, options.replicationFactor ?? replicationFactor)
  })
  if (crowded.length === 0) return

  const spread = crowded.find(({ machines }) => machines !== undefined)
  if (spread !== undefined && options.replicationFactor === undefined) {
    const problem = `${spread.name} had its replicas on ${spread.machines} machines, and this cluster has ${count}`
    throw new OdradekError('BACKUP_REFUSED', `${problem}. Start more nodes, or add --replication-factor.`)
  }
  reporter.warn(`Replicas of ${counted(crowded.length, 'topic')} will share a machine, and fail together.`)
}

async function planInternalTopics({ admin, cluster }: Planning, factor: number): Promise<() => Promise<void>> {
  const names = [...(await admin.listTopics({ listInternal: true })).keys()]
  const internal = names.filter((name) => isInternalTopic(name) || name === REMOTE_LOG_METADATA_TOPIC)

  const topics = [...(await admin.describeTopics(internal)).values()]
    .filter(({ partitions }) => partitions.some(({ replicas }) => replicas.length < factor))
    .map(({ name }) => name)
  if (topics.length === 0) return async () => {}

  const task = await planReplicationFactor({ admin, world: cluster.world }, { factor, topics })
  return () => runTask(task, { signal: new AbortController().signal, onProgress: () => {} })
}
