// The round of the model-based test in which a worker runs while batches are added, and groups are paused, limited
// and cancelled. A job that was already on its way to the worker may start up to `TRANSIT_MS` after such a call.
import assert from 'node:assert/strict'
import type { Prng } from '@odradek/base'
import { type Job, type JobContext, type Kafka, type Queue, RetryLater } from '@odradek/queue'

export interface Stage {
  readonly kafka: Kafka
  readonly queue: Queue<string>
  readonly random: Prng
  now(): number
  sleep(ms: number): Promise<void>
  failOver(): Promise<void>
  until(isDone: () => boolean | Promise<boolean>): Promise<void>
  observe<T>(check: () => T): T
}

/** `hang` runs until its signal aborts. */
type Conduct = 'succeed' | 'failOnce' | 'fail' | 'postpone' | 'hang'

interface Part {
  readonly value: string
  readonly batch: Batch
  readonly conduct: Conduct
  readonly isLast: boolean
  runs: number
  ending?: 'completed' | 'failed' | 'aborted'
}

interface Batch {
  readonly group: string
  readonly name: string
  readonly jobs: Part[]
  /** Only the last job of a `complete` batch may run, and no job of an `aborted` one. */
  readonly adding: 'complete' | 'partial' | 'aborted'
  cancelledMs?: number
}

const GROUPS = ['p', 'q', 'r']
const CONDUCTS: Conduct[] = ['succeed', 'succeed', 'succeed', 'failOnce', 'fail', 'postpone', 'hang']
const ATTEMPTS = 2
const TRANSIT_MS = 600

export class TenantRound {
  readonly #stage: Stage
  readonly #batches: Batch[] = []
  readonly #jobs = new Map<string, Part>()
  readonly #running = new Set<Part>()
  readonly #pausedMs = new Map<string, number>()
  readonly #limits = new Map<string, number>()
  /** A new leader hands out the jobs that were on their way when the old one failed. */
  #unsteadyUntilMs = 0

  constructor(stage: Stage) {
    this.#stage = stage
  }

  async run(): Promise<void> {
    const { queue, random, until } = this.#stage
    const stop = new AbortController()
    await queue.setLimits({ concurrencyPerGroup: 2 })
    const options = { concurrency: 12, attempts: ATTEMPTS, backoff: { initialMs: 700 }, signal: stop.signal }
    const working = queue.work((job, context) => this.#handle(job, context), options)

    const faultStep = random.between(8, 22)
    for (let step = 0; step < 26; step++) {
      await this.#step(random.pick(GROUPS))
      if (step === faultStep) await this.#failOver()
      else await this.#stage.sleep(random.pick([0, 100, 500]))
    }

    for (const batch of this.#batches.filter(({ jobs }) => jobs.some(({ conduct }) => conduct === 'hang'))) {
      await this.#cancel(batch.group, batch)
    }
    for (const group of GROUPS) await this.#resume(group)
    await until(async () => {
      const { waiting, active, delayed } = await queue.counts()
      return waiting + active + delayed + this.#running.size === 0
    })
    stop.abort()
    await working
    await this.#checkEndings()
  }

  async #step(group: string): Promise<void> {
    const { queue, random, now, sleep } = this.#stage
    const batch = this.#batches.findLast((each) => each.group === group)
    switch (
      random.pick(['add', 'add', 'add', 'add', 'cancelBatch', 'cancelGroup', 'pause', 'resume', 'limit', 'trim'])
    ) {
      case 'add':
        return this.#add(group)
      case 'cancelBatch':
        return batch && this.#cancel(group, batch)
      case 'cancelGroup':
        return this.#cancel(group)
      case 'pause':
        await queue.pause({ group })
        return void this.#pausedMs.set(group, now())
      case 'resume':
        return this.#resume(group)
      case 'limit': {
        const concurrency = random.pick([1, 4, null])
        this.#limits.set(group, Infinity)
        await queue.setLimits({ group, concurrency })
        await sleep(TRANSIT_MS)
        return void this.#limits.set(group, concurrency ?? 2)
      }
      default:
        return queue.trim()
    }
  }

  async #add(group: string): Promise<void> {
    const { kafka, queue, random } = this.#stage
    const way = random.pick(['call', 'call', 'ids', 'transaction', 'partial', 'aborted'] as const)
    const adding = way === 'partial' || way === 'aborted' ? way : 'complete'
    const batch: Batch = { group, name: `batch ${this.#batches.length}`, jobs: [], adding }
    this.#batches.push(batch)

    const size = random.between(0, 5)
    for (let at = 0; at <= size; at++) {
      const conduct = random.pick(at === 0 ? CONDUCTS.filter((each) => each !== 'hang') : CONDUCTS)
      const job = { value: `${batch.name}/${at}`, batch, conduct, isLast: at === 0, runs: 0 }
      batch.jobs.push(job)
      this.#jobs.set(job.value, job)
    }

    const jobs = batch.jobs.map(({ value, isLast }, at) => {
      const own = { priority: random.pick([0, 0, 5]), delayMs: random.pick([0, 0, 0, 900]) }
      return { value, group, batch: batch.name, isLast, ...own, ...(way === 'ids' && { id: `id ${at}` }) }
    })
    if (way === 'partial') {
      const tooLarge = { value: 'x'.repeat(1_100_000), group, batch: batch.name }
      await assert.rejects(queue.addMany([...jobs, tooLarge]), { reason: 'JOB_TOO_LARGE' })
    } else if (way === 'transaction' || way === 'aborted') {
      await using producer = kafka.producer({ transactionalId: batch.name })
      const adding = producer.transaction(async (transaction) => {
        await queue.addMany(jobs, { transaction })
        if (way === 'aborted') throw new Error('abort')
      })
      await (way === 'aborted' ? assert.rejects(adding, /abort/) : adding)
    } else await queue.addMany(jobs)
  }

  async #cancel(group: string, batch?: Batch): Promise<void> {
    const batches = batch ? [batch] : this.#batches.filter((each) => each.group === group)
    for (const each of batches) each.cancelledMs ??= Infinity
    await this.#stage.queue.cancel(batch ? { group, batch: batch.name } : { group })
    for (const each of batches) each.cancelledMs = Math.min(each.cancelledMs ?? Infinity, this.#stage.now())
  }

  async #resume(group: string): Promise<void> {
    this.#pausedMs.delete(group)
    await this.#stage.queue.resume({ group })
  }

  /** Half of the time, the leader fails before the worker has heard of a cancellation. */
  async #failOver(): Promise<void> {
    const { random, failOver, now } = this.#stage
    const [running] = this.#running
    if (running !== undefined && random.chance(0.5)) await this.#cancel(running.batch.group)
    this.#unsteadyUntilMs = Infinity
    await failOver()
    this.#unsteadyUntilMs = now() + 4000
  }

  async #handle({ value, group, batch, isLast }: Job<string>, { attempt, signal }: JobContext): Promise<void> {
    const { observe, sleep } = this.#stage
    const job = observe(() => this.#jobs.get(value) ?? assert.fail(`${value} is unknown`))
    observe(() => assert.deepEqual([group, batch, isLast ?? false], [job.batch.group, job.batch.name, job.isLast]))
    observe(() => this.#checkStart(job))

    this.#running.add(job)
    job.runs++
    await sleep(150)
    while (job.conduct === 'hang' && !signal.aborted) await sleep(200)
    this.#running.delete(job)

    if (signal.aborted) {
      if (signal.reason.reason === 'JOB_CANCELLED') job.ending = 'aborted'
      throw signal.reason
    }
    if (job.conduct === 'postpone' && job.runs === 1) throw new RetryLater({ afterMs: 800, pauseGroup: true })
    if (job.conduct === 'fail' && attempt === ATTEMPTS) job.ending = 'failed'
    if (job.conduct === 'fail' || (job.conduct === 'failOnce' && attempt === 1)) throw new Error('try again')
    job.ending = 'completed'
  }

  #checkStart({ value, batch, isLast, ending }: Part): void {
    const { group, adding, cancelledMs = Infinity } = batch
    const nowMs = this.#stage.now()
    const isSteady = nowMs > this.#unsteadyUntilMs
    assert.notEqual(adding, 'aborted', `${value} is from an aborted transaction`)
    assert.notEqual(ending, 'aborted', `${value} runs again after its cancellation`)
    assert.ok(ending === undefined || !isSteady, `${value} has already ended`)
    assert.ok(nowMs < cancelledMs + TRANSIT_MS, `${value} is cancelled`)
    assert.ok(
      nowMs < (this.#pausedMs.get(group) ?? Infinity) + TRANSIT_MS || !isSteady,
      `the group of ${value} is paused`
    )

    const others = [...this.#running].filter((job) => job.batch.group === group).length
    assert.ok(others < (this.#limits.get(group) ?? 2), `${others} jobs run beside ${value}`)
    if (!isLast) return

    assert.equal(adding, 'complete', `${value} is the last job of a partly added batch`)
    const unfinished = batch.jobs.filter((job) => !job.isLast && (job.ending === undefined || this.#running.has(job)))
    assert.deepEqual(
      unfinished.map((job) => job.value),
      [],
      `${value} starts early`
    )
  }

  async #checkEndings(): Promise<void> {
    const failed = (await this.#stage.queue.listFailed({ limit: 1000 })).map(({ value }) => value)
    for (const { value, batch, conduct, ending } of this.#jobs.values()) {
      const failures = failed.filter((each) => each === value).length
      const isCancelled = batch.cancelledMs !== undefined
      // A cancellation may overtake the write of a failed job.
      if (!isCancelled || failures > 0) assert.equal(failures, Number(ending === 'failed'), `the failures of ${value}`)
      if (ending === 'aborted') assert.ok(isCancelled, `${value} was not cancelled`)
      if (!isCancelled && batch.adding === 'complete')
        assert.equal(ending, conduct === 'fail' ? 'failed' : 'completed', value)
    }
  }
}
