// Decides whether this broker may write to its remote store and delete from it. The store is tested at startup, so that
// an incorrect bucket, folder or key is reported before the first copy.
//
// A mistyped prefix or an unmounted folder is writable too, and the metadata does not record which store has a segment.
// The correct store is recognized by its earlier segments or, if there are none, by the marks of a majority of the
// brokers (store-mark.ts).
import { errorText, REMOTE_LOG_METADATA_TOPIC, type Uuid } from '@odradek/base'
import { CONFIG_RESOURCE_BROKER, hasRemoteStorageEnabled } from '@odradek/metadata'
import { ClusterMetric, DescribeConfigsRequest, DescribeConfigsResponse, METRIC_ENTRY_PREFIX } from '@odradek/protocol'
import { isRemoteLoss, isRemoteNotFound, type RemoteSegment, type TopicIdPartition } from '@odradek/remote'
import { sleep } from '@odradek/world'
import type { MetadataTopicOptions } from '../metadata/metadata-topic.ts'
import type { RemoteSegments } from '../metadata/remote-segments.ts'
import type { StoreStatus } from '../remote-metrics.ts'
import type { RemoteServices, TieredReplica } from '../remote-services.ts'
import { RepeatedTask } from '../repeated-task.ts'
import { checkGeneration, StoreMark } from './store-mark.ts'

/** The search stops after this many missing segments. */
const MISSING_MAX = 16
const PEER_TIMEOUT_MS = 5_000
const MARK_WAITS_MAX = 10
const MARK_WAIT_MS = 200
const SAME_STORE = 'Give all brokers the same store, and move misplaced copies there'

type Cluster = Pick<MetadataTopicOptions, 'image' | 'peers'> & {
  readonly replicas: { get(topic: string, partition: number): Pick<TieredReplica, 'log'> | undefined }
}
type Peer = StoreStatus & {
  readonly id: number
  /** The broker is not fenced but has not responded, which is inconclusive. */
  readonly isSilent?: boolean
  readonly isFenced?: boolean
  readonly isRemoved?: boolean
}

const listIds = (peers: readonly Peer[]): string => peers.map(({ id }) => id).join(', ')

/** The checks that a replica makes before it writes to the store, deletes from it, or deletes a local segment. */
export type StoreGuard = Pick<StoreCheck, 'checkBeforeCopy' | 'checkLost' | 'mayDelete'>

export class StoreCheck {
  readonly #services: RemoteServices
  readonly #cluster: Cluster
  readonly #onEmptied: () => void
  readonly #renewal: RepeatedTask
  #current: { readonly topicId: Uuid; readonly mark: StoreMark } | undefined
  #accessFailure: string | undefined
  #mismatch: string | undefined
  #hasAccess = false
  #isVerified = false
  /** True if the store has returned a segment of this cluster, and has kept this broker's mark since. */
  #hasSegments = false
  #isUnused = false
  #hasReplicas = false
  /** True if the other brokers have proven, since this broker started, that the cluster is not a clone. */
  #arePeersOriginal = false
  #absenceReport: string | undefined

  constructor(services: RemoteServices, cluster: Cluster, onEmptied: () => void) {
    this.#services = services
    this.#cluster = cluster
    this.#onEmptied = onEmptied
    new RepeatedTask(services, 'The check of the remote store', () => this.#check(), services.closing)
    this.#renewal = new RepeatedTask(
      services,
      "The check of this broker's mark",
      () => this.#keepMark(),
      services.closing
    )
  }

  /** The reason why the store has not worked since startup, or is the wrong store. */
  get failure(): string | undefined {
    return this.#accessFailure ?? (this.#mismatch && `${this.#services.storage.location} ${this.#mismatch}`)
  }

  onReplica(): void {
    if (!this.#hasReplicas && this.#mark !== undefined) this.#renewal.wake()
    this.#hasReplicas = true
    this.#markSoon()
  }

  /** Other brokers wait for the mark, and it must be new before a copy of the stopped cluster starts. */
  #markSoon(): void {
    const mark = this.#mark
    if (mark !== undefined && mark.seen === undefined) this.#renewal.wake()
  }

  status(): StoreStatus {
    const mark = this.#mark
    this.#markSoon()
    return {
      failure: this.failure,
      mark: mark?.seen ?? (this.#renewal.heldUp === undefined ? null : undefined),
      ...(mark?.unwritten !== undefined && { nextMark: mark.unwritten }),
      hasSegments: this.#hasSegments,
      ...(mark?.isOwner === false && { isContested: true }),
      ...(mark?.isOwner === true && this.#arePeersOriginal && { isOriginal: true }),
      ...(mark !== undefined && mark.elderIds.length > 0 && { elderIds: mark.elderIds }),
      foreignMarks: mark?.isCloned ? `${this.#services.storage.location}/${mark.objectName('*')}` : undefined
    }
  }

  async checkBeforeCopy(partition: TopicIdPartition): Promise<void> {
    await this.#renew()
    await this.#verifyStore(partition)
  }

  /** False while the objects may be those of another cluster. Rejects for a wrong store. */
  async mayDelete(partition: TopicIdPartition): Promise<boolean> {
    const undecided = await this.#confirmPeers()
    this.#reportAbsent(undecided.filter(({ isFenced }) => isFenced))

    if (!(await this.#renew()) || !this.#arePeersOriginal) return false
    await this.#verifyStore(partition)
    return await checkGeneration(this.#services, this.#cluster.image(), async () => false)
  }

  /**
   * Rejects unless a missing copy was lost by this store. An outdated copy of the right store has earlier segments too.
   */
  async checkLost(missing: RemoteSegment): Promise<void> {
    const { metadata, config, storage } = this.#services
    const { topicIdPartition, brokerId, eventTimestampMs, endOffset } = missing
    if (brokerId === config.nodeId || !this.#cluster.image().brokers.has(brokerId)) return
    const isLater = (each: RemoteSegment) => each.brokerId === brokerId && each.eventTimestampMs >= eventTimestampMs
    const witness = metadata.segments(topicIdPartition).firstSegmentFrom(endOffset + 1, isLater)
    if (witness !== undefined && (await this.#has(witness))) return
    const { same, others } = await this.#compareMarks()
    if (same.length === 0 || others.length > same.length)
      throw new Error(`${storage.location} ${describeMissing(missing)}. ${SAME_STORE}`)
  }

  /**
   * Sets `#arePeersOriginal` if there is evidence for it. Otherwise, resolves to the brokers whose evidence is missing.
   * A broker that was added to a clone owns its mark, so only the older brokers can detect the clone. Removing those
   * brokers is not evidence.
   */
  async #confirmPeers(): Promise<Peer[]> {
    if (this.#arePeersOriginal) return []
    const mark = this.#mark
    if (mark !== undefined && !(await mark.loadElders())) return []

    const peers = await this.#askPeers()
    mark?.addElders(peers.flatMap(({ elderIds = [] }) => elderIds))
    const objectors = peers.filter(({ isSilent, foreignMarks }) => isSilent || foreignMarks !== undefined)
    if (objectors.length > 0) return objectors

    // A broker that has the evidence passes it on, so that a restart while another broker is down does not stop
    // retention.
    const hasWitness = peers.some(({ isOriginal }) => isOriginal)
    const removed = this.#findRemovedElders(peers)
    const unproven = hasWitness
      ? []
      : [...peers, ...removed].filter(({ isFenced, isContested }) => isFenced || isContested)

    // A broker without a mark in this store could not detect a clone either. An unreadable mark is assumed to exist.
    const marks = await Promise.all(unproven.map(({ id }) => mark?.read(id).catch(() => 'unreadable')))
    const undecided = unproven.filter((_, index) => marks[index] !== undefined)
    if (undecided.length > 0) return undecided

    this.#arePeersOriginal = true
    mark?.forgetElders()
    return []
  }

  #findRemovedElders(peers: readonly Peer[]): Peer[] {
    const removedIds = this.#mark?.elderIds.filter((id) => !peers.some((peer) => peer.id === id)) ?? []
    return removedIds.map((id) => ({ id, isFenced: true, isRemoved: true }))
  }

  async #isBesideClone(): Promise<boolean | undefined> {
    const peers = await this.#askPeers()
    if (peers.some(({ foreignMarks }) => foreignMarks !== undefined)) return true
    return peers.some(({ isSilent, mark }) => isSilent || mark === null) ? undefined : false
  }

  #reportAbsent(absent: readonly Peer[]): void {
    const objects = absent.map(({ id }) => this.#mark?.objectName(id)).join(', ')
    const what = `may be that of another cluster, so this broker deletes no remote segment until broker ${listIds(absent)} is back`
    const unregister = absent.some(({ isRemoved }) => isRemoved) ? '' : 'unregister it, or '
    const advice = `If that is permanently lost and this cluster is not a clone, ${unregister}delete the object ${objects}`
    const report = absent.length === 0 ? undefined : `${what}. ${advice}`

    if (report !== undefined && report !== this.#absenceReport) this.#log('WARN', report)
    this.#absenceReport = report
  }

  /** Undefined before the first tiered topic. */
  get #mark(): StoreMark | undefined {
    const topicId = this.#cluster.image().topic(REMOTE_LOG_METADATA_TOPIC)?.id
    if (topicId === undefined) return undefined
    if (this.#current?.topicId !== topicId) {
      const mark = new StoreMark(this.#services, topicId, {
        onVanished: () => this.#onMarkVanished(),
        peerIds: () => this.#peerIds(),
        isBesideClone: () => this.#isBesideClone()
      })
      this.#current = { topicId, mark }
    }
    return this.#current.mark
  }

  #onMarkVanished(): void {
    this.#hasSegments = false
    this.#isVerified = false
    this.#onEmptied()
  }

  /** Maintains this broker's mark, and removes it once the last tiered topic and its segments are gone. */
  async #keepMark(): Promise<void> {
    const image = this.#cluster.image()
    const mark = this.#mark
    const hasTopics =
      mark !== undefined && image.topicsById.values().some(({ name }) => hasRemoteStorageEnabled(image, name))
    if (mark === undefined || (this.#isUnused && !hasTopics)) return
    const isOwner = await this.#renew()
    // A broker that was added to a clone owns its mark too.
    const agrees = ({ isSilent, isContested }: Peer): boolean => !isSilent && !isContested
    const ownsStore = async (): Promise<boolean> => {
      if (!isOwner) return false
      const peers = await this.#askPeers()
      return peers.every(agrees) && this.#findRemovedElders(peers).length === 0
    }

    // Until the broker has its replicas, its metadata may be the outdated copy on its disk.
    if (this.#hasReplicas) await checkGeneration(this.#services, this.#cluster.image(), ownsStore)
    if (hasTopics) return
    for await (const segments of this.#allSegments()) {
      if (segments.segmentCount > 0) return
    }
    await mark.remove()
    this.#isUnused = true
  }

  async #renew(): Promise<boolean> {
    const mark = this.#mark
    this.#isUnused = false
    const wasCloned = mark?.isCloned
    const isOwner = (await mark?.renew()) ?? false
    if (mark?.isCloned && !wasCloned)
      this.#log(
        'ERROR',
        `was last used from another host or another copy of this broker's files. This cluster may be restored or cloned, so it deletes nothing there. If it has only moved, or the original is permanently lost, delete the objects ${mark.objectName('*')}`
      )
    return isOwner
  }

  /** Rejects for a wrong store. */
  async #verifyStore(partition?: TopicIdPartition): Promise<void> {
    const mismatch = this.#hasSegments ? undefined : await this.#findMismatch(partition)
    const advice = 'Mount its folder, or correct --tier or rsm.config.* and restart; until then nothing is copied'
    if (mismatch !== undefined && this.#mismatch === undefined) this.#log('ERROR', `${mismatch}. ${advice}`)
    this.#mismatch = mismatch
    this.#isVerified = mismatch === undefined
    if (mismatch !== undefined) throw new Error(`${this.#services.storage.location} ${mismatch}. ${SAME_STORE}`)
  }

  async #findMismatch(partition: TopicIdPartition | undefined): Promise<string | undefined> {
    const missing = new Set<RemoteSegment>()
    for await (const segment of this.#samples(partition)) {
      if (!missing.has(segment) && (await this.#has(segment))) return undefined
      if (missing.add(segment).size === MISSING_MAX) break
    }

    const { same, others, silent } = await this.#compareMarks()
    if (others.length > same.length) return `is not the store of broker ${listIds(others)}`
    if (same.some(({ hasSegments }) => hasSegments)) return undefined

    // An emptied store is filled again, unless that would hide that older records are elsewhere.
    for (const segment of missing) {
      const { topicIdPartition: id, segmentId, startOffset, endOffset } = segment
      const isLive = (await this.#services.metadata.catchUp(id)).segment(segmentId)?.state === 'COPY_SEGMENT_FINISHED'
      if (!isLive || this.#cluster.image().topicById(id.topicId) === undefined) continue
      const log = this.#cluster.replicas.get(id.topic, id.partition)?.log
      const isNeeded =
        log && Math.max(startOffset, log.logStartOffset) < Math.min(endOffset + 1, log.localLogStartOffset)
      if (isNeeded ?? same.length === 0) return describeMissing(segment)
    }

    const canBeOutvoted = others.length + silent.length > same.length
    if (canBeOutvoted) throw new Error(`broker ${listIds(silent)} does not respond, and may have another store`)
    return undefined
  }

  async *#samples(first: TopicIdPartition | undefined): AsyncGenerator<RemoteSegment> {
    const { metadata } = this.#services
    if (first !== undefined) yield* oldestAndNewest(metadata.segments(first))
    for await (const segments of this.#allSegments()) yield* oldestAndNewest(segments)
  }

  /** The number of partitions is known after the first read. */
  async *#allSegments(): AsyncGenerator<RemoteSegments> {
    const { metadata } = this.#services
    for (let index = 0; index === 0 || index < metadata.partitionCount; index++) yield* await metadata.catchUpAll(index)
  }

  async #has(segment: RemoteSegment): Promise<boolean> {
    const { storage, limits, closing } = this.#services
    try {
      await limits.checks.run(() => storage.fetchIndex(segment, 'leaderEpoch', closing))
    } catch (error) {
      if (isRemoteNotFound(error)) return false
      if (!isRemoteLoss(error)) throw error
    }
    this.#hasSegments = true
    return true
  }

  /** The other brokers, by whether this store has their current marks. */
  async #compareMarks(): Promise<{ same: Peer[]; others: Peer[]; silent: Peer[] }> {
    const { world, closing } = this.#services
    let peers = await this.#askPeers()
    for (let waits = 0; waits < MARK_WAITS_MAX && peers.some(({ mark }) => mark === null); waits++) {
      await sleep(world, MARK_WAIT_MS, closing)
      peers = await this.#askPeers()
    }
    const marked = peers.filter(({ mark }) => typeof mark === 'string')
    const found = await Promise.all(marked.map(({ id }) => this.#mark?.read(id)))
    const isFound = (peer: Peer, index: number): boolean =>
      found[index] !== undefined && [peer.mark, peer.nextMark].includes(found[index])

    // A broker may have replaced its mark between its response and the read. Only an unchanged one shows another store.
    const later = marked.every(isFound) ? marked : await this.#askPeers()
    const [same, others, silent]: Peer[][] = [[], [], peers.filter(({ isSilent }) => isSilent)]
    for (const [index, peer] of marked.entries()) {
      const again = later.find(({ id }) => id === peer.id) ?? { id: peer.id }
      if (isFound(peer, index) || isFound(again, index)) same.push(peer)
      else if (again.mark === peer.mark) others.push(peer)
      else silent.push(peer)
    }
    return { same, others, silent }
  }

  /** A broker that rejects the request, or responds without the entry as Apache Kafka does, is ignored. */
  #askPeers(): Promise<Peer[]> {
    const { peers } = this.#cluster
    const ask = async (id: number): Promise<Peer> => {
      const configurationKeys = [METRIC_ENTRY_PREFIX + ClusterMetric.STORE]
      const resources = [{ resourceType: CONFIG_RESOURCE_BROKER, resourceName: String(id), configurationKeys }]
      const connection = peers.get(id)
      if (connection === undefined) return { id, isFenced: true }

      const response = await connection
        .request(DescribeConfigsRequest, DescribeConfigsResponse, { resources }, { timeoutMs: PEER_TIMEOUT_MS })
        .catch(() => undefined)
      if (response === undefined) return { id, isSilent: true }
      return { ...JSON.parse(response.results.at(0)?.configs.at(0)?.value ?? '{}'), id }
    }
    return Promise.all(this.#peerIds().map(ask))
  }

  #peerIds(): number[] {
    return [...this.#cluster.image().brokers.keys()].filter((id) => id !== this.#services.config.nodeId)
  }

  #log(level: 'INFO' | 'WARN' | 'ERROR', message: string): void {
    const { world, storage } = this.#services
    world.logger.log(level, 'kafka.log.remote.RemoteLogManager', `The remote store ${storage.location} ${message}`)
  }

  async #check(): Promise<void> {
    if (!this.#hasAccess) await this.#checkAccess()
    if (!this.#isVerified && this.#mark?.seen !== undefined) await this.#verifyStore()

    // Gather the evidence for deletions while the other brokers run: the first deletion often follows a failure.
    if (this.#hasReplicas && this.#mark?.isOwner) await this.#confirmPeers()
  }

  async #checkAccess(): Promise<void> {
    const { storage, config, closing } = this.#services
    try {
      await storage.checkAccess(config.nodeId, closing)
    } catch (error) {
      closing.throwIfAborted()
      if (this.#accessFailure === undefined)
        this.#log(
          'ERROR',
          `cannot be used: ${errorText(error)}. Repair it, or correct --tier or rsm.config.* and restart; until then all records stay on the local disks`
        )
      this.#accessFailure = errorText(error)
      throw error
    }
    this.#log('INFO', 'can be written and read')
    this.#accessFailure = undefined
    this.#hasAccess = true
  }
}

function describeMissing({ topicIdPartition: id, startOffset, endOffset, brokerId }: RemoteSegment): string {
  return `lacks offsets ${startOffset} to ${endOffset} of ${id.topic}-${id.partition}, which broker ${brokerId} has copied`
}

/** Samples several segments, so that losing a few objects does not stop all copying. */
function oldestAndNewest(segments: RemoteSegments): RemoteSegment[] {
  const finished = segments.segments().filter(({ state }) => state === 'COPY_SEGMENT_FINISHED')
  return [...finished.slice(0, 1), ...finished.slice(1).slice(-3).reverse()]
}
