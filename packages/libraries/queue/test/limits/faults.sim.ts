// A limited queue through pauses, leader changes and dead workers. The seed chooses the limits and the steps, and the
// called service checks the rules. `SEEDS=1-200` runs more seeds.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Queue, type SimulatedKafka, type SimulatedProcess, simulateKafka } from 'odradek'
import { countInWindow, Service } from './service.ts'

const [FIRST, LAST = FIRST] = (process.env.SEEDS ?? '1-2').split('-').map(Number)
const config = { 'offsets.topic.num.partitions': 1, 'share.coordinator.state.topic.num.partitions': 1 }
/** The longest delay of the simulated network, between the leader and the start of a job. */
const TRANSIT_MS = 500
const JOBS = 100
const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const WINDOWS_MS = [HOUR_MS, DAY_MS, 1000, 31 * DAY_MS, 10_000, 60_000]
const seeds = Array.from({ length: LAST - FIRST + 1 }, (_, index) => FIRST + index)

class Scenario {
  readonly #cluster: SimulatedKafka
  readonly #admin
  readonly #queue: Queue<number>
  readonly #service: Service
  readonly #workers: SimulatedProcess[] = []
  readonly #finished = new Set<number>()
  readonly #cancelled = new Set<number>()
  #added = 0
  #state: number

  constructor(cluster: SimulatedKafka) {
    const kafka = cluster.kafka({ logger: {} })
    this.#cluster = cluster
    this.#admin = kafka.admin()
    this.#queue = kafka.queue('sms')
    this.#service = new Service(cluster)
    this.#state = cluster.seed * 7919
  }

  #below(bound: number): number {
    this.#state = (this.#state * 48_271) % 2_147_483_647
    return this.#state % bound
  }

  async run(): Promise<void> {
    const { sleep } = this.#cluster
    const concurrency = 1 + this.#below(4)
    const rate = { jobs: 4 + this.#below(8), perMs: 2000 + this.#below(2000) }
    await this.#queue.setLimits({ concurrency, rate })
    const ids = Array.from({ length: JOBS }, (_, value) => ({ value, ...(value % 3 === 0 && { id: `id-${value}` }) }))
    await this.#queue.addMany(ids)
    for (let worker = 0; worker < 3; worker++) this.#startWorker()

    const steps = [() => this.#pause(), () => this.#replaceWorker(), () => this.#restartLeader()]
    for (let step = 0; step < 6; step++) {
      await sleep(500 + this.#below(4000))
      await steps[(step + this.#below(2)) % steps.length]()
    }
    for (let round = 0; round < 300 && this.#finished.size < JOBS; round++) await sleep(1000)

    const { calls, runningMax } = this.#service
    assert.equal(this.#finished.size, JOBS)
    assert.ok(runningMax <= concurrency, `${runningMax} jobs ran at once, not ${concurrency}`)
    assert.ok(countInWindow(calls, rate.perMs - TRANSIT_MS) <= rate.jobs)
    // A backlog waits during these calls. Missed starts of half a second are made up, and transit times differ.
    const paced = calls.slice(0, JOBS - 2 * rate.jobs)
    assert.ok(countInWindow(paced, 100) <= 2 + Math.ceil((rate.jobs * 600) / rate.perMs), 'a backlog is paced')
  }

  /** Restarts are more frequent than a long window. After each step, no job may wait while the window has room. */
  async runQuota(): Promise<void> {
    const { seed, sleep, skip } = this.#cluster
    const rate = { jobs: [1, 3, 12][this.#below(3)], perMs: WINDOWS_MS[seed % WINDOWS_MS.length] }
    await this.#queue.setLimits({ rate })
    for (let worker = 0; worker < 2; worker++) this.#startWorker()

    for (let step = 0; step < 7; step++) {
      await this.#addJobs(1 + this.#below(rate.jobs))
      await this.#expectFullUse(rate)

      const isPaused = this.#below(4) === 0
      if (isPaused) await this.#queue.pause()
      await sleep(2000)
      const started = this.#service.calls.length
      if (isPaused || (rate.perMs >= HOUR_MS && this.#isFull(rate.jobs, rate.perMs - 60_000))) await this.#cancelSome()
      if (this.#below(3) === 0) this.#replaceWorker()
      await this.#restartLeader()
      await skip(isPaused ? (1 + this.#below(6)) * 7 * DAY_MS : (rate.perMs * (10 + this.#below(60))) / 100)
      if (!isPaused) continue

      await sleep(10_000)
      assert.equal(this.#service.calls.length, started, 'no job starts during a pause')
      await this.#queue.resume()
    }
    await this.#expectFullUse(rate)

    const { calls } = this.#service
    assert.ok(countInWindow(calls, rate.perMs - TRANSIT_MS) <= rate.jobs, 'the rate is never exceeded')
    assert.deepEqual(
      calls.filter(({ value }) => this.#cancelled.has(value)),
      []
    )
  }

  async #addJobs(count: number): Promise<void> {
    const values = Array.from({ length: count }, () => this.#added++)
    await this.#queue.addMany(values.map((value) => ({ value, ...(value % 2 === 1 && { id: `id-${value}` }) })))
  }

  async #cancelSome(): Promise<void> {
    for (let value = 1; value < this.#added; value += 2) {
      if (this.#service.calls.some((call) => call.value === value) || this.#below(2) === 0) continue
      await this.#queue.cancel(`id-${value}`)
      this.#cancelled.add(value)
    }
  }

  #isFull(jobs: number, windowMs: number): boolean {
    return this.#service.calls.filter(({ startMs }) => startMs > this.#cluster.now() - windowMs).length >= jobs
  }

  async #expectFullUse({ jobs, perMs }: { readonly jobs: number; readonly perMs: number }): Promise<void> {
    const isDone = () => this.#finished.size + this.#cancelled.size >= this.#added
    const windowMs = perMs / 0.98 + TRANSIT_MS
    // More jobs wait than the window allows, and the last start is at most one even share of its rest ago.
    const isPaced = () => {
      const nowMs = this.#cluster.now()
      const starts = this.#service.calls.map(({ startMs }) => startMs).filter((ms) => ms > nowMs - windowMs)
      const [waiting, unused] = [this.#added - this.#finished.size - this.#cancelled.size, jobs - starts.length]
      return waiting > unused && nowMs - Math.max(...starts) < windowMs / (unused + 1)
    }
    for (let round = 0; !isDone() && !this.#isFull(jobs, windowMs) && !isPaced(); round++) {
      assert.ok(round < 120, `jobs wait although the rate of ${jobs} in ${perMs} ms has room`)
      await this.#cluster.sleep(500)
    }
  }

  #startWorker(): void {
    const worker = this.#cluster.spawn({ logger: {} })
    this.#workers.push(worker)
    void worker.kafka.queue<number>('sms').work(
      async ({ value }, { signal }) => {
        const fails = this.#below(8) === 0
        await this.#service.call({ value, jobMs: 1 + this.#below(600), worker, signal })
        await worker.sleep(0)
        if (fails) throw new Error('no gateway')
        this.#finished.add(value)
      },
      { concurrency: 1 + this.#below(3), attempts: 20, backoff: { initialMs: 500, maxMs: 500 } }
    )
  }

  #replaceWorker(): void {
    const [worker] = this.#workers.splice(this.#below(this.#workers.length), 1)
    worker.kill()
    this.#service.onKilled(worker)
    this.#startWorker()
  }

  async #pause(): Promise<void> {
    await this.#queue.pause()
    await this.#cluster.sleep(TRANSIT_MS)
    const started = this.#service.calls.length
    await (this.#below(2) === 0 ? this.#restartLeader() : this.#cluster.sleep(3000))
    assert.equal(this.#service.calls.length, started, 'no job starts during a pause')
    await this.#queue.resume()
  }

  async #restartLeader(): Promise<void> {
    const { brokers, sleep } = this.#cluster
    const [{ partitions }] = (await this.#admin.describeTopics(['sms.jobs'])).values()
    const leader = brokers.find(({ id }) => id === partitions[0].leader?.id)
    leader?.kill()
    await sleep(6000)
    leader?.start()
    await sleep(4000)
  }
}

test('the limits and pauses of a queue hold through faults, and every job finishes', () => {
  return simulateKafka({ config, seeds }, (cluster) => new Scenario(cluster).run())
})

test('a rate is fully usable and never exceeded, through restarts, long pauses and cancellations', async () => {
  for (const seed of seeds) {
    const options = { config, seeds: [seed], brokers: seed % 5 === 0 ? 3 : 1 }
    await simulateKafka(options, (cluster) => new Scenario(cluster).runQuota())
  }
})

test('a leader that has stalled spends no start on a fetch that has timed out meanwhile', () => {
  return simulateKafka({ config, seeds, brokers: 1 }, async ({ brokers: [broker], kafka, skip, sleep }) => {
    const queue = kafka({ logger: {} }).queue<number>('sms')
    await queue.setLimits({ rate: { jobs: 1, perMs: HOUR_MS } })
    await queue.addMany(Array.from({ length: 10 }, (_, value) => ({ value })))
    let started = 0
    for (let worker = 0; worker < 6; worker++) void queue.work(() => void started++)
    await sleep(2000)

    // After a restart, the jobs are read from the disk. One fetch can then get the start that another has stored.
    broker.kill()
    broker.start()
    await sleep(20_000)
    for (let hour = 1; hour <= 4; hour++) {
      // The broker runs again before it learns that the workers have closed their connections.
      broker.cutOff()
      await skip(2 * HOUR_MS)
      broker.rejoin()
      await sleep(10_000)
      assert.equal(started, 1 + hour)
    }
  })
})
