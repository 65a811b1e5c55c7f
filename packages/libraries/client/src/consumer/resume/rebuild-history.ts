// Warns of a reader that cannot stay ahead of its topic's cleanup.
//
// A history belongs to the owner of a state, and outlives its readers. It counts only the rebuilds that a slow reader
// causes itself; each truncation or recreation is a new event. See docs/internals/topic-readers.md.
import type { World } from '@odradek/world'

/** A rebuild is a repetition if it follows another within this time, or interrupts the load that followed it. */
const MEMORY_MS = 3_600_000
const SETTINGS = {
  compaction: 'delete.retention.ms and min.compaction.lag.ms',
  retention: 'retention.ms and retention.bytes'
}

export class RebuildHistory {
  readonly #world: Pick<World, 'clock' | 'logger'>
  readonly #rebuiltAtMs = new Map<string, number>()

  constructor(world: Pick<World, 'clock' | 'logger'>) {
    this.#world = world
  }

  /** Records that the state of a topic or partition is rebuilt, because the cleanup has passed its reader. */
  onLate(name: string, cleanup: keyof typeof SETTINGS, { isLoading = false } = {}): void {
    const nowMs = this.#world.clock.now()
    const lastMs = this.#rebuiltAtMs.get(name)
    this.#rebuiltAtMs.set(name, nowMs)
    if (lastMs === undefined || (nowMs - lastMs >= MEMORY_MS && !isLoading)) return

    const message = `The brokers removed records of ${name} before they were read, so the state built from it is rebuilt again. Raise the topic's ${SETTINGS[cleanup]} to cover a complete load and the reader's pauses`
    this.#world.logger.log('WARN', 'odradek.client', message)
  }
}
