// Reports full or stalled log directories, and corrupt logs, to the controller. An affected replica is "withdrawn": it
// is assigned to the reserved directory LOST (KIP-858), so the controller removes it from the ISR and elects another
// leader. Unlike reporting an offline directory, a withdrawal is reversible. It also applies per partition, so a
// replica that no other replica can replace stays readable. Apache Kafka's controller handles these requests in the
// same way.
//
// Each review reconciles the metadata with the state of the directories, so a lost request or a crash needs no special
// handling. Reviews run only while the two differ.
import type { Uuid } from '@odradek/base'
import type { BrokerConfig } from '@odradek/config'
import {
  DIRECTORY_LOST,
  DIRECTORY_UNASSIGNED,
  hasOnlineDirectory,
  isActive,
  type MetadataImage,
  NO_LEADER,
  type PartitionRegistration,
  replicaDirectory,
  type TopicImage
} from '@odradek/metadata'
import { ErrorCode } from '@odradek/protocol'
import type { LogManager } from '@odradek/storage'
import type { TimerHandle, World } from '@odradek/world'
import type { Partition } from '../replica/partition.ts'
import type { ReplicaFetchers } from '../replica/replica-fetchers.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'
import { isCordoned } from './cordoned.ts'
import type { DirectoryAssignments } from './directory-assignments.ts'
import { DiskWatchdog } from './disk-watchdog.ts'

export interface DiskFailoverOptions {
  readonly world: World
  readonly config: BrokerConfig
  readonly logs: LogManager
  readonly replicas: ReplicaManager
  readonly assignments: Pick<DirectoryAssignments, 'add'>
  readonly image: () => MetadataImage
  readonly onChecked: () => void
  /** Undefined until the broker replicates. */
  readonly fetchers: Pick<ReplicaFetchers, 'all'>
}

/** The content of a heartbeat that depends on the disks. */
export interface DiskReport {
  readonly wantFence: boolean
  readonly cordonedLogDirs: Uuid[]
}

interface LocalReplica {
  readonly topic: TopicImage
  readonly index: number
  readonly registration: PartitionRegistration
  /** Undefined while its log is not open. */
  readonly partition: Partition | undefined
}

interface AssignmentRequest {
  readonly partitionEpoch: number
  readonly directoryId: Uuid
  readonly dueMs: number
  isSent: boolean
}

interface ReplicaState {
  readonly isOpen: boolean
  readonly hasFailed: boolean
  readonly isInSync: boolean
  /** Another in-sync replica can lead. */
  readonly hasSubstitute: boolean
  readonly hasLeader: boolean
  readonly isWithdrawn: boolean
  /** The metadata has the correct directory for the replica's log. */
  readonly isInPlace: boolean
  readonly isUnwritable: boolean
  readonly isDamaged: boolean
  /** The replica has records that it could not write or append. */
  readonly isBehind: boolean
}

const mustStepAside = (it: ReplicaState): boolean => (it.isUnwritable || it.isDamaged) && it.hasSubstitute

/** The directory to report for a replica. The first case that applies decides. */
const CASES: Record<string, readonly ['lost' | 'own' | 'nothing', (it: ReplicaState) => boolean]> = {
  'its log could not be opened': ['lost', (it) => !it.isOpen && it.hasFailed && it.isInSync && it.hasSubstitute],
  'it has no log yet': ['nothing', (it) => !it.isOpen],
  // Heartbeats report offline directories, and the controller has to know the replicas in them.
  'it has failed in a directory that the controller does not expect': ['own', (it) => it.hasFailed && !it.isInPlace],
  'it has failed': ['nothing', (it) => it.hasFailed],
  'it must step aside': ['lost', (it) => mustStepAside(it) && !it.isWithdrawn],
  // A withdrawn follower joins the ISR again while it fetches at the end of the log.
  'it is back in the ISR too early': [
    'lost',
    (it) => mustStepAside(it) && it.isInSync && (it.isBehind || it.isDamaged)
  ],
  'it stays aside': ['nothing', mustStepAside],
  'it has moved or returns': ['own', (it) => !it.isInPlace],
  // Apache Kafka's controller elects by the directory from before the request, so it needs a second one.
  'its partition has no leader': ['own', (it) => !it.hasLeader]
}

function hasUnwritten({ ackOffset, logEndOffset, status }: Partition['log']): boolean {
  return ackOffset < logEndOffset || status === 'truncating'
}

const REVIEW_MS = 500
/**
 * Followers withdraw first. If all replicas were full and withdrew at the same time, they would rejoin and withdraw
 * again forever.
 */
const LEADER_DELAY_MS = 2 * REVIEW_MS

/** Corrupt replicas withdraw one at a time, so that each can check whether the ISR can still spare it. */
function withdrawalDelayMs({ registration: { leader, isr }, partition }: LocalReplica, nodeId: number): number {
  const followers = isr.filter((id) => id !== leader)
  const turn = leader === nodeId ? followers.length : followers.indexOf(nodeId)
  const takesTurns = partition?.stepsAsideForRepair === true && partition.log.directory.isWritable
  return Math.max(leader === nodeId ? LEADER_DELAY_MS : 0, takesTurns ? turn * REVIEW_MS : 0)
}

export class DiskFailover {
  readonly #options: DiskFailoverOptions
  readonly #watchdog: DiskWatchdog
  /** The last request for each partition, until the partition changes. */
  #requests = new Map<string, AssignmentRequest>()
  #timer: TimerHandle | undefined
  #checkTimer: TimerHandle | undefined
  #isClosed = false

  constructor(options: DiskFailoverOptions) {
    const { world, config, logs } = options
    this.#options = options
    this.#watchdog = new DiskWatchdog({
      world,
      directories: () => [...logs.liveDirectories, ...(logs.metadataDirectory ? [logs.metadataDirectory] : [])],
      stallMs: () => config.get('odradek.disk.stall.ms')
    })
  }

  /** Checks the disks. Called for each heartbeat. */
  report(): DiskReport {
    const { config, logs, replicas, image } = this.#options
    this.#checkDisks()
    const hasOthers = image()
      .brokers.values()
      .some((broker) => broker.id !== config.nodeId && isActive(broker))
    if (replicas.offlineCount > 0) this.reviewSoon()
    const cordoned = logs.directories().filter(({ path }) => isCordoned(config, path))
    const unwritable = logs.liveDirectories.filter(({ isWritable, path }) => !isWritable && !isCordoned(config, path))
    const ids = [...cordoned, ...(hasOthers ? unwritable : [])].flatMap(({ directoryId }) => directoryId ?? [])
    // LOST signals to Odradek's controller that this cordon is automatic, not set by an operator, so the broker remains
    // usable if too few other brokers are left.
    if (hasOthers && unwritable.length > 0) ids.push(DIRECTORY_LOST)
    return { wantFence: hasOthers && this.#needsFence(), cordonedLogDirs: ids }
  }

  /** Called when a directory or a log has changed. */
  reviewSoon(delayMs = 0): void {
    if (this.#isClosed || this.#timer !== undefined) return
    this.#timer = this.#options.world.timers.schedule(delayMs, () => {
      this.#timer = undefined
      if (!this.#review()) this.reviewSoon(REVIEW_MS)
    })
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
    this.#checkTimer?.cancel()
  }

  /** Also runs on its own timer, because heartbeats block until their timeout if the controller's disk hangs too. */
  #checkDisks(): void {
    const { world, config } = this.#options
    this.#watchdog.check()
    this.#options.onChecked()
    this.#checkTimer?.cancel()
    if (this.#isClosed) return
    this.#checkTimer = world.timers.schedule(1.5 * config.get('broker.heartbeat.interval.ms'), () => this.#checkDisks())
  }

  /**
   * The entire broker asks to be fenced if it cannot follow the metadata log, or if the metadata does not support
   * directories.
   */
  #needsFence(): boolean {
    const { config, logs, image } = this.#options
    const unwritable = logs.liveDirectories.filter(({ isWritable }) => !isWritable)
    const hasDirectories = image().metadataVersion.dirAssignment
    const stalled = unwritable.filter(({ isStalled }) => isStalled)
    if (logs.metadataDirectory?.isStalled === true) return true
    if (stalled.some(({ path, logsInMaking }) => !hasDirectories || path === config.metadataLogDir || logsInMaking > 0))
      return true
    if (hasDirectories || unwritable.length === 0) return false
    return this.#localReplicas().every(({ registration }) => this.#canAnotherLead(registration))
  }

  /** Returns true when nothing is left to watch. */
  #review(): boolean {
    const { world, config, logs, assignments, image, fetchers } = this.#options
    let isSettled = logs.liveDirectories.every(({ isWritable }) => isWritable)
    // The directories are reported as soon as metadata.version is raised.
    if (!image().metadataVersion.dirAssignment) return false
    if (this.#needsFence() && !isActive(image().brokers.get(config.nodeId))) return false

    const refused = new Set<Partition>()
    for (const { fetcher } of fetchers.all()) {
      for (const { partition, isRefused } of fetcher.copied) {
        if (isRefused) refused.add(partition)
      }
    }

    const nowMs = world.clock.monotonicMs()
    const before = this.#requests
    this.#requests = new Map()
    for (const replica of this.#localReplicas()) {
      const { topic, index, registration, partition } = replica
      const { partitionEpoch } = registration
      const key = `${topic.id}-${index}`
      const directoryId = this.#directoryToReport(replica, refused)
      if (partition !== undefined && partition.log.damage.stepsAside !== 'never') isSettled = false

      // A request lasts for one partition epoch, and until another directory is to be reported.
      let request = before.get(key)
      if (request?.partitionEpoch !== partitionEpoch) request = undefined
      if (directoryId !== undefined && directoryId !== request?.directoryId) {
        const delayMs = directoryId === DIRECTORY_LOST ? withdrawalDelayMs(replica, config.nodeId) : 0
        request = { partitionEpoch, directoryId, dueMs: nowMs + delayMs, isSent: false }
      }
      if (request === undefined || (directoryId === undefined && !request.isSent)) continue

      if (!request.isSent && nowMs >= request.dueMs) {
        request.isSent = true
        const log = directoryId === DIRECTORY_LOST ? undefined : partition?.log
        assignments.add({ topicId: topic.id, partition: index, log })
      }

      this.#requests.set(key, request)
      if (request.directoryId !== replicaDirectory(registration, config.nodeId)) isSettled = false
    }

    return isSettled
  }

  /** Undefined when the controller needs no request. */
  #directoryToReport(replica: LocalReplica, refused: ReadonlySet<Partition>): Uuid | undefined {
    const { config, replicas } = this.#options
    const { topic, index, registration, partition } = replica
    const { isr, leader } = registration
    const log = partition?.log
    const assigned = replicaDirectory(registration, config.nodeId)
    const state: ReplicaState = {
      isOpen: log !== undefined,
      hasFailed:
        partition === undefined
          ? replicas.missingCode(topic.name, index) === ErrorCode.KAFKA_STORAGE_ERROR
          : partition.errorCode !== ErrorCode.NONE,
      isInSync: isr.includes(config.nodeId),
      hasSubstitute: this.#canAnotherLead(registration),
      hasLeader: leader !== NO_LEADER,
      isWithdrawn: assigned === DIRECTORY_LOST,
      isInPlace: assigned === log?.directory.directoryId,
      isUnwritable: log?.directory.isWritable === false,
      isDamaged: partition?.stepsAsideForRepair === true,
      isBehind: partition !== undefined && (refused.has(partition) || hasUnwritten(partition.log))
    }
    const [report] = Object.values(CASES).find(([, applies]) => applies(state)) ?? ['nothing']
    return { nothing: undefined, lost: DIRECTORY_LOST, own: log?.directory.directoryId }[report]
  }

  #canAnotherLead(registration: PartitionRegistration): boolean {
    const { config, image } = this.#options
    return registration.isr.some((id) => {
      const broker = image().brokers.get(id)
      const directoryId = replicaDirectory(registration, id) ?? DIRECTORY_UNASSIGNED
      return id !== config.nodeId && isActive(broker) && hasOnlineDirectory(broker, directoryId)
    })
  }

  *#localReplicas(): Generator<LocalReplica> {
    const { config, replicas, image } = this.#options
    for (const topic of image().topics()) {
      for (const [index, registration] of topic.partitions.entries()) {
        if (registration.replicas.includes(config.nodeId)) {
          yield { topic, index, registration, partition: replicas.topicById(topic.id)?.partitions[index] }
        }
      }
    }
  }
}
