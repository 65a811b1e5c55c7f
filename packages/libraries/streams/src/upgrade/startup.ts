// The upgrade check at startup: read, compare, adjust, write. It runs before the instance creates an internal topic or
// joins the group, and a refusal changes nothing in the cluster.
//
// Instances start concurrently without a lock. A writer deletes topics, then stores the description, then creates
// topics and joins. A reader looks at the group, then the topics, then the description, and deletes by topic id. So an
// instance that sees the old description cannot delete a topic that was created for the new one.
import { assert, errorText, type Uuid, ZERO_UUID } from '@odradek/base'
import { KafkaError } from '@odradek/client'
import type { TopicsPlan } from '../assignment/topics-plan.ts'
import type { StoreFill } from '../processor/store-fills.ts'
import { sourceFor } from '../processor/task.ts'
import { refusesSettings } from '../retention/changelog-policy.ts'
import type { ChangelogTopic } from '../retention/changelog-topic.ts'
import { type MigrationHost, migrateChangelogs } from '../retention/migrate-changelogs.ts'
import { ClusterState, DESCRIPTION_TOPIC } from './cluster-state.ts'
import { type Activity, type Adjustment, type Comparison, compare } from './compare.ts'
import { describeTopologyState } from './describe-state.ts'
import { parseDescription, type StateDescription, type StoredDescription } from './description.ts'
import { topologyIncompatible } from './problems.ts'

interface UpgradeHost extends MigrationHost {
  plan(counts: ReadonlyMap<string, number>): TopicsPlan
}

interface Previous {
  readonly previous?: StoredDescription
  /** The reason why a stored description cannot be used. Such a description is not overwritten. */
  readonly unusableReason?: string
}

interface Assessment extends Comparison, Previous {
  /** The partition counts of all topics, by full name. */
  readonly counts: Map<string, number>
  readonly topicIds: ReadonlyMap<string, Uuid>
}

interface CheckedUpgrade {
  readonly counts: ReadonlyMap<string, number>
  readonly fills: StoreFill[]
  /** By store. */
  readonly changelogs?: ReadonlyMap<string, ChangelogTopic>
  readonly formerRetentions?: [store: string, retentionMs: number][]
}

const ALREADY_DELETED = ['UNKNOWN_TOPIC_ID', 'UNKNOWN_TOPIC_OR_PARTITION']

function listFills({ previous, description }: Assessment): StoreFill[] {
  const known = [...(previous?.stores ?? []), ...(previous?.dormant ?? [])].map(({ fillId }) => fillId)
  return description.stores.flatMap(({ name, fillId }) =>
    fillId === undefined ? [] : { store: name, id: fillId, isNew: !known.includes(fillId) }
  )
}

function listFormerRetentions({ stores, formerRetentions = {} }: StoredDescription): [string, number][] {
  return stores.flatMap(({ name, changelog }) =>
    changelog in formerRetentions ? [[name, formerRetentions[changelog]]] : []
  )
}

export class UpgradeCheck {
  readonly #host: UpgradeHost
  readonly #cluster: ClusterState
  readonly #next: StateDescription

  constructor(host: UpgradeHost) {
    this.#host = host
    this.#cluster = new ClusterState(host)
    this.#next = describeTopologyState(host.topology, host.options)
  }

  /** Takes and returns the partition counts of all topics. Rejects with the reason TOPOLOGY_INCOMPATIBLE. */
  async run(counts: ReadonlyMap<string, number>): Promise<CheckedUpgrade> {
    const cluster = this.#cluster
    const isStateless = this.#next.stores.length + this.#next.repartitions.length === 0
    if (isStateless && !counts.has(cluster.fullName(DESCRIPTION_TOPIC))) return { counts, fills: [] }

    // The group and the contents of topics are inspected only if the outcome depends on them.
    let result = await this.#assess(counts, undefined)
    const deletions = result.adjustments.filter(({ kind }) => kind === 'delete-topic')
    const atRisk = [...[...result.problems, ...deletions].map(({ topic }) => topic), ...result.unused, ...result.added]
    if (atRisk.length > 0) {
      const topics = [...cluster.withinApplication(result.counts)].filter(([topic]) => atRisk.includes(topic))
      result = await this.#assess(result.counts, await cluster.readActivity(new Map(topics)))
    }
    if (result.problems.length > 0)
      throw topologyIncompatible(cluster.applicationId, result.problems, this.#inputs(counts))

    for (const adjustment of result.adjustments) {
      if (adjustment.kind === 'delete-topic') await this.#deleteTopic(adjustment.topic, result)
      else await this.#raiseConfig(adjustment)
    }
    const { topics, notes } = await migrateChangelogs(this.#host, result.counts, result.previous?.changelogNotes)
    await this.#store({ ...result, description: { ...result.description, changelogNotes: notes } })
    this.#warnOfUnused(result)
    for (const warning of result.warnings) this.#host.warn(warning)
    const formerRetentions = listFormerRetentions(result.description)
    return { counts: result.counts, fills: listFills(result), changelogs: topics, formerRetentions }
  }

  #inputs(counts: ReadonlyMap<string, number>): string[] {
    const { nodes, globalTopics } = this.#host.topology
    return [...counts.keys()].filter((topic) => !globalTopics.has(topic) && sourceFor(nodes.values(), topic, String))
  }

  async #assess(known: ReadonlyMap<string, number>, activity: Activity | undefined): Promise<Assessment> {
    const { admin, options } = this.#host
    const cluster = this.#cluster
    const counts = new Map(known)
    const topicIds = new Map<string, Uuid>()

    // Only the second assessment leads to deletions, so only it needs fresh topics with their ids.
    if (activity !== undefined) {
      const names = new Set([...cluster.withinApplication(known).keys(), DESCRIPTION_TOPIC])
      const { values, errors } = await admin.describeTopics([...names].map((name) => cluster.fullName(name))).outcomes()
      for (const [name, error] of errors) {
        if (ALREADY_DELETED.includes(error.code)) counts.delete(name)
        else if (known.has(name)) throw error
      }
      for (const { name, topicId, partitions } of values.values()) {
        counts.set(name, partitions.length)
        topicIds.set(name, topicId)
      }
    }

    const partitions = cluster.withinApplication(counts)
    const { previous, unusableReason }: Previous = partitions.has(DESCRIPTION_TOPIC) ? await this.#readPrevious() : {}
    const planned = cluster.withinApplication(this.#host.plan(counts).internal)
    const expiring = this.#next.stores.filter(
      ({ retentionMs, changelog }) => retentionMs !== undefined && partitions.has(changelog)
    )
    const retention = await cluster.readRetention(expiring.map(({ changelog }) => changelog))

    const upgrade = { previous, next: this.#next, accepted: options.acceptStateLoss ?? [] }
    return {
      ...compare(upgrade, { partitions, planned, retention, activity }),
      previous,
      unusableReason,
      counts,
      topicIds
    }
  }

  async #readPrevious(): Promise<Previous> {
    try {
      const text = await this.#cluster.readDescription()
      if (text === undefined) return {}
      const previous = parseDescription(text)
      if (previous !== undefined) return { previous }
      return { unusableReason: 'has a format that this release cannot read. Upgrade odradek, or delete that topic' }
    } catch (error) {
      if (!(error instanceof KafkaError) || error.code !== 'TOPIC_AUTHORIZATION_FAILED') throw error
      return { unusableReason: 'cannot be read. Grant the application Read and Write on that topic' }
    }
  }

  async #deleteTopic(topic: string, { topicIds, counts }: Assessment): Promise<void> {
    const name = this.#cluster.fullName(topic)
    const topicId = topicIds.get(name)
    assert(topicId !== undefined, 'a topic is described before it is deleted')

    // Brokers before Kafka 2.8 have no topic ids.
    const { errors } = await this.#host.admin
      .deleteTopics(topicId === ZERO_UUID ? [name] : { topicIds: [topicId] })
      .outcomes()
    for (const error of errors.values()) {
      if (!ALREADY_DELETED.includes(error.code)) throw error
    }
    counts.delete(name)
    this.#host.world.logger.log('INFO', 'odradek.streams', `Deleted ${name}, which the new topology cannot use`)
  }

  async #raiseConfig({ topic, name, value }: Adjustment & { kind: 'raise-config' }): Promise<void> {
    const fullName = this.#cluster.fullName(topic)
    try {
      await this.#host.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: fullName, ops: [{ name, value }] }])
    } catch (error) {
      const remedy = refusesSettings(error)
        ? "Ask the cluster's administrator to exempt this topic, or shorten the store's retention"
        : `Run: odradek config set topic ${fullName} ${name}=${value}`
      this.#host.warn(
        `${fullName} may discard records that its store still needs, and ${name} could not be raised (${errorText(error)}). ${remedy}`
      )
    }
  }

  async #store({ previous, unusableReason, description, adjustments, counts }: Assessment): Promise<void> {
    const topic = this.#cluster.fullName(DESCRIPTION_TOPIC)
    const warn = (reason: string): void =>
      this.#host.warn(`Topology changes are not fully checked, because ${topic} ${reason}.`)
    if (previous === undefined && description.stores.length === 0) return
    if (unusableReason !== undefined) return warn(unusableReason)

    const text = JSON.stringify(description)
    if (text === JSON.stringify(previous)) return
    try {
      if (!counts.has(topic)) await this.#cluster.createDescriptionTopic()
      await this.#cluster.writeDescription(text)
    } catch (error) {
      // With the old description still in place, the next startup would delete the new state too.
      if (previous !== undefined && adjustments.some(({ kind }) => kind === 'delete-topic')) throw error
      warn(`cannot be written (${errorText(error)}). The application needs Create, Read and Write on that topic`)
    }
  }

  #warnOfUnused({ previous, unused }: Assessment): void {
    if (unused.length === 0) return
    const topics = unused.map((topic) => this.#cluster.fullName(topic)).join(', ')
    this.#host.warn(
      previous === undefined
        ? `A new store starts empty, and this topology does not use ${topics}. If a store was renamed, restore its previous name to get its state back.`
        : `This earlier version of the topology does not use ${topics}. The data is kept, but is not processed or updated by this version.`
    )
  }
}
