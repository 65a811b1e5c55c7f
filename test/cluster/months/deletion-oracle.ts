// Checks every replica of every topic after each event that changes it, because a finished copy would hide the fault
// from a final comparison:
// - No replica loses a committed record that is still wanted, even while it is out of sync (L4).
// - No replica loses a key's value before it has a later one (O3).
// - A replica that the controller may elect has every such record (L2).
// - Such a replica shows no deleted or overwritten value, and has the marker of each transaction that it has (O4).
import assert from 'node:assert/strict'
import { CONFIG_RESOURCE_BROKER, CONFIG_RESOURCE_TOPIC, type MetadataImage } from '@odradek/metadata'
import type { Partition } from '../../../packages/node/broker/src/replica/partition.ts'
import type { Registration } from '../log-oracle.ts'
import type { SimCluster, SimServer } from '../sim-cluster.ts'
import { type Entry, isVisible, Ledger, type Policy } from './ledger.ts'
import { ReplicaView, type StoredRecord } from './replica-view.ts'

/** The brokers and Streams delete the records of these topics when they no longer need them. */
const TRIMMED_TOPIC = /^__share_group_state$|-repartition$/

/** These topics lose committed records on purpose, and have their own model (table.ts). */
export const LOSSY_PREFIX = 'lossy-'

/** One broker's replica, across its restarts. */
interface Replica {
  readonly broker: SimServer
  /** Undefined while the broker does not run, or recovers or truncates the log. */
  partition: Partition | undefined
  view: ReplicaView | undefined
  /** The committed records that it had at the last check. */
  held: Set<Entry>
}

interface Watched {
  readonly topic: string
  readonly topicId: string
  readonly index: number
  readonly ledger: Ledger
  registration: Registration
  replicas: Replica[]
}

export class DeletionOracle {
  /** The jobs, delayed records and schedules that were acknowledged and have not finished. */
  readonly pendingJobs = new Set<string>()
  /** By topic, the offset below which a restore deletes the rest of its first batch. */
  readonly restoredStarts = new Map<string, number>()
  /** The number of committed records that replicas have deleted. */
  deletions = 0
  readonly #cluster: SimCluster
  #watched: Watched[] = []
  #image: MetadataImage | undefined
  #behindMs = 0

  constructor(cluster: SimCluster) {
    this.#cluster = cluster
    cluster.sim.addInvariant('wanted records stay', () => this.#check())
  }

  findLedger(topic: string): Ledger | undefined {
    return this.#watched.find((watched) => watched.topic === topic)?.ledger
  }

  ledger(topic: string): Ledger {
    return this.findLedger(topic) ?? assert.fail(`there is no topic ${topic}`)
  }

  /** Releases what may be deleted now. Call it before a setting changes or a clock goes back. */
  review(): void {
    for (const watched of this.#watched) this.#release(watched)
  }

  /** Call it when the broker loses power. */
  forgetUnsynced(broker: SimServer): void {
    for (const replica of this.#watched.flatMap(({ replicas }) => replicas)) {
      if (replica.broker !== broker) continue
      // While a second copy replaces the log, the offset is the copy's, and either of them may survive.
      const log = replica.view?.log
      const syncedOffset = log === undefined || log.status === 'truncating' ? 0 : log.state.syncedOffset
      replica.held = new Set([...replica.held].filter(({ offset }) => offset < syncedOffset))
    }
  }

  /** Call it when the broker has stopped, and is going to start without one of its disks. */
  forgetDisk(broker: SimServer, logDir: string): void {
    for (const replica of this.#watched.flatMap(({ replicas }) => replicas)) {
      if (replica.broker === broker && replica.view?.log.directory.path === logDir) replica.held = new Set()
    }
  }

  /** O4: each replica has no open transaction, and tells readers to skip exactly the aborted records. */
  async assertSameOutcomes(): Promise<void> {
    for (const { topic, replicas } of this.#watched) {
      for (const { broker, view, held } of replicas) {
        const records = [...held].filter(({ kind, producerId }) => kind === 'data' && producerId !== undefined)
        if (view === undefined || records.length === 0) continue

        const aborted = await view.log.abortedTransactions(view.log.logStartOffset, view.log.logEndOffset)
        for (const { offset, producerId, marker } of records) {
          if (marker === undefined || !view.records.has(offset)) continue
          const isSkipped = aborted.some(
            (txn) => txn.producerId === producerId && txn.firstOffset <= offset && offset <= txn.lastOffset
          )
          assert.equal(isSkipped, marker.kind === 'abort', `O4: the outcome of ${topic}@${offset} on ${broker.id}`)
        }
      }
    }
  }

  #check(): void {
    const { image } = this.#cluster
    const hasNewTopics = image.topicsById !== this.#image?.topicsById
    if (hasNewTopics) this.#follow(image)
    this.#image = image

    for (const watched of this.#watched) {
      let hasChanged = hasNewTopics
      for (const replica of watched.replicas) hasChanged = refresh(watched, replica) || hasChanged
      if (hasChanged) this.#checkPartition(watched)
    }
  }

  /** Forgets deleted topics and removed replicas. */
  #follow(image: MetadataImage): void {
    const { brokers } = this.#cluster
    const topics = [...image.topics()].filter(({ name }) => !name.startsWith(LOSSY_PREFIX))
    this.#watched = topics.flatMap(({ name: topic, id: topicId, partitions }) =>
      [...partitions.entries()].map(([index, registration]): Watched => {
        const known = this.#watched.find((watched) => watched.topicId === topicId && watched.index === index)
        const replicas = registration.replicas.map(
          (id): Replica =>
            known?.replicas.find(({ broker }) => broker.id === id) ?? {
              broker: brokers[id - 1],
              partition: undefined,
              view: undefined,
              held: new Set()
            }
        )
        const ledger = known?.ledger ?? new Ledger(topic, this.pendingJobs)
        return { topic, topicId, index, ledger, registration, replicas }
      })
    )
  }

  #checkPartition(watched: Watched): void {
    const { ledger, registration } = watched
    const visible = watched.replicas.filter(({ partition, view }) => partition !== undefined && view?.isCurrent)
    for (const { view, partition } of visible) {
      const { log, records } = view as ReplicaView
      for (const record of log.highWatermark > ledger.endOffset ? records.values() : []) {
        const isNew = record.offset >= ledger.endOffset && record.offset < log.highWatermark
        if (isNew) ledger.add(record, this.#cluster.sim.wallMs)
      }
      if (partition?.isLeader && TRIMMED_TOPIC.test(watched.topic)) ledger.releaseBelow(log.logStartOffset)
    }

    // A controller whose node is still starting is not seen, so a broker may have its decision first.
    const informed = visible.find(({ partition }) => (partition?.partitionEpoch ?? 0) > registration.partitionEpoch)
    const electable = informed?.partition?.isr ?? [...registration.isr, ...(registration.elr ?? [])]
    for (const replica of visible) this.#checkReplica(watched, replica, electable.includes(replica.broker.id))
  }

  #checkReplica(watched: Watched, replica: Replica, isElectable: boolean): void {
    const { ledger } = watched
    const { log, records } = replica.view as ReplicaView
    const fail = (problem: string, { offset, key, value }: Entry): never => {
      const who = `${isElectable ? 'electable' : 'out-of-sync'} broker ${replica.broker.id}`
      const record = `${watched.topic}@${offset} ${JSON.stringify([key, value?.slice(-40)])}`
      assert.fail(`${who} ${problem}: ${record}; its log is ${log.logStartOffset}..${log.logEndOffset}`)
    }

    // A marker shows the coordinator's stored decision, so a restarted replica may compact by one that is not committed.
    // The ledger learns the decision later, and the deletions are judged then.
    const isNewMarker = ({ offset, kind }: StoredRecord) => offset >= ledger.endOffset && /commit|abort/.test(kind)
    if (log.logEndOffset > ledger.endOffset && records.values().some(isNewMarker)) return

    const held = new Set<Entry>()
    let isReviewed = false
    for (const entry of ledger.entries.values()) {
      const own = records.get(entry.offset)
      if (own?.leaderEpoch === entry.leaderEpoch && own.key === entry.key && own.value === entry.value) {
        held.add(entry)
        continue
      }
      if (own !== undefined && entry.offset < log.highWatermark) fail('has another record committed (O1)', entry)

      const isDeleted = replica.held.has(entry)
      if (isDeleted) this.deletions++
      if (!(isDeleted || isElectable) || !ledger.isWanted(entry)) continue
      if (!isReviewed) this.#release(watched)
      isReviewed = true
      if (ledger.isWanted(entry)) fail(isDeleted ? 'has deleted a wanted record (L4)' : 'lacks a record (L2)', entry)
    }

    const shown = new Map([...held].filter(isVisible).map((entry) => [entry.key, entry]))
    // A crash can undo the move of a replica's own start, so the furthest start counts. L4 has checked it.
    const startOffset = Math.max(...watched.replicas.map(({ view }) => view?.log.logStartOffset ?? 0))
    for (const entry of replica.held) {
      const isCompacted = !held.has(entry) && entry.offset >= startOffset
      const isReplaced = (shown.get(entry.key)?.offset ?? -1) > entry.offset
      if (isCompacted && !isReplaced && ledger.needsSuccessor(entry))
        fail('has deleted a value without having its successor (O3)', entry)
    }
    replica.held = held
    if (!isElectable) return

    for (const entry of held) {
      if (entry.marker !== undefined && !held.has(entry.marker)) fail('lacks the marker of a record (O4)', entry)
    }
    for (const [key, entry] of shown) {
      if (entry.value !== null && ledger.lastByKey.get(key) !== entry) fail('shows an outdated value (O4)', entry)
    }
  }

  /** A broker follows the settings that it knows and the time that its clock shows, as in Apache Kafka. */
  #release({ topic, ledger }: Watched): void {
    const { brokers, image } = this.#cluster
    ledger.releaseBelow(this.restoredStarts.get(topic) ?? 0)
    this.#behindMs = Math.max(this.#behindMs, ...brokers.map(({ node }) => -node.clockOffsetMs))
    const clocks = { latestMs: Math.max(...brokers.map(({ node }) => node.wallMs)), behindMs: this.#behindMs }

    const images = brokers.flatMap(({ node, server }) => (node.isAlive && server !== undefined ? [server.image] : []))
    for (const known of new Set([image, ...images])) {
      if (known.topic(topic) !== undefined) ledger.release(readPolicy(known, topic, brokers[0].properties), clocks)
    }
  }
}

/** Returns true if the replica has changed. */
function refresh({ topicId, index }: Watched, replica: Replica): boolean {
  const { node, server } = replica.broker
  const partition = node.isAlive ? server?.replicas.topicById(topicId)?.partitions[index] : undefined
  // A crash may still undo a truncation or replacement that is running, so only its result counts.
  if (
    partition === undefined ||
    partition.log.status === 'truncating' ||
    partition.log.damage.tornOffset !== undefined
  ) {
    replica.partition = undefined
    return false
  }
  if (replica.partition === partition && replica.view?.log === partition.log && replica.view.isCurrent) return false

  replica.partition = partition
  if (replica.view?.log !== partition.log) replica.view = new ReplicaView(partition.log, node.storage)
  replica.view.refresh()
  return true
}

function readPolicy(image: MetadataImage, topic: string, properties: Readonly<Record<string, string>>): Policy {
  const read = (name: string, defaultName: string): string =>
    image.configs(CONFIG_RESOURCE_TOPIC, topic).get(name) ??
    image.configs(CONFIG_RESOURCE_BROKER, '').get(defaultName) ??
    properties[defaultName]

  const policy = read('cleanup.policy', 'log.cleanup.policy')
  const retentionMs = Number(read('retention.ms', 'log.retention.ms'))
  return {
    isCompacted: policy.includes('compact'),
    retentionMs: policy.includes('delete') && retentionMs >= 0 ? retentionMs : Infinity,
    deleteRetentionMs: Number(read('delete.retention.ms', 'log.cleaner.delete.retention.ms'))
  }
}
