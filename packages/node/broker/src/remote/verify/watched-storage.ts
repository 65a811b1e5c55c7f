// A folder on a network file system can hang without an error, so no task would ever fail. This wrapper detects a store
// whose calls all hang, and aborts calls that never return.
import { type RemoteStorage, remoteUnavailable } from '@odradek/remote'
import type { World } from '@odradek/world'
import type { HeldUp } from '../remote-metrics.ts'

const SILENT_MS = 60_000
/** Longer than the S3 client's longest request timeout. */
const STALLED_MS = 900_000

interface Call {
  /** The start of the call, or of the last read of its copy. */
  progressMs: number
  readonly ending: AbortController
}

export class WatchedStorage implements RemoteStorage {
  readonly location: string
  readonly #clock: World['clock']
  readonly #storage: RemoteStorage
  readonly #abortable = new Set<Call>()
  #runningCount = 0
  #progressMs = 0

  constructor({ clock }: World, storage: RemoteStorage) {
    this.location = storage.location
    this.#clock = clock
    this.#storage = storage
  }

  get hasLargeChunks(): boolean {
    return this.#storage.hasLargeChunks === true
  }

  /** Undefined while the store responds, even if only with errors. */
  get silence(): HeldUp | undefined {
    const silentMs = this.#clock.monotonicMs() - this.#progressMs
    if (this.#runningCount === 0 || silentMs < SILENT_MS) return undefined
    const reason = `${this.location} has not responded for ${Math.round(silentMs / 1000)} s`
    return { sinceMs: Math.round(this.#clock.now() - silentMs), reason }
  }

  /** One call may hang while the others work. Its task then fails, and tries again. */
  abortStalledCalls(): void {
    const now = this.#clock.monotonicMs()
    for (const { progressMs, ending } of this.#abortable) {
      if (now - progressMs >= STALLED_MS) {
        ending.abort(remoteUnavailable(`${this.location} has not responded to a call for ${STALLED_MS / 1000} s`))
      }
    }
  }

  readonly copySegment: RemoteStorage['copySegment'] = (segment, { indexes, readLog }, signal) =>
    this.#call(signal, (call) => {
      const read: typeof readLog = (...range) => {
        call.progressMs = this.#clock.monotonicMs()
        return this.#watch(readLog(...range))
      }
      return this.#storage.copySegment(segment, { indexes, readLog: read }, call.ending.signal)
    })

  readonly fetchSegment: RemoteStorage['fetchSegment'] = (segment, range, signal) =>
    this.#call(signal, ({ ending }) => this.#storage.fetchSegment(segment, range, ending.signal))

  readonly fetchIndex: RemoteStorage['fetchIndex'] = (segment, type, signal, findOpen) =>
    this.#call(signal, ({ ending }) => this.#storage.fetchIndex(segment, type, ending.signal, findOpen))

  readonly deleteSegment: RemoteStorage['deleteSegment'] = (segment, signal) =>
    this.#call(signal, ({ ending }) => this.#storage.deleteSegment(segment, ending.signal))

  readonly checkAccess: RemoteStorage['checkAccess'] = (nodeId, signal) =>
    this.#call(signal, ({ ending }) => this.#storage.checkAccess(nodeId, ending.signal))

  readonly readMark: RemoteStorage['readMark'] = (name, signal) =>
    this.#call(signal, ({ ending }) => this.#storage.readMark(name, ending.signal))

  readonly writeMark: RemoteStorage['writeMark'] = (name, mark, signal) =>
    this.#call(signal, ({ ending }) => this.#storage.writeMark(name, mark, ending.signal))

  readonly forget: RemoteStorage['forget'] = (segment) => this.#storage.forget(segment)

  /** Never aborted, because its duration grows with the number of segments. */
  readonly findSegments: RemoteStorage['findSegments'] = (...all) => this.#watch(this.#storage.findSegments(...all))

  async #call<T>(signal: AbortSignal, start: (call: Call) => Promise<T>): Promise<T> {
    signal.throwIfAborted()
    const call = { progressMs: this.#clock.monotonicMs(), ending: new AbortController() }
    const onAbort = (): void => call.ending.abort(signal.reason)
    signal.addEventListener('abort', onAbort)
    this.#abortable.add(call)
    try {
      return await this.#watch(start(call))
    } finally {
      this.#abortable.delete(call)
      signal.removeEventListener('abort', onAbort)
    }
  }

  #watch<T>(call: Promise<T>): Promise<T> {
    if (this.#runningCount++ === 0) this.#progressMs = this.#clock.monotonicMs()
    call.then(this.#onSettled, this.#onSettled)
    return call
  }

  readonly #onSettled = (): void => {
    this.#runningCount--
    this.#progressMs = this.#clock.monotonicMs()
  }
}
