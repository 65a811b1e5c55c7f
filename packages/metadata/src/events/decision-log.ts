// The log of the active controller: a line for each committed decision. Beyond a limit for each type, lines are counted
// instead.
import type { TimerHandle, World } from '@odradek/world'
import type { MetadataDelta } from '../image/metadata-delta.ts'
import type { MetadataImage } from '../image/metadata-image.ts'
import type { MetadataPublisher } from '../metadata-images.ts'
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
  #windowStartMs = Number.NEGATIVE_INFINITY
  /** Runs while lines are left out. */
  #timer: TimerHandle | undefined

  constructor(world: World, isActive: () => boolean) {
    this.#world = world
    this.#isActive = isActive
  }

  onImage(delta: MetadataDelta, image: MetadataImage): void {
    if (!this.#isActive() || !this.#world.logger.isEnabled('WARN', LOGGER)) return
    for (const event of deltaEvents(delta, image)) this.#log(event)
  }

  /** Logs the numbers of the lines that were left out. */
  flush(): void {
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
      this.flush()
      this.#windowStartMs = clock.monotonicMs()
    }
    const key = `${level} ${type}`
    const counted = this.#counts.get(key) ?? { type, level, count: 0 }
    this.#counts.set(key, counted)
    if (++counted.count <= LINES_MAX) logger.log(level, LOGGER, message)
    else this.#timer ??= timers.schedule(WINDOW_MS, () => this.flush())
  }
}
