// Waiters in other processes, through cancellations, pauses of weeks, dead workers and brokers, and workers without results.
// The model records what the handlers did. `SEEDS=1-200` runs more seeds.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  type Job,
  PermanentError,
  type ResultQueue,
  RetryLater,
  type SimulatedKafka,
  type SimulatedProcess,
  simulateKafka
} from 'odradek'

const [FIRST, LAST = FIRST] = (process.env.SEEDS ?? '1-2').split('-').map(Number)
const config = { 'offsets.topic.num.partitions': 1, 'share.coordinator.state.topic.num.partitions': 1 }
const options = { results: { retentionMs: Infinity } }
const PLANS = ['return', 'return', 'slow', 'throw once', 'postpone', 'fail'] as const
const STEPS = 50
const WEEK_MS = 7 * 24 * 3_600_000

interface ModelJob {
  readonly plan: (typeof PLANS)[number]
  readonly id: string | undefined
  /** Empty if it was dropped for the pending job of its id. */
  ticket: string
  runs: number
  /** The endings that its handlers have caused. */
  readonly endings: Set<string>
  /** The runs that had started when its wait ended. */
  runsAtEnd?: number
}

class Scenario {
  readonly #cluster: SimulatedKafka
  readonly #queue: ResultQueue<number, string>
  readonly #waiters: ResultQueue<number, string>[]
  readonly #workers: SimulatedProcess[] = []
  readonly #jobs: ModelJob[] = []
  readonly #waits: Promise<void>[] = []
  readonly #seen = new Map<ModelJob, Set<string>>()
  /** For each id, the number of jobs before the last command that may have replaced or cancelled one. */
  readonly #removals = new Map<string | undefined, number>()
  readonly #hasPlainWorkers: boolean
  #state: number

  constructor(cluster: SimulatedKafka) {
    this.#cluster = cluster
    this.#state = cluster.seed * 7919
    this.#hasPlainWorkers = cluster.seed % 2 === 0
    this.#queue = cluster.kafka({ logger: {} }).queue('exports', { ...options, partitions: 1 + (cluster.seed % 3) })
    this.#waiters = [this.#openWaiter(), this.#openWaiter()]
  }

  #below(bound: number): number {
    this.#state = (this.#state * 48_271) % 2_147_483_647
    return this.#state % bound
  }

  #openWaiter(): ResultQueue<number, string> {
    return this.#cluster.kafka({ logger: {} }).queue('exports', options)
  }

  async run(): Promise<void> {
    await this.#queue.setUp()
    for (let worker = 0; worker < 2; worker++) this.#startWorker()

    for (let step = 0; step < STEPS; step++) {
      const choice = this.#below(30)
      if (choice < 20) await this.#submit()
      else if (choice < 23) await this.#cancel()
      else if (choice < 26) this.#wait(this.#jobs.at(this.#below(STEPS)))
      else if (choice < 28) this.#replaceWorker()
      else if (choice < 29) await this.#pause()
      else await this.#restartBroker()
      if (step === STEPS / 2) await this.#holdForWeeks()
      await this.#cluster.sleep(this.#below(3) * this.#below(400))
    }
    const waits = Promise.all(this.#waits).then(() => true)
    for (let seconds = 0; !(await Promise.race([waits, this.#cluster.sleep(1000)])); seconds++) {
      assert.ok(seconds < 600, 'every wait ends')
    }
    await this.#cluster.sleep(10_000)

    const late = this.#openWaiter()
    for (const job of this.#jobs) {
      if (job.ticket === '') {
        assert.equal(job.runs, 0, 'a job whose caller got the ticket of another does not run')
        continue
      }

      const status = await late.status(job.ticket)
      const ending = status.state === 'completed' ? status.result : status.state
      // A worker without results stores no outcome, so a redelivery to another worker can still add one.
      if (this.#hasPlainWorkers && job.runs > 1) this.#checkEnding(job, ending)
      else assert.deepEqual(this.#seen.get(job), new Set([ending]), `all callers agree on ${job.ticket}`)
      if (ending === 'removed') assert.equal(job.runs, job.runsAtEnd, 'a removed job does not run')
    }
  }

  async #submit(): Promise<void> {
    const id = this.#below(2) === 0 ? `id-${this.#below(6)}` : undefined
    const job: ModelJob = { plan: PLANS[this.#below(PLANS.length)], id, ticket: '', runs: 0, endings: new Set() }
    const ifPending = (['keep', 'replace', 'update'] as const)[this.#below(3)]
    const delayMs = [0, 0, 1500, 8000][this.#below(4)]
    if (ifPending !== 'keep') this.#removals.set(id, this.#jobs.length)
    const ticket = await this.#queue.submit(this.#jobs.push(job) - 1, { delayMs, ...(id && { id, ifPending }) })
    const kept = this.#jobs.find((each) => each.ticket === ticket)
    if (kept === undefined) job.ticket = ticket
    else assert.ok(id !== undefined && kept.id === id && ifPending === 'keep', 'only a duplicate shares a ticket')
    this.#wait(kept ?? job)
  }

  async #cancel(): Promise<void> {
    const id = `id-${this.#below(6)}`
    const before = this.#removals.get(id) ?? 0
    this.#removals.set(id, this.#jobs.length)
    if ((await this.#waiters[0].cancel(id)) === false) this.#removals.set(id, before)
  }

  #wait(job: ModelJob | undefined): void {
    if (!job?.ticket) return

    const endings: Record<string, string> = { JOB_FAILED: 'failed', JOB_REMOVED: 'removed' }
    const waiting = this.#waiters[this.#below(2)].result(job.ticket, { timeoutMs: 10 * WEEK_MS })
    const checked = waiting
      .catch((error) => endings[error.reason] ?? Promise.reject(error))
      .then((ending) => {
        this.#checkEnding(job, ending)
        job.runsAtEnd ??= job.runs
        this.#seen.set(job, (this.#seen.get(job) ?? new Set()).add(ending))
      })
    checked.catch(() => {})
    this.#waits.push(checked)
  }

  #checkEnding(job: ModelJob, ending: string): void {
    const isContested = job.id !== undefined && this.#jobs.indexOf(job) < (this.#removals.get(job.id) ?? 0)
    const mayBeDisplaced = ending === 'removed' && isContested && job.endings.size === 0
    assert.ok(job.endings.has(ending) || mayBeDisplaced, `${job.ticket} ended as ${ending}, not as ${[...job.endings]}`)
  }

  #startWorker(): void {
    const worker = this.#cluster.spawn({ logger: {} })
    const isPlain = this.#hasPlainWorkers && this.#below(2) === 0
    const handle = async ({ value }: Job<number>) => {
      const job = this.#jobs[value]
      const run = ++job.runs
      await worker.sleep(job.plan === 'slow' ? 4000 : this.#below(100))
      if (run === 1 && job.plan === 'throw once') throw new Error('no database')
      if (run === 1 && job.plan === 'postpone') throw new RetryLater({ afterMs: 2500 })
      if (job.plan === 'fail') {
        job.endings.add('failed')
        throw new PermanentError('invalid')
      }
      job.endings.add(isPlain ? 'removed' : `${value} in run ${run}`)
      return `${value} in run ${run}`
    }

    this.#workers.push(worker)
    const queue = isPlain ? worker.kafka.queue<number>('exports') : worker.kafka.queue<number>('exports', options)
    void queue.work(handle, { concurrency: 1 + this.#below(3) })
  }

  #replaceWorker(): void {
    this.#workers.splice(this.#below(this.#workers.length), 1)[0].kill()
    this.#startWorker()
  }

  async #pause(): Promise<void> {
    await this.#queue.pause()
    await this.#submit()
    await this.#cancel()
    await this.#cluster.sleep(3000)
    await this.#queue.resume()
  }

  async #holdForWeeks(): Promise<void> {
    await this.#queue.pause()
    await this.#submit()
    await this.#cluster.sleep(10_000)
    await this.#cluster.skip((1 + this.#below(4)) * WEEK_MS)
    await this.#cancel()
    await this.#restartBroker()
    await this.#queue.resume()
  }

  async #restartBroker(): Promise<void> {
    const broker = this.#cluster.brokers[this.#below(3)]
    broker.kill()
    await this.#cluster.sleep(6000)
    broker.start()
    await this.#cluster.sleep(4000)
  }
}

test('every wait ends with the true outcome of its job', () => {
  const seeds = Array.from({ length: LAST - FIRST + 1 }, (_, index) => FIRST + index)
  return simulateKafka({ config, seeds }, (cluster) => new Scenario(cluster).run())
})
