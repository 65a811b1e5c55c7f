// The assignment that the group leader sends to each member, in the format of Java's AssignmentInfo.
import { DecodeError, formatAddress, LONG_MAX, splitAddress } from '@odradek/base'
import type { TopicPartition } from '@odradek/client'
import type { TaskId } from '../processor/task-id.ts'
import { longBytes, readLong } from '../state/bytes.ts'
import { formatTaskId, LATEST_VERSION, parseTaskId } from './subscription-info.ts'

/** The reason why a member gets no tasks. */
export const AssignmentError = {
  NONE: 0,
  INCOMPLETE_SOURCE_TOPIC_METADATA: 1,
  VERSION_PROBING: 2,
  ASSIGNMENT_ERROR: 3,
  SHUTDOWN_REQUESTED: 4
} as const

/** Keyed by the instance's `host:port`. */
export type PartitionsByHost = ReadonlyMap<string, readonly TopicPartition[]>

export interface AssignmentInfo {
  readonly version: number
  readonly commonlySupportedVersion: number
  /** The task of each assigned partition, in the order of topics and partitions. */
  readonly activeTasks: readonly TaskId[]
  readonly standbyTasks: ReadonlyMap<TaskId, readonly TopicPartition[]>
  readonly partitionsByHost: PartitionsByHost
  readonly standbyPartitionsByHost: PartitionsByHost
  readonly errorCode: number
  /** The wall clock time at which the member has to rejoin, ms; Infinity for never. */
  readonly nextRebalanceMs: number
  /** True if all members can resume from a held range (older-members.ts). It follows the fields of Java's format. */
  readonly allowsSorting?: boolean
}

/** The versions that introduced the topic dictionary, standby hosts, the next rebalance time and named topologies. */
const DICTIONARY = 5
const STANDBY_HOSTS = 6
const NEXT_REBALANCE = 7
const NAMED_TOPOLOGIES = 10
const ALLOWS_SORTING = 1

class Writer {
  readonly #parts: Buffer[] = []

  int(value: number): void {
    const bytes = Buffer.allocUnsafe(4)
    bytes.writeInt32BE(value)
    this.#parts.push(bytes)
  }

  long(value: number): void {
    this.#parts.push(longBytes(value))
  }

  text(value: string): void {
    const length = Buffer.allocUnsafe(2)
    length.writeUInt16BE(Buffer.byteLength(value))
    this.#parts.push(length, Buffer.from(value))
  }

  list<T>(entries: Iterable<T>, write: (entry: T) => void): void {
    const all = [...entries]
    this.int(all.length)
    for (const entry of all) write(entry)
  }

  get bytes(): Buffer {
    return Buffer.concat(this.#parts)
  }
}

export function encodeAssignmentInfo(info: AssignmentInfo): Buffer {
  const { version, partitionsByHost, standbyPartitionsByHost } = info
  const writer = new Writer()
  const writeTask = (task: TaskId): void => {
    const { topicGroupId, partition } = parseTaskId(task)
    writer.int(topicGroupId)
    writer.int(partition)
    if (version >= NAMED_TOPOLOGIES) writer.int(0)
  }
  const writePartition = ({ topic, partition }: TopicPartition): void => {
    writer.text(topic)
    writer.int(partition)
  }
  writer.int(version)
  if (version >= 3) writer.int(info.commonlySupportedVersion)
  writer.list(info.activeTasks, writeTask)
  writer.list(info.standbyTasks, ([task, partitions]) => {
    writeTask(task)
    writer.list(partitions, writePartition)
  })
  if (version >= DICTIONARY) {
    const hosts = version >= STANDBY_HOSTS ? [partitionsByHost, standbyPartitionsByHost] : [partitionsByHost]
    const topics = [...new Set(hosts.flatMap((byHost) => [...byHost.values()].flat()).map(({ topic }) => topic))]
    writer.list(topics.entries(), ([index, topic]) => {
      writer.int(index)
      writer.text(topic)
    })
    for (const byHost of hosts)
      writeHosts(writer, byHost, ({ topic, partition }) => {
        writer.int(topics.indexOf(topic))
        writer.int(partition)
      })
  } else if (version >= 2) writeHosts(writer, partitionsByHost, writePartition)
  if (version >= 4) writer.int(info.errorCode)
  if (version >= NEXT_REBALANCE) writer.long(info.nextRebalanceMs)
  if (info.allowsSorting) writer.int(ALLOWS_SORTING)
  return writer.bytes
}

function writeHosts(
  writer: Writer,
  byHost: PartitionsByHost,
  writePartition: (partition: TopicPartition) => void
): void {
  writer.list(byHost, ([address, partitions]) => {
    const { host, port } = splitAddress(address)
    writer.text(host)
    writer.int(port)
    writer.list(partitions, writePartition)
  })
}

class Reader {
  readonly #bytes: Buffer
  #position = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  get hasMore(): boolean {
    return this.#position < this.#bytes.length
  }

  int(): number {
    this.#position += 4
    return this.#bytes.readInt32BE(this.#position - 4)
  }

  long(): number {
    this.#position += 8
    return readLong(this.#bytes, this.#position - 8)
  }

  text(): string {
    const start = this.#position + 2
    this.#position = start + this.#bytes.readUInt16BE(this.#position)
    return this.#bytes.toString('utf8', start, this.#position)
  }

  list<T>(read: () => T): T[] {
    const count = this.int()
    if (count < 0 || count > this.#bytes.length) throw new DecodeError(`an assignment of tasks has a list of ${count}`)
    return Array.from({ length: count }, read)
  }
}

export function decodeAssignmentInfo(bytes: Buffer): AssignmentInfo {
  const reader = new Reader(bytes)
  const version = reader.int()
  if (version < 1 || version > LATEST_VERSION)
    throw new DecodeError(`an assignment of tasks has version ${version}: up to ${LATEST_VERSION} is read`)
  const readTask = (): TaskId => {
    const task = formatTaskId(reader.int(), reader.int())
    // The topology name, in two-byte characters. Apache Kafka can no longer create named topologies.
    if (version >= NAMED_TOPOLOGIES && reader.int() !== 0) throw new DecodeError('an assignment has named topologies')
    return task
  }
  const readPartition = (): TopicPartition => ({ topic: reader.text(), partition: reader.int() })
  const commonlySupportedVersion = version >= 3 ? reader.int() : -1
  const activeTasks = reader.list(readTask)
  const standbyTasks = new Map(reader.list(() => [readTask(), reader.list(readPartition)] as const))
  let partitionsByHost: PartitionsByHost = new Map()
  let standbyPartitionsByHost: PartitionsByHost = new Map()
  if (version >= DICTIONARY) {
    const topics = new Map(reader.list(() => [reader.int(), reader.text()] as const))
    const readIndexed = (): TopicPartition => ({ topic: topics.get(reader.int()) ?? '', partition: reader.int() })
    partitionsByHost = readHosts(reader, readIndexed)
    if (version >= STANDBY_HOSTS) standbyPartitionsByHost = readHosts(reader, readIndexed)
  } else if (version >= 2) partitionsByHost = readHosts(reader, readPartition)
  const errorCode = version >= 4 ? reader.int() : 0
  const next = version >= NEXT_REBALANCE ? reader.long() : LONG_MAX
  const nextRebalanceMs = next >= LONG_MAX ? Number.POSITIVE_INFINITY : next
  const hosts = { partitionsByHost, standbyPartitionsByHost }
  const info = { version, commonlySupportedVersion, activeTasks, standbyTasks, ...hosts, errorCode, nextRebalanceMs }
  return reader.hasMore && reader.int() === ALLOWS_SORTING ? { ...info, allowsSorting: true } : info
}

function readHosts(reader: Reader, readPartition: () => TopicPartition): PartitionsByHost {
  return new Map(
    reader.list(() => [formatAddress({ host: reader.text(), port: reader.int() }), reader.list(readPartition)] as const)
  )
}
