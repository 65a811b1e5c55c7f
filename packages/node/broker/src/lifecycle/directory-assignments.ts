// Reports a replica's log directory to the controller if the metadata has a different directory (KIP-858). Assignments
// from the same event loop turn share a request, and rejected assignments are retried. If `metadata.version` does not
// support directories, the assignments wait for an upgrade.
import type { Uuid } from '@odradek/base'
import { DIRECTORY_LOST, type MetadataNode } from '@odradek/metadata'
import { AssignReplicasToDirsRequest, ErrorCode, errorByCode } from '@odradek/protocol'
import type { PartitionLog } from '@odradek/storage'
import type { TimerHandle, World } from '@odradek/world'

/** The log of a replica of this broker. */
export interface ReplicaLog {
  readonly topicId: Uuid
  readonly partition: number
  /** Undefined for a replica that is withdrawn: see DiskFailover. */
  readonly log: PartitionLog | undefined
}

export interface DirectoryAssignmentsOptions {
  readonly world: World
  readonly metadata: Pick<MetadataNode, 'call' | 'image'>
  readonly nodeId: number
  /** -1 before this broker is registered; until then nothing is reported. */
  readonly brokerEpoch: () => number
}

const RETRY_MS = 1_000

export class DirectoryAssignments {
  readonly #options: DirectoryAssignmentsOptions
  /** The newest assignment of each partition. */
  #waiting = new Map<string, ReplicaLog>()
  #timer: TimerHandle | undefined
  #sendingCount = 0
  #isSending = false
  #isClosed = false

  constructor(options: DirectoryAssignmentsOptions) {
    this.#options = options
  }

  /** The number of assignments that the controller has not confirmed. */
  get size(): number {
    return this.#waiting.size + this.#sendingCount
  }

  /** Reports a log that is in another directory than the metadata says. */
  add(replica: ReplicaLog): void {
    this.#waiting.set(`${replica.topicId}-${replica.partition}`, replica)
    this.#schedule(0)
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  #schedule(delayMs: number): void {
    if (this.#isClosed || this.#isSending || this.#timer !== undefined) return
    this.#timer = this.#options.world.timers.schedule(delayMs, () => {
      this.#timer = undefined
      void this.#send()
    })
  }

  async #send(): Promise<void> {
    const { brokerEpoch, metadata, nodeId, world } = this.#options
    if (brokerEpoch() < 0 || !metadata.image.metadataVersion.dirAssignment) {
      this.#schedule(RETRY_MS)
      return
    }
    this.#isSending = true
    const sent = this.#waiting
    this.#sendingCount = sent.size
    this.#waiting = new Map()
    const request = AssignReplicasToDirsRequest.create({
      brokerId: nodeId,
      brokerEpoch: brokerEpoch(),
      directories: byDirectory(
        sent.values().map(({ log, ...replica }) => ({
          ...replica,
          directoryId: log === undefined ? DIRECTORY_LOST : log.directory.directoryId
        }))
      )
    })
    const { errorCode } = await metadata.call('assignReplicasToDirs', request)
    this.#isSending = false
    this.#sendingCount = 0
    if (errorCode !== ErrorCode.NONE) {
      const what = `${sent.size} directory assignments were refused with ${errorByCode(errorCode).name}`
      world.logger.log('WARN', 'org.apache.kafka.server.AssignmentsManager', `${what}; they are sent again`)
      this.#waiting = new Map([...sent, ...this.#waiting])
    }
    if (this.#waiting.size > 0) this.#schedule(errorCode === ErrorCode.NONE ? 0 : RETRY_MS)
  }
}

export function byDirectory(replicas: Iterable<{ topicId: Uuid; partition: number; directoryId: Uuid | undefined }>) {
  const directories = new Map<Uuid, Map<Uuid, number[]>>()
  for (const { directoryId, topicId, partition } of replicas) {
    if (directoryId === undefined) continue
    const topics = directories.getOrInsert(directoryId, new Map())
    topics.getOrInsert(topicId, []).push(partition)
  }
  return Array.from(directories, ([id, topics]) => ({
    id,
    topics: Array.from(topics, ([topicId, indexes]) => ({
      topicId,
      partitions: indexes.map((partitionIndex) => ({ partitionIndex }))
    }))
  }))
}
