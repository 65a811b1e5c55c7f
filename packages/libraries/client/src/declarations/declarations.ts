// Keeps the declarations of one owner, such as a producer, in force while it runs (docs/internals/declarations.md).
//
// A declaration never fails its program. What cannot be applied causes one warning, and an outage only a later attempt.
// The controller decides, so repeating a declaration is always safe.

import { Lru, randomUuid } from '@odradek/base'
import { DECLARATION_TIMES, type Obstacle, type TopicDeclaration } from '@odradek/protocol'
import { endsWithin, onAbort, type TimerHandle, type World } from '@odradek/world'
import type { Cluster } from '../network/cluster.ts'
import { withDurations } from '../options.ts'
import type { CallOptions } from '../types.ts'
import { type Advice, describeObstacles } from './obstacles.ts'
import { DeclarationSender } from './sender.ts'

export interface Declaration extends TopicDeclaration {
  readonly numPartitions?: number | undefined
}

export interface DeclareOptions extends CallOptions {
  /** The caller has just created the topic as declared. */
  readonly isApplied?: boolean
  /** The topic's number of partitions, if it is known. */
  readonly partitionCount?: number | undefined
  /**
   * The declaration came with a record. Records of two versions can alternate, as in an outbox, so it does not withdraw
   * the previous one.
   */
  readonly isOfRecord?: boolean
}

interface Entry {
  readonly topic: string
  readonly declaration: Declaration
  readonly sender: DeclarationSender
  readonly partitionCount: number | undefined
  /** Resolves after the first attempt. */
  readonly first: PromiseWithResolvers<void>
  /** The monotonic time in ms before which a record's declaration must not be sent in place of this one. */
  readonly keptUntilMs: number
  timer?: TimerHandle
}

const WARNINGS_MAX = 1000
/** All clients of a `Kafka` object have the same world, and warn only once between them. */
const warned = new WeakMap<World, Lru<string, true>>()
const byCluster = new WeakMap<Cluster, Declarations>()

/** The declarations of the client that owns `cluster`. */
export function declarationsOf(cluster: Cluster): Declarations {
  return byCluster.getOrInsertComputed(cluster, () => new Declarations(cluster))
}

export class Declarations {
  readonly #cluster: Cluster
  readonly #advice: Advice | undefined
  readonly #entries = new Map<string, Entry>()
  #unlisten: (() => void) | undefined

  constructor(cluster: Cluster, advice?: Advice) {
    this.#cluster = cluster
    this.#advice = advice
  }

  /** Resolves after the first attempt, or when the time is up or the signal aborts. Never rejects. */
  async declare(topic: string, declaration: Declaration, options: DeclareOptions = {}): Promise<void> {
    const { world, apiTimeoutMs, isClosed } = this.#cluster
    if (isClosed) return

    const known = this.#entries.get(topic)
    const isRepeated = options.isOfRecord && JSON.stringify(known?.declaration) === JSON.stringify(declaration)
    const { first } = known !== undefined && isRepeated ? known : this.#replace(topic, declaration, options)

    const { timeoutMs = apiTimeoutMs, signal } = withDurations('A declaration', options)
    const ended = Promise.withResolvers<void>()
    const unlisten = onAbort(signal, ended.resolve)
    if (timeoutMs > 0) await endsWithin(world, Promise.race([first.promise, ended.promise]), timeoutMs)
    unlisten()
  }

  withdraw(topic: string): void {
    this.#remove(topic)?.sender.withdraw()
  }

  #replace(topic: string, declaration: Declaration, options: DeclareOptions): Entry {
    const cluster = this.#cluster
    const { clock, random } = cluster.world
    const previous = this.#remove(topic)
    if (options.isOfRecord) previous?.sender.stop()
    else previous?.sender.withdraw()

    const nowMs = clock.monotonicMs()
    const delayMs = options.isOfRecord ? Math.max(0, (previous?.keptUntilMs ?? 0) - nowMs) : 0
    const { numPartitions: _, ...content } = declaration
    const holder = randomUuid((size) => random.bytes(size))
    const entry: Entry = {
      topic,
      declaration,
      sender: new DeclarationSender(cluster, topic, { ...content, holder, isEstablished: options.isApplied }),
      partitionCount: options.partitionCount,
      first: Promise.withResolvers(),
      keptUntilMs: previous === undefined ? nowMs : nowMs + (delayMs || DECLARATION_TIMES.contestedMs)
    }
    this.#entries.set(topic, entry)
    this.#unlisten ??= onAbort(cluster.closing, () => {
      for (const name of this.#entries.keys()) this.withdraw(name)
    })

    if (Object.keys(declaration.settings).length === 0 && !declaration.hasDeadLetters) this.#report(entry, [])
    else if (options.isApplied) this.#schedule(entry, DECLARATION_TIMES.repeatMs)
    else if (delayMs > 0) this.#schedule(entry, delayMs)
    else void this.#send(entry)
    return entry
  }

  #remove(topic: string): Entry | undefined {
    const entry = this.#entries.get(topic)
    this.#entries.delete(topic)
    entry?.timer?.cancel()
    entry?.first.resolve()
    if (this.#entries.size > 0) return entry

    this.#unlisten?.()
    this.#unlisten = undefined
    return entry
  }

  async #send(entry: Entry): Promise<void> {
    const { obstacles, repeatMs } = await entry.sender.send()
    if (this.#entries.get(entry.topic) !== entry) return

    this.#report(entry, obstacles)
    if (repeatMs !== undefined) this.#schedule(entry, repeatMs)
  }

  #schedule(entry: Entry, delayMs: number): void {
    entry.first.resolve()
    entry.timer = this.#cluster.world.timers.schedule(delayMs, () => void this.#send(entry))
    entry.timer.unref?.()
  }

  #report({ topic, declaration, partitionCount, first }: Entry, obstacles: readonly Obstacle[]): void {
    first.resolve()
    const { world } = this.#cluster
    const message = describeObstacles({ topic, declaration, partitionCount, obstacles }, this.#advice)
    if (message === undefined) return

    const known = warned.getOrInsertComputed(world, () => new Lru(WARNINGS_MAX))
    const key = JSON.stringify([topic, declaration])
    if (known.get(key) === undefined) world.logger.log('WARN', 'odradek.client.Declarations', message)
    known.set(key, true)
  }
}
