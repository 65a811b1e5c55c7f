// Runs one workload at its rate, measures its longest wait, and compares its outcomes with the topic.
import type { Kafka } from 'odradek'
import { within } from './nodes.ts'
import type { Workload } from './workloads.ts'

const PROMPT_MS = 1500

export class Load {
  readonly workload: Workload
  readonly topic: string
  readonly errors = new Set<string>()
  /** Since the fault, the longest time that an operation took, or that passed without a successful one. */
  longestWaitMs = 0
  /** The start times of the running operations, oldest first. */
  readonly #running = new Map<number, number>()
  readonly #acknowledged = new Map<number, number | undefined>()
  readonly #failed: number[] = []
  #succeededAtMs = Number.NEGATIVE_INFINITY
  #faultAtMs = Number.POSITIVE_INFINITY
  #timer: NodeJS.Timeout | undefined

  constructor(workload: Workload, topic: string) {
    this.workload = workload
    this.topic = topic
  }

  /** True if operations succeed, and none is overdue. */
  get isPrompt(): boolean {
    const [oldestMs = Number.POSITIVE_INFINITY] = this.#running.values()
    return performance.now() - Math.min(oldestMs, this.#succeededAtMs) < PROMPT_MS
  }

  async start(setup: { brokers: string; folder: string }): Promise<void> {
    const onError = (error: unknown) => void this.errors.add(String(error))
    const operate = await this.workload.start({ ...setup, topic: this.topic, onError })
    let count = 0

    this.#timer = setInterval(async () => {
      if (this.workload.isSerial && this.#running.size > 0) return
      const number = count++
      const startMs = performance.now()
      this.#running.set(number, startMs)
      try {
        this.#acknowledged.set(number, await operate(number))
        const sinceMs = Math.max(this.#faultAtMs, Math.min(startMs, this.#succeededAtMs))
        this.longestWaitMs = Math.max(this.longestWaitMs, performance.now() - sinceMs)
        this.#succeededAtMs = performance.now()
      } catch (error) {
        this.#failed.push(number)
        onError(error)
      }
      this.#running.delete(number)
    }, this.workload.intervalMs)
  }

  onFault(): void {
    this.#faultAtMs = performance.now()
    this.errors.clear()
  }

  /** Stops the load, and returns the outcomes that the topic contradicts. */
  async verify(kafka: Kafka): Promise<{ checked: number; violations: string[] }> {
    clearInterval(this.#timer)
    const { stores } = this.workload
    if (stores === undefined) return { checked: 0, violations: [] }

    const acknowledged = [...this.#acknowledged]
    const stored = new Map<number, number[]>()
    const consumer = kafka.consumer({ autoOffsetReset: 'earliest', isolationLevel: 'read_committed' })
    consumer.assign([0, 1, 2].map((partition) => ({ topic: this.topic, partition })))
    await within(30_000, async () => {
      const records = [...(await consumer.poll(500))]
      for (const { value, offset } of records) stored.set(Number(value), [...(stored.get(Number(value)) ?? []), offset])
      return records.length === 0 && acknowledged.every(([number]) => stored.has(number))
    })

    const violations = this.#failed
      .filter((number) => stored.has(number))
      .map((number) => `${number} failed, but is stored`)
    for (const [number, offset] of acknowledged) {
      const offsets = stored.get(number) ?? []
      const isRight = offsets.includes(offset ?? -1) && (offsets.length === 1 || stores === 'at least once')
      if (!isRight) violations.push(`${number} was acknowledged at offset ${offset}, and is stored at [${offsets}]`)
    }
    return { checked: acknowledged.length, violations }
  }
}
