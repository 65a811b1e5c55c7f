// The setup of the consumer's and the health check's rows of the failure contract.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { SimulatedCluster } from '@odradek/testkit/cluster'
import type { Consumer, ConsumerOptions, Kafka } from '../../src/index.ts'
import { type Application, withApplication } from '../support/application.ts'

export const FIRST = { topic: 't', partition: 0 }
export const ALL = [0, 1, 2, 3, 4]
/** max.poll.interval.ms, which is shortened to save simulated time. */
export const INTERVAL_MS = 4000
const CLUSTER = {
  topics: { t: 1, out: 1 },
  settings: {
    'auto.create.topics.enable': 'false',
    'group.consumer.min.heartbeat.interval.ms': '1000',
    'group.consumer.heartbeat.interval.ms': '1000'
  }
}

export const never = (): Promise<never> => new Promise(() => {})

export class Scene {
  readonly application: Application
  readonly cluster: SimulatedCluster
  readonly kafka: Kafka
  readonly warnings: string[]
  /** The offsets that the application has processed. */
  readonly seen: number[] = []
  readonly #options: ConsumerOptions

  constructor(application: Application, options: ConsumerOptions) {
    this.application = application
    this.cluster = application.cluster
    this.kafka = application.kafka
    this.warnings = application.machine.warnings
    this.#options = options
  }

  consumer(options: ConsumerOptions = {}): Consumer {
    const defaults = { groupId: 'g', autoOffsetReset: 'earliest', maxPollIntervalMs: INTERVAL_MS } as const
    return this.kafka.consumer({ ...defaults, ...this.#options, ...options })
  }

  async committed(): Promise<number> {
    return (await this.application.committed(FIRST)) ?? 0
  }

  /** Follows a call without awaiting it. `state` becomes `resolved`, or the error's code or message. */
  follow(call: Promise<unknown>): { state: string } {
    const result = { state: 'pending' }
    call.then(
      () => Object.assign(result, { state: 'resolved' }),
      (error) => Object.assign(result, { state: error.code ?? error.message })
    )
    return result
  }

  assertWarned(pattern: RegExp, min = 1, max = Infinity): void {
    const count = this.warnings.filter((line) => pattern.test(line)).length
    assert.ok(count >= min && count <= max, `${count} warnings match ${pattern}:\n${this.warnings.join('\n')}`)
  }

  /** Asserts that each record is processed once, and is committed by `close`. */
  async assertAllFinish(timeoutMs = 60_000): Promise<void> {
    await this.cluster.until(() => this.seen.length >= ALL.length, timeoutMs)
    await this.cluster.sleep(200)
    await this.kafka.close()
    assert.deepEqual(this.seen, ALL)
    assert.equal(await this.committed(), ALL.length)
  }
}

/** The topic `t` has five records. */
export function scenario(name: string, run: (scene: Scene) => Promise<void>, options: ConsumerOptions = {}): void {
  test(name, () =>
    withApplication(CLUSTER, async (application) => {
      await application.fill(FIRST, ALL.length)
      await application.committed(FIRST)
      await run(new Scene(application, options))
    })
  )
}
