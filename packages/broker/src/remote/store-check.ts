// Tries the store when the broker starts, so that a wrong bucket, folder or key shows before the first copy. Nothing waits for it.
// A mistyped prefix or an unmounted folder can be written too, so the store must also have a segment from before the start.
import { errorText } from '@odradek/base'
import { isRemoteNotFound, type RemoteSegment } from '@odradek/remote'
import type { RemoteServices } from './remote-services.ts'
import { RepeatedTask } from './repeated-task.ts'

export class StoreCheck {
  readonly #services: RemoteServices
  readonly #done = new AbortController()
  readonly #startMs: number
  #accessFailure: string | undefined
  #missing: RemoteSegment | undefined
  #search: 'idle' | 'running' | 'found' = 'idle'

  constructor(services: RemoteServices) {
    this.#services = services
    this.#startMs = services.world.clock.now()
    const signal = AbortSignal.any([services.closing, this.#done.signal])
    new RepeatedTask(services, 'The check of the remote store', () => this.#check(), signal)
  }

  /** Why the store has not worked since the start. */
  get failure(): string | undefined {
    const missing = this.#missing
    if (this.#accessFailure !== undefined || missing === undefined || !this.#isLive(missing)) return this.#accessFailure
    return `${this.#services.storage.location} ${describeMissing(missing)}`
  }

  /** Leaders offer their oldest segments. One at a time is looked for, until one is found. Never rejects. */
  async lookFor(segment: RemoteSegment): Promise<void> {
    if (this.#search !== 'idle' || segment.eventTimestampMs >= this.#startMs) return
    this.#search = 'running'
    // The copies report a store that is away.
    const isFound = await this.#find(segment).catch(() => false)
    this.#search = isFound ? 'found' : 'idle'
  }

  async #find(segment: RemoteSegment): Promise<boolean> {
    const { storage, metadata, closing } = this.#services
    try {
      await storage.fetchIndex(segment, 'leaderEpoch', closing)
      this.#missing = undefined
      return true
    } catch (error) {
      if (!isRemoteNotFound(error)) throw error
    }
    // This leader or a former one may have deleted the segment meanwhile.
    await metadata.catchUp(segment.topicIdPartition)
    if (!this.#isLive(segment)) return false
    const advice = 'Mount its folder, or correct --tier or rsm.config.* and restart; until then new copies go there'
    if (this.#missing === undefined) this.#log('ERROR', `${describeMissing(segment)}. ${advice}`)
    this.#missing = segment
    return false
  }

  #isLive({ topicIdPartition, segmentId }: RemoteSegment): boolean {
    return this.#services.metadata.segments(topicIdPartition).segment(segmentId)?.state === 'COPY_SEGMENT_FINISHED'
  }

  #log(level: 'INFO' | 'ERROR', message: string): void {
    const { world, storage } = this.#services
    world.logger.log(level, 'kafka.log.remote.RemoteLogManager', `The remote store ${storage.location} ${message}`)
  }

  async #check(): Promise<void> {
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
    this.#done.abort()
  }
}

function describeMissing({ topicIdPartition: { topic, partition }, startOffset, endOffset }: RemoteSegment): string {
  return `lacks offsets ${startOffset} to ${endOffset} of ${topic}-${partition}, which were copied before this start`
}
