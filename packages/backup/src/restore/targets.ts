// The topics that a restore creates.
import { isDeepStrictEqual } from 'node:util'
import { counted, OdradekError } from '@odradek/base'
import { KafkaError } from '@odradek/client'
import { ErrorCode, RELEASED_SETTINGS } from '@odradek/protocol'
import type { Configs, Manifest } from '../archive/manifest.ts'
import type { Job } from '../job.ts'
import { type Brokers, MIN_ISR } from './brokers.ts'
import { createMark, findExisting } from './marks.ts'
import type { Planning } from './options.ts'
import { chooseFactor } from './replication.ts'
import { earlierTopic, type Source } from './sources.ts'
import { findShortened, findUnknownLimits, findValuesToKeep, interimSettings } from './topic-settings.ts'

export interface Target {
  readonly name: string
  readonly source: Source
  readonly mark: number
  readonly replicationFactor: number
  /** Its own settings after the restore. */
  readonly configs: Configs
  /** Those together with the inherited ones. */
  readonly effective: Configs
  /** What replaces some of them until the restore is finished. */
  readonly interim: Configs
}

/** A controller refuses a request that makes more than 10,000 records. */
const RECORDS_AT_ONCE = 2_000

/** Refuses a `--config` by which a topic would remove more records than by its own settings. */
export function checkOwnRetention({ gaps, options }: Planning, source: Source): void {
  const saved = earlierTopic(source) ?? source.topic
  const { name, configs } = saved

  for (const setting of findShortened(saved, options.configs)) {
    const advice = `Add --skip-topic ${name}, and restore it by itself with --topic ${name}`
    gaps.addWithRemedy(
      `${name} has its own ${setting}=${configs[setting]}, and may lose records by --config. ${advice}.`
    )
  }
}

/** The user may not read the new brokers' settings, or version 1 of the format lacks those of the old ones. */
export function warnOfUnknownSettings({ reporter }: Job, sources: readonly Source[], brokers: Brokers): void {
  if (!brokers.areKnown) {
    reporter.warn("Without DescribeConfigs on the cluster, restored topics cannot rely on the brokers' settings.")
  }

  const unknown = sources.find(({ manifest }) => manifest.version === 1 && !brokers.hasTopicOf(manifest))
  if (unknown === undefined) return

  const problem = `Backup ${unknown.manifest.number} does not say how the old brokers compacted and flushed`
  reporter.warn(`${problem}. Give the new ones the same options, such as log.cleanup.policy and odradek.durability.`)
}

/** Brokers that compact ignore a topic's own retention. Without the old policy, either one could remove records. */
function checkPolicyIsHarmless({ gaps }: Planning, name: string, { own, brokers }: { own: Configs; brokers: Brokers }) {
  const hasOwnLimit = ['retention.ms', 'retention.bytes'].some((setting) => Number(own[setting]) >= 0)
  const doBrokersCompact = brokers.inherited.some((offers) => offers['cleanup.policy'].includes('compact'))
  if (!hasOwnLimit || !doBrokersCompact) return

  const problem = `${name} may lose records, because its backup does not say whether it was compacted or had its retention`
  gaps.addWithRemedy(`${problem}. Restore it by itself with --config cleanup.policy=compact, or =delete.`)
}

export function createTarget(planning: Planning, source: Source, brokers: Brokers): Target {
  const { options, reporter } = planning
  const earlier = earlierTopic(source)
  const saved = earlier ?? source.topic
  const manifest = (earlier && source.earlier) ?? source.manifest
  const name = options.newName ?? saved.name
  const replicationFactor = chooseFactor(planning, { topic: saved, manifest }, brokers)

  if (!isDeepStrictEqual(saved.configs, source.topic.configs)) {
    reporter.warn(`${name} gets its settings of backup ${manifest.number}. They changed before the next one.`)
  }

  const own = { ...saved.configs, ...options.configs }
  const withoutOwn = (values: Configs): Configs =>
    Object.fromEntries(Object.entries(values).filter(([setting]) => !(setting in own)))

  const kept = withoutOwn(findValuesToKeep(saved, manifest, brokers))
  if (Object.keys(kept).length > 0) {
    reporter.warn(`${name} gets as its own what it had from the old brokers: ${listSettings(kept)}.`)
  }

  const lifted = findUnknownLimits(saved, manifest, brokers, own)
  if ('cleanup.policy' in lifted) checkPolicyIsHarmless(planning, name, { own, brokers })
  if (Object.keys(lifted).length > 0) {
    const command = `odradek config unset topic ${name} ${Object.keys(lifted).join(' ')}`
    reporter.warn(
      `${name} gets ${listSettings(lifted)}, because its backup does not say what the old brokers had. If the new ones have the same settings, run: ${command}`
    )
  }

  const configs = { ...lifted, ...kept, ...own }
  const effective = { ...brokers.inherited[0], ...configs }
  const isOnlyLater = source.asOfMs !== Infinity && earlier === undefined
  if (isOnlyLater) warnOfLaterSettings(planning, name, { manifest, effective })

  const mark = createMark(source, options)
  const interim = { ...interimSettings({ configs, effective }), 'retention.ms': String(mark) }
  return { name, source, mark, replicationFactor, configs, effective, interim }
}

/** A mistake after the wanted time may be among these settings, and nothing shows that. */
function warnOfLaterSettings(
  { reporter }: Job,
  name: string,
  { manifest, effective }: { manifest: Manifest; effective: Configs }
): void {
  const removing = ['cleanup.policy', 'retention.ms', 'retention.bytes'].map((key) => `${key}=${effective[key]}`)
  reporter.warn(
    `No backup before that time has the settings of ${name}, so they come from backup ${manifest.number}. It gets ${removing.join(', ')}. If it had others then, restore it by itself with --topic and --config.`
  )
}

export function listSettings(configs: Configs): string {
  return Object.entries(configs)
    .map(([name, value]) => `${name}=${value}`)
    .join(', ')
}

/** Lets the controller validate both the final and the interim settings. */
export async function checkTargets(job: Job, targets: readonly Target[], brokers: Brokers): Promise<void> {
  const finished = targets.map((target) => ({ ...target, interim: {} }))
  await createTopics(job, finished, { validateOnly: true })
  await createTopics(job, targets, { validateOnly: true })

  // A controller also gives replicas to brokers that are down.
  for (const { name, replicationFactor, effective } of targets) {
    const needed = Math.min(replicationFactor, Number(effective[MIN_ISR]))
    if (needed <= brokers.count) continue

    const problem = `${name} needs ${needed} replicas in sync, and the cluster has ${counted(brokers.count, 'running broker')}`
    throw new OdradekError('BACKUP_REFUSED', `${problem}. Start the others, or lower it with --config ${MIN_ISR}=1.`)
  }
}

export async function createTopics({ admin }: Job, targets: readonly Target[], { validateOnly = false } = {}) {
  for (const portion of inPortions(targets)) {
    const topics = portion.map(({ name, source, replicationFactor, configs, interim }) => ({
      name,
      numPartitions: source.topic.partitions.length,
      replicationFactor,
      configs: { ...configs, ...interim }
    }))
    const { errors } = await admin.createTopics(topics, { validateOnly }).outcomes()

    for (const [name, { errorCode, message }] of errors) {
      // An earlier run or a repeated request may have created it. The mark tells whose topic it is.
      if (errorCode === ErrorCode.TOPIC_ALREADY_EXISTS) continue

      const advice = '--replication-factor and --config replace what the backup has.'
      throw new KafkaError(errorCode, { message: `${name} cannot be created: ${message}\n${advice}` })
    }
  }
}

/** The cluster gives a topic these settings by itself. */
const isOfCluster = (name: string): boolean =>
  name === 'remote.storage.enable' || name.includes('.replication.throttled.')

/**
 * Replaces the interim settings, and so the marks, by the final ones. Those of an interrupted run's --config go too.
 */
export async function releaseTopics(job: Job, targets: readonly Target[], { validateOnly = false } = {}) {
  const existing = await findExisting(
    job,
    targets.map(({ name }) => name)
  )
  const findPresent = (topic: string) => existing.get(topic)?.ownSettings.filter((name) => !isOfCluster(name)) ?? []

  for (const portion of inPortions(targets)) {
    const changes = portion.map(({ name, configs, interim }) => ({
      type: 'TOPIC' as const,
      name,
      ops: [...new Set([...RELEASED_SETTINGS, ...Object.keys({ ...configs, ...interim }), ...findPresent(name)])].map(
        (name) => (name in configs ? { name, value: configs[name] } : { name, op: 'DELETE' as const })
      )
    }))
    await job.admin.incrementalAlterConfigs(changes, { validateOnly })
  }
}

function inPortions(targets: readonly Target[]): Iterable<Target[]> {
  let records = 0
  const portions = Map.groupBy(targets, ({ source, configs, interim }) => {
    records += 1 + source.topic.partitions.length + Object.keys({ ...configs, ...interim }).length
    return Math.floor(records / RECORDS_AT_ONCE)
  })
  return portions.values()
}

/** True for the jobs of a queue that stay those of a queue. Its share group has the name of its topic. */
export function isQueue({ name, source }: Target): boolean {
  // The releases that wrote version 1 had no queues.
  return source.manifest.version > 1 && [source.topic.name, name].every((each) => each.endsWith('.jobs'))
}
