// Runs the file source as a worker with exactly-once sources would, in a time that passes only while the source sleeps.
import type { ConnectObject, Settings, SourceRecord } from '@odradek/connect'
import type { Disk, World } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import { fileSource } from '../../src/file/source.ts'

export interface RunHooks {
  /** Called while the source sleeps. False stops it. */
  onSleep(): Promise<boolean>
  /** Called after each batch. False stops the source. */
  onBatch?(): boolean
  /** The worker is killed at the end, and has stored only the offsets that the source has asked it to. */
  readonly isKilled?: boolean
}

export class Collector {
  readonly records: SourceRecord[] = []
  readonly warnings: string[] = []
  readonly offsets = new Map<unknown, ConnectObject>()
  readonly #world: World
  readonly #settings: Settings
  readonly #time: { nowMs: number }

  constructor(disk: Disk, settings: Settings, time = { nowMs: Date.now() }) {
    this.#world = { ...createNodeWorld({ disk }), clock: { now: () => time.nowMs, monotonicMs: () => time.nowMs } }
    this.#settings = { topic: 'logs', ...settings }
    this.#time = time
  }

  get lines(): string[] {
    return this.records.map(({ value }) => String(value))
  }

  async run({ onSleep, onBatch, isKilled }: RunHooks): Promise<void> {
    const stop = new AbortController()
    const schedule = (delayMs: number, wake: () => void) => {
      onSleep().then((goesOn) => {
        this.#time.nowMs += delayMs
        if (goesOn) wake()
        else stop.abort()
      }, stop.abort.bind(stop))
      return { cancel() {} }
    }
    const batches = fileSource({ ...this.#world, timers: { ...this.#world.timers, schedule } }, '1').read({
      settings: this.#settings,
      signal: stop.signal,
      offsetOf: async ({ filename }) => this.offsets.get(filename),
      onCommitted() {},
      onDelivered() {},
      log: (message, level) => void (level === 'WARN' && this.warnings.push(message))
    })

    const unstored: SourceRecord[] = []
    for await (const batch of batches) {
      for (const record of [batch].flat()) {
        unstored.push(record)
        if (isKilled && !record.storesOffsets) continue

        for (const stored of unstored.splice(0)) {
          this.offsets.set(stored.partition.filename, JSON.parse(JSON.stringify(stored.offset)))
          if (stored.deletesOffset) this.offsets.delete(stored.partition.filename)
          if (!stored.isOffsetOnly) this.records.push(stored)
        }
      }
      if (onBatch?.() === false) return
    }
    if (stop.signal.reason?.name !== 'AbortError') throw stop.signal.reason
  }

  /** Starts the source, takes each step after it has read what there is, and stops it. */
  runThrough(...steps: (() => unknown)[]): Promise<void> {
    const SLEEPS_PER_STEP = 10
    let sleeps = 0
    return this.run({
      onSleep: async () => {
        if (++sleeps % SLEEPS_PER_STEP !== 0) return true
        const step = steps.shift()
        await step?.()
        return step !== undefined
      }
    })
  }
}
