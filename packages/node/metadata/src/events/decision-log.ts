// The log of the active controller: a line for each committed decision. Beyond a limit for each type, lines are counted
// instead.
import type { TimerHandle, World } from '@odradek/world'
import type { Publication } from '../image/image-chain.ts'
import type { MetadataDelta } from '../image/metadata-delta.ts'
import type { MetadataImage } from '../image/metadata-image.ts'
import type { MetadataPublisher } from '../metadata-images.ts'
import { inNextTurn, RECORDS_PER_TURN } from '../next-turn.ts'
import type { ClusterEvent } from './cluster-event.ts'
import { deltaEvents } from './delta-events.ts'

const LOGGER = 'org.apache.kafka.controller.QuorumController'
const WINDOW_MS = 10_000
const LINES_MAX = 100

interface Count {
  readonly type: string
  readonly level: ClusterEvent['level']
  count: number
}

export class DecisionLog implements MetadataPublisher {
  readonly name = 'the decision log'
  readonly #world: World
  readonly #isActive: () => boolean
  readonly #counts = new Map<string, Count>()
  /** A large decision, which is described in a turn of its own. */
  #postponed: Publication | undefined
  #windowStartMs = Number.NEGATIVE_INFINITY
  /** Runs while lines are left out. */
  #timer: TimerHandle | undefined

  constructor(world: World, isActive: () => boolean) {
    this.#world = world
    this.#isActive = isActive
  }

  onImage(delta: MetadataDelta, image: MetadataImage): void {
    if (!this.#isActive() || !this.#world.logger.isEnabled('WARN', LOGGER)) return
    this.#logPostponed()
    this.#postponed = { delta, image }
    if (countChanges(delta) > RECORDS_PER_TURN) inNextTurn(this.#world, () => this.#logPostponed())
    else this.#logPostponed()
  }

  /** Logs everything that is still due. */
  flush(): void {
    this.#logPostponed()
    this.#logCounts()
  }

  #logPostponed(): void {
    if (this.#postponed === undefined) return
    const { delta, image } = this.#postponed
    this.#postponed = undefined
    for (const event of deltaEvents(delta, image)) this.#log(event)
  }

  /** Logs the numbers of the lines that were left out. */
  #logCounts(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    for (const { type, level, count } of this.#counts.values()) {
      if (count > LINES_MAX) {
        this.#world.logger.log(
          level,
          LOGGER,
          `${count - LINES_MAX} more events of type ${type}: odradek cluster events lists them`
        )
      }
    }
    this.#counts.clear()
  }

  #log({ type, level, message }: ClusterEvent): void {
    const { clock, timers, logger } = this.#world
    if (clock.monotonicMs() - this.#windowStartMs >= WINDOW_MS) {
      this.#logCounts()
      this.#windowStartMs = clock.monotonicMs()
    }
    const key = `${level} ${type}`
    const counted = this.#counts.getOrInsertComputed(key, () => ({ type, level, count: 0 }))
    if (++counted.count <= LINES_MAX) logger.log(level, LOGGER, message)
    else this.#timer ??= timers.schedule(WINDOW_MS, () => this.#logCounts())
  }
}

function countChanges({ changedTopics, deletedTopics, changedAcls }: MetadataDelta): number {
  let count = deletedTopics.size + changedAcls.size
  for (const { changedPartitions } of changedTopics.values()) count += changedPartitions.size
  return count
}
