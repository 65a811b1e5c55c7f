// An in-memory remote store with realistic failures. All nodes of a simulation share one store, and each connects with
// its own timers: if a node crashes, its calls stop midway and leave partial writes behind.
import type { Prng, Uuid } from '@odradek/base'
import { sleep, type Timers } from '@odradek/world'
import {
  type ByteRange,
  clampRange,
  type IndexType,
  indexTypes,
  type LogSegmentData,
  type RemoteStorage,
  remoteCorrupt,
  remoteNotFound,
  remoteUnavailable
} from './remote-storage.ts'
import type { RemoteSegment, TopicIdPartition } from './segment-metadata.ts'

export interface StoreConditions {
  /** Each step of a call takes a random time up to this. */
  latencyMsMax: number
  /** Every call fails. */
  isAway: boolean
  /** Copies fail beyond it. */
  capacityBytes: number
  /** The chance of each step to fail, which leaves a copy or a deletion half done. */
  failureChance: number
  /** The chance of a copy or a deletion to succeed and report a failure. */
  lostResponseChance: number
  /**
   * The chance that a fetch is corrupted. A segment fetch returns a flipped bit; an index fetch fails with
   * REMOTE_CORRUPT, like a checksum failure.
   */
  wrongBytesChance: number
}

export const healthyStore: Readonly<StoreConditions> = {
  latencyMsMax: 5,
  isAway: false,
  capacityBytes: Infinity,
  failureChance: 0,
  lostResponseChance: 0,
  wrongBytesChance: 0
}

export interface StoredSegment {
  readonly segment: RemoteSegment
  readonly parts: Map<IndexType | 'log', Buffer>
}

export class SimulatedStore {
  /** May be changed at any time. */
  conditions: StoreConditions = { ...healthyStore }
  /** All that is in the store, whole or not. */
  readonly segments = new Map<Uuid, StoredSegment>()
  readonly marks = new Map<string, string>()
  readonly calls = { copySegment: 0, fetchSegment: 0, fetchIndex: 0, deleteSegment: 0 }
  fetchedBytes = 0
  readonly #prng: Prng

  constructor(prng: Prng) {
    this.#prng = prng
  }

  get storedBytes(): number {
    let bytes = 0
    for (const { parts } of this.segments.values()) {
      for (const part of parts.values()) bytes += part.length
    }
    return bytes
  }

  isWhole(segmentId: Uuid): boolean {
    return this.segments.get(segmentId)?.parts.size === indexTypes.length + 1
  }

  connect(timers: Timers): RemoteStorage {
    const step = (signal: AbortSignal) => () => this.#step(timers, signal)
    return {
      location: 'the simulated store',
      copySegment: (segment, data, signal) => this.#copy(segment, data, step(signal)),
      fetchSegment: (segment, range, signal) => this.#fetchSegment(segment, range, step(signal)),
      fetchIndex: (segment, type, signal) => this.#fetchIndex(segment, type, step(signal)),
      deleteSegment: (segment, signal) => this.#delete(segment, step(signal)),
      findSegments: (partition, known, signal) => this.#find(partition, known, step(signal)),
      readMark: (name, signal) => this.#step(timers, signal).then(() => this.marks.get(name)),
      writeMark: async (name, mark, signal) => {
        await this.#step(timers, signal)
        if (mark === undefined) this.marks.delete(name)
        else this.marks.set(name, mark)
        this.#respond()
      },
      forget() {},
      checkAccess: (_, signal) => this.#step(timers, signal)
    }
  }

  async #find(
    { topicId, partition }: TopicIdPartition,
    known: ReadonlySet<Uuid>,
    step: () => Promise<void>
  ): Promise<RemoteSegment[]> {
    await step()
    return Array.from(this.segments.values(), ({ segment }) => segment)
      .filter(({ topicIdPartition: id }) => id.topicId === topicId && id.partition === partition)
      .filter(({ segmentId }) => this.isWhole(segmentId) && !known.has(segmentId))
      .map((segment) => ({ ...segment, customMetadata: Buffer.from(segment.segmentId) }))
  }

  async #copy(segment: RemoteSegment, data: LogSegmentData, step: () => Promise<void>): Promise<Buffer> {
    this.calls.copySegment++
    for (const name of ['log', ...indexTypes] as const) {
      const bytes = name === 'log' ? Buffer.alloc(segment.sizeInBytes) : Buffer.from(data.indexes[name])
      if (name === 'log') await data.readLog(0, bytes)
      await step()
      const { capacityBytes } = this.conditions
      if (capacityBytes < Infinity && this.storedBytes + bytes.length > capacityBytes)
        throw remoteUnavailable('The simulated store is full')
      const stored = this.segments.getOrInsertComputed(segment.segmentId, () => ({ segment, parts: new Map() }))
      stored.parts.set(name, bytes)
    }
    this.#respond()
    return Buffer.from(segment.segmentId)
  }

  async #fetchSegment(segment: RemoteSegment, range: ByteRange, step: () => Promise<void>): Promise<Buffer> {
    this.calls.fetchSegment++
    await step()
    const { position, length } = clampRange(segment, range)
    const bytes = Buffer.from(this.#part(segment, 'log').subarray(position, position + length))
    this.fetchedBytes += length
    if (length > 0 && this.#prng.chance(this.conditions.wrongBytesChance))
      bytes[this.#prng.below(length)] ^= 1 << this.#prng.below(8)
    return bytes
  }

  async #fetchIndex(segment: RemoteSegment, type: IndexType, step: () => Promise<void>): Promise<Buffer> {
    this.calls.fetchIndex++
    await step()
    const bytes = Buffer.from(this.#part(segment, type))
    if (this.#prng.chance(this.conditions.wrongBytesChance)) throw remoteCorrupt('An index has a wrong checksum')
    return bytes
  }

  async #delete({ segmentId }: RemoteSegment, step: () => Promise<void>): Promise<void> {
    this.calls.deleteSegment++
    await step()
    this.segments.get(segmentId)?.parts.delete('log')
    await step()
    this.segments.delete(segmentId)
    this.#respond()
  }

  /** A real store may need the custom metadata to find a segment, so this one always does. */
  #part({ segmentId, customMetadata }: RemoteSegment, name: IndexType | 'log'): Buffer {
    const bytes = this.segments.get(segmentId)?.parts.get(name)
    if (bytes === undefined || customMetadata?.toString() !== segmentId) throw remoteNotFound(`${name} of ${segmentId}`)
    return bytes
  }

  #respond(): void {
    if (this.#prng.chance(this.conditions.lostResponseChance)) throw remoteUnavailable('The response was lost')
  }

  async #step(timers: Timers, signal: AbortSignal): Promise<void> {
    await sleep({ timers }, this.#prng.below(this.conditions.latencyMsMax + 1), signal)
    if (this.conditions.isAway) throw remoteUnavailable('The simulated store is away')
    if (this.#prng.chance(this.conditions.failureChance)) throw remoteUnavailable('The simulated store has failed')
  }
}
