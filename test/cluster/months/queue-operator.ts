// An operator who pauses and limits a queue. A pause often lasts through several episodes.
import assert from 'node:assert/strict'
import type { Prng } from '@odradek/base'
import type { Queue, QueueLimits } from '@odradek/queue'
import { releaseOf } from './old-nodes.ts'
import { DAY_MS, MINUTE_MS, type Scenario } from './scenario.ts'

interface Pause {
  readonly untilMs: number
  /** The jobs that were added, and the workers that were started, after the pause had begun. */
  readonly later: Set<string | object>
}

export class QueueOperator {
  readonly #scenario: Scenario
  readonly #queue: Queue<string>
  readonly #random: Prng
  /** The controller refuses pauses and limits while a broker runs an earlier release. */
  readonly #isSupported: boolean
  #pause: Pause | undefined
  #limits: Pick<QueueLimits, 'concurrency' | 'rate'> = { concurrency: null, rate: null }

  constructor(scenario: Scenario, queue: Queue<string>) {
    this.#scenario = scenario
    this.#queue = queue
    this.#random = scenario.sim.prng.fork('queue operator')
    this.#isSupported = scenario.cluster.servers.every(({ id }) => releaseOf(id) === undefined)
  }

  /** Called before a job is added or a worker is started. */
  async precede(jobOrWorker: string | object): Promise<void> {
    const random = this.#random
    if (this.#isSupported && random.chance(0.5)) {
      const actions = [() => this.#startPause(), () => this.#changeLimits(), () => this.#resume()]
      await random.pick(this.#pause === undefined ? actions.slice(0, 2) : actions)()
    }
    this.#pause?.later.add(jobOrWorker)
  }

  /** A wrong clock can shorten a timed pause. */
  checkStart(job: string, worker: object): void {
    const { sim, clockErrors } = this.#scenario
    const pause = this.#pause
    if (pause === undefined || sim.wallMs + clockErrors.aheadMs + clockErrors.behindMs >= pause.untilMs) return
    if (pause.later.has(job) || pause.later.has(worker)) sim.fail(new Error(`${job} started during a pause`))
  }

  /** A timed pause ends by itself, and the limits stay. */
  async finish(): Promise<void> {
    if (!this.#isSupported) return
    const { pause, concurrency, rate } = await this.#queue.limits()
    assert.deepEqual({ concurrency, rate }, this.#limits, 'the limits')
    assert.equal(pause?.until === null, this.#pause?.untilMs === Infinity, 'the pause without an end')
    if (pause?.until === null) await this.#resume()
  }

  async #startPause(): Promise<void> {
    const forMs = this.#random.pick([undefined, undefined, MINUTE_MS, DAY_MS, 30 * DAY_MS])
    const untilMs = this.#scenario.sim.wallMs - 1 + (forMs ?? Infinity)
    this.#scenario.note(`pause the queue for ${forMs ?? Infinity} ms`)
    this.#pause = undefined
    await this.#queue.pause({ forMs })
    this.#pause = { untilMs, later: new Set() }
  }

  async #resume(): Promise<void> {
    this.#scenario.note('resume the queue')
    this.#pause = undefined
    await this.#queue.resume()
  }

  async #changeLimits(): Promise<void> {
    const random = this.#random
    this.#limits = { concurrency: random.pick([null, 1, 3]), rate: random.pick([null, { jobs: 2, perMs: 1000 }]) }
    this.#scenario.note(`limit the queue: ${JSON.stringify(this.#limits)}`)
    await this.#queue.setLimits(this.#limits)
  }
}
