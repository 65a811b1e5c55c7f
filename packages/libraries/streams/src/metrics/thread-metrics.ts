// The metrics of a thread, with the names of the Java library.
import { type ClientMetric, Sensor } from '@odradek/client/internal'
import type { World } from '@odradek/world'
import { avgAndMaxMetrics, CustomMetrics, totalAndRateMetrics } from '../processor/custom-metrics.ts'
import type { StreamsSettings } from '../runtime/settings.ts'

/** These sensors read the clock for each value, because async processors record between the ticks of their thread. */
export function createThreadMetrics(
  thread: () => string,
  clock: World['clock'],
  settings: StreamsSettings
): CustomMetrics {
  const sensor = (): Sensor => new Sensor(sampleWindows(settings), () => clock.monotonicMs())
  return new CustomMetrics({ thread, level: settings['metrics.recording.level'], sensor })
}

function sampleWindows(settings: StreamsSettings): { samples: number; windowMs: number } {
  return { samples: settings['metrics.num.samples'], windowMs: settings['metrics.sample.window.ms'] }
}

export class ThreadMetrics {
  readonly thread: string
  readonly isDetailed: boolean
  /** Creates a sensor that takes its time from `tick`. */
  readonly sensor: () => Sensor
  /** The duration of each call, ms. */
  readonly process: Sensor
  readonly poll: Sensor
  readonly commit: Sensor
  readonly punctuate: Sensor
  readonly pollRecords: Sensor
  readonly processRecords: Sensor
  readonly created: Sensor
  readonly closed: Sensor
  /** The sensors that user processors have added. */
  readonly own: CustomMetrics
  readonly #clock: World['clock']
  readonly #startMs: number
  #monotonicMs = 0
  wallClockMs = 0
  #hasResult = false

  constructor(thread: string, clock: World['clock'], settings: StreamsSettings) {
    this.thread = thread
    this.isDetailed = settings['metrics.recording.level'] !== 'INFO'
    this.#clock = clock
    this.#startMs = clock.now()
    const windows = sampleWindows(settings)
    const now = (): number => this.#monotonicMs
    this.sensor = () => new Sensor(windows, now)
    this.own = createThreadMetrics(() => thread, clock, settings)
    this.process = this.sensor()
    this.poll = this.sensor()
    this.commit = this.sensor()
    this.punctuate = this.sensor()
    this.pollRecords = this.sensor()
    this.processRecords = this.sensor()
    this.created = this.sensor()
    this.closed = this.sensor()
  }

  /**
   * Refreshes the cached clock values, because reading the clocks for each record is too slow. Returns the monotonic
   * time.
   */
  tick(): number {
    this.wallClockMs = this.#clock.now()
    this.#monotonicMs = this.#clock.monotonicMs()
    this.#hasResult = false
    return this.#monotonicMs
  }

  /**
   * Refreshes the wall clock at the first result after a tick, so that its latency includes the processing. A slow
   * record ends the time slice, so the next one begins with a tick.
   */
  onResult(): void {
    if (!this.#hasResult) this.wallClockMs = this.#clock.now()
    this.#hasResult = true
  }

  *read(): IterableIterator<ClientMetric> {
    this.tick()
    const scope = { group: 'stream-thread-metrics', tags: { 'thread-id': this.thread } }
    for (const [name, sensor] of Object.entries({
      process: this.process,
      poll: this.poll,
      commit: this.commit,
      punctuate: this.punctuate
    })) {
      yield* totalAndRateMetrics(scope, name, sensor)
      yield* avgAndMaxMetrics(scope, `${name}-latency`, sensor)
      // The share of its time that the thread spends on this type of work.
      yield { ...scope, name: `${name}-ratio`, value: Math.min(1, sensor.rateOfSum() / 1000), isCounter: false }
    }
    yield* totalAndRateMetrics(scope, 'task-created', this.created)
    yield* totalAndRateMetrics(scope, 'task-closed', this.closed)
    yield* avgAndMaxMetrics(scope, 'poll-records', this.pollRecords)
    yield* avgAndMaxMetrics(scope, 'process-records', this.processRecords)
    yield { ...scope, name: 'thread-start-time', value: this.#startMs, isCounter: false }
    yield* this.own.metrics()
  }
}
