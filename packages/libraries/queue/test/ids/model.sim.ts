// The model-based test of job ids, schedules and their failures. Handlers trigger most faults, so that these fall
// between a job's release, its retry and its acknowledgement. SIM_LOG=INFO shows the steps.
import assert from 'node:assert/strict'
import type { Prng } from '@odradek/base'
import { PermanentError, RetryLater } from '@odradek/client'
import { type Job, type JobContext, Kafka, type Queue } from '@odradek/queue'
import { sweepSeeds } from '@odradek/testkit'
import { sleep } from '@odradek/world'
import type { SimNode, Simulation } from '@odradek/world/sim'
import { hostOf, PORT, SimCluster } from '../../../../../test/cluster/sim-cluster.ts'
import { FailureLedger } from './failure-ledger.ts'
import { type Action, type Added, type Kind, Model } from './model.ts'

const TOPIC = 'sync.jobs'
const IDS = ['a', 'b', 'c']
const KINDS: readonly Kind[] = ['quick', 'slow', 'slow', 'flaky', 'flaky', 'invalid', 'broken', 'limited']
const STEP_COUNT = 24
const FAULTS_MAX = 3
const DRAIN_MS_MAX = 120_000
const HOUR_MS = 3_600_000
const LOCK_MS = 4000
const ATTEMPTS = 3
const POSTPONE_MS = 700

const simulation = { network: { segmentBytes: [4096, 65_536] } } as const

sweepSeeds(
  'no id overlaps, no job or failure is lost, and no cancelled job runs',
  { seeds: 4, simulation },
  async (sim, seed) => {
    // Two brokers and a separate controller are the cheapest cluster that can change its leader.
    const brokers = seed % 10 === 0 ? 3 : 2
    const options = { brokers, isCombined: brokers === 3, replicationFactor: 1, settings: brokerSettings(brokers) }
    await sim.complete(new Scenario(await SimCluster.start(sim, options)).run())
  }
)

class Scenario {
  readonly #cluster: SimCluster
  readonly #sim: Simulation
  readonly #random: Prng
  readonly #model: Model
  readonly #failures: FailureLedger
  readonly #workers = new Map<SimNode, Kafka>()
  /** The jobs that have thrown `RetryLater`, which each does once, in its last attempt. */
  readonly #postponed = new Set<string>()
  readonly #kafka: Kafka
  readonly #queue: Queue<string>
  /** Jobs without ids that have not finished. They form the backlogs that jobs with ids overtake. */
  readonly #owedOrdinary = new Set<string>()
  #ordinaryCount = 0
  #machines = 0
  #faultsLeft: number
  #isInFault = false
  #isBugFixed = false
  /** The job whose first worker loses its network, and the function that receives that worker. */
  #toCutOff: { readonly name: string; readonly onCut: (node: SimNode) => void } | undefined

  constructor(cluster: SimCluster) {
    this.#model = new Model()
    this.#failures = new FailureLedger()
    this.#cluster = cluster
    this.#sim = cluster.sim
    this.#random = cluster.sim.prng.fork('ids')
    this.#faultsLeft = this.#random.pick([0, 2, FAULTS_MAX, FAULTS_MAX, FAULTS_MAX])
    this.#kafka = this.#connect().kafka
    this.#queue = this.#kafka.queue('sync', { partitions: this.#random.pick([1, 1, 2]) })
  }

  async run(): Promise<void> {
    const random = this.#random
    await this.#queue.setUp()
    // Short segments make new leaders start from a list.
    const ops = [{ name: 'segment.ms', value: String(random.pick([500, 2000, 1e9])) }]
    await this.#kafka.admin().incrementalAlterConfigs([{ type: 'TOPIC', name: TOPIC, ops }])
    for (let left = random.between(1, 2); left > 0; left--) this.#startWorker()

    await this.#queue.add('distant', { id: 'distant', delayMs: 10_000 * HOUR_MS })

    const [pauseStep, cutStep] = [random.below(2 * STEP_COUNT), random.below(3 * STEP_COUNT)]
    for (let step = 0; step < STEP_COUNT; step++) {
      if (step === pauseStep) await this.#pause()
      if (step === cutStep) await this.#cutOffWorker()
      if (random.chance(0.04)) this.#injectFault()
      await this.#takeStep(random.pick(IDS))
      await this.#sleep(random.pick([0, 0, 10, 100, 400]))
    }
    assert.equal((await this.#queue.get('distant')).pending?.value, 'distant')
    await this.#queue.cancel('distant')

    await this.#drain()
    assert.deepEqual([...this.#model.listLost(), ...this.#owedOrdinary], [])
    this.#failures.check()
  }

  /** A night or a month passes. A fault may follow the next write. */
  async #pause(): Promise<void> {
    this.#log('pause')
    this.#sim.jumpWallClocks(this.#random.pick([13, 40 * 24]) * HOUR_MS)
    await this.#sleep(this.#random.pick([0, 600]))
    await this.#add(this.#random.pick(IDS), 'keep')
    await this.#sleep(this.#random.below(20))
    this.#injectFault()
  }

  /** A worker loses its network just before its job throws, and returns after a newer job of the id has finished. */
  async #cutOffWorker(): Promise<void> {
    await this.#until(() => !this.#isInFault)
    this.#isInFault = true
    this.#model.hasHadFault = true
    this.#model.hasHadSplit = true

    const { promise: cut, resolve: onCut } = Promise.withResolvers<SimNode>()
    await this.#add('cut', 'keep', { kind: 'flaky', delayMs: 0 }, ({ name }) => {
      this.#toCutOff = { name, onCut }
    })
    const { name } = await cut
    this.#log(`${name} is cut off`)
    if (this.#workers.size === 1) this.#startWorker()
    // A partition affects only existing hosts.
    this.#sim.network.isolate(name)

    const newer = await this.#add('cut', 'replace', { kind: 'quick', delayMs: 0 })
    await this.#until(() => newer.jobs.size > 0)
    this.#sim.network.heal()
    this.#isInFault = false
  }

  async #add(
    id: string,
    action: Action,
    { kind = this.#random.pick(KINDS), delayMs = this.#random.pick([0, 0, 200, 1500]) } = {},
    onCreated?: (added: Added) => void
  ): Promise<Added> {
    const added = this.#model.create({ id, kind, notBeforeMs: this.#nowMs + delayMs })
    onCreated?.(added)
    const onResolved = this.#model.beginAdd(added, action)
    const onReplaced = action === 'replace' ? this.#failures.beginReplace(id) : undefined
    await this.#queue.add(added.name, { id, delayMs, ifPending: action })
    onReplaced?.()
    onResolved(this.#nowMs)
    return added
  }

  async #cancel(id: string): Promise<void> {
    await this.#queue.cancel(id)
    this.#model.onCancelled(id, this.#nowMs)
    this.#failures.onCancelled(id)
  }

  get #nowMs(): number {
    return this.#sim.wallMs
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.#sim.at(ms, 'sleep', resolve))
  }

  #log(text: string): void {
    this.#sim.node('admin').world.logger.log('INFO', 'scenario', text)
  }

  #connect(): { kafka: Kafka; node: SimNode } {
    const node = this.#sim.node(`client${++this.#machines}`)
    const brokers = this.#cluster.brokers.map(({ id }) => `${hostOf(id)}:${PORT}`)
    return { kafka: new Kafka({ brokers, world: node.world }), node }
  }

  async #takeStep(id: string): Promise<void> {
    const random = this.#random
    const model = this.#model
    const queue = this.#queue
    const step = random.pick([
      ...(['keep', 'keep', 'keep', 'replace', 'replace', 'replace', 'update', 'update'] as const),
      ...(['cancel', 'cancel', 'schedule', 'retryFailed', 'trim', 'ordinary', 'deploy', 'deploy'] as const)
    ])
    this.#log(`${step} ${id}`)

    if (step === 'trim') {
      await queue.trim().catch((error) => assert.ok(model.hasHadFault, error))
    } else if (step === 'deploy') {
      await this.#deploy()
    } else if (step === 'ordinary') {
      const delayMs = random.pick([0, 0, 300])
      const values = Array.from({ length: random.pick([1, 15, 15, 50]) }, () => `ordinary${++this.#ordinaryCount}`)
      for (const value of values) this.#owedOrdinary.add(value)
      await queue.addMany(values.map((value) => ({ value, delayMs })))
    } else if (step === 'retryFailed') {
      await this.#retryFailed()
    } else if (step === 'cancel') {
      await this.#cancel(id)
      const { pending, isRunning } = await queue.get(id)
      if (pending === undefined && !isRunning) model.onIdle(id)
    } else if (step === 'schedule') {
      const everyMs = random.pick([700, 1500])
      const added = model.create({ id, kind: random.pick(['quick', 'flaky']), notBeforeMs: 0, everyMs })
      await queue.schedule(id, added.name, { everyMs })
      model.endSchedules(id, this.#nowMs, added)
    } else {
      await this.#add(id, step)
    }
  }

  /** Replaces all workers, which often falls into a backoff. */
  async #deploy(): Promise<void> {
    if (this.#isInFault) return

    this.#isInFault = true
    const workers = [...this.#workers]
    this.#workers.clear()
    await Promise.all(workers.map(([node, kafka]) => kafka.close().then(() => node.kill())))
    for (const _ of workers) this.#startWorker()
    this.#isInFault = false
  }

  async #retryFailed(): Promise<void> {
    const failed = await this.#queue.listFailed()
    if (failed.length === 0) return

    for (const { id, value, attempts } of failed) {
      const isBroken = this.#model.find(String(value)).kind === 'broken'
      assert.equal(attempts, isBroken ? ATTEMPTS : 1, `the attempts of the failed job ${value}`)
      this.#failures.onListedAsFailed(id)
    }
    const ends = failed.map(({ value }) => this.#model.beginRetry(this.#model.find(String(value))))
    const count = await this.#queue.retryFailed(failed.map(({ id }) => id)).catch((error) => {
      assert.ok(this.#model.hasHadFault, error)
    })
    if (count !== failed.length) return
    for (const end of ends) end()
  }

  /** Ends the schedules, and waits until the queue is empty. */
  async #drain(): Promise<void> {
    const queue = this.#queue
    this.#faultsLeft = 0
    this.#isBugFixed = true
    for (const { id } of await queue.listSchedules()) {
      // A cancellation also removes the pending job, so the jobs that are owed run first.
      await this.#until(() => !this.#model.listLost().some((text) => text.startsWith(id)))
      await this.#cancel(id)
    }

    await this.#until(async () => {
      const { waiting, active, delayed, failed } = await queue.counts()
      if (failed > 0) await this.#retryFailed()
      return waiting + active + delayed + failed === 0
    })
  }

  async #until(isDone: () => boolean | Promise<boolean>): Promise<void> {
    const endMs = this.#nowMs + DRAIN_MS_MAX
    for (let pauseMs = 400; !(await isDone()); pauseMs = Math.min(2 * pauseMs, 3000)) {
      assert.ok(this.#nowMs < endMs, `the queue is stuck, and owes ${this.#model.listLost()}`)
      await this.#sleep(pauseMs)
    }
  }

  #startWorker(): void {
    const { kafka, node } = this.#connect()
    const options = {
      concurrency: this.#random.pick([1, 4]),
      attempts: ATTEMPTS,
      backoff: { initialMs: this.#random.pick([0, 200, 800]) }
    }
    this.#workers.set(node, kafka)
    kafka
      .queue<string>('sync')
      .work((job, context) => this.#handle(node, job, { ...context, backoffMs: options.backoff.initialMs }), options)
      .catch((error) => this.#sim.fail(error))
  }

  async #handle(node: SimNode, job: Job<string>, context: JobContext & { backoffMs: number }): Promise<void> {
    const { attempt, backoffMs } = context
    if (job.customId === undefined) {
      await sleep(node.world, 60)
      return void this.#owedOrdinary.delete(job.value)
    }

    const added = this.#model.find(job.value)
    let onEnd = () => {}
    this.#log(`${node.name} starts attempt ${attempt} of ${job.customId}: ${job.value} (${job.id})`)
    try {
      assert.equal(job.customId, added.id)
      const run = { jobId: job.id, attempt, timestamp: job.timestamp, nowMs: this.#nowMs }
      onEnd = this.#model.onStart(added, {
        ...run,
        postponements: Number(attempt === ATTEMPTS && this.#postponed.has(job.id))
      })
      this.#failures.onStart(run, { hasHadFault: this.#model.hasHadFault, nowMs: run.nowMs })
    } catch (error) {
      this.#sim.fail(error)
    }

    if (this.#random.chance(0.08)) this.#injectFault()
    await sleep(node.world, added.kind === 'slow' ? this.#random.pick([300, 1200]) : 5)
    if (this.#random.chance(0.15)) this.#sim.at(this.#random.below(8), 'a fault', () => this.#injectFault())

    if (this.#toCutOff?.name === added.name) {
      this.#sim.network.isolate(node.name)
      this.#toCutOff.onCut(node)
      this.#toCutOff = undefined
    }

    onEnd()
    const run = { id: added.id, jobId: job.id, attempt }
    if (added.kind === 'limited' && attempt === ATTEMPTS && !this.#postponed.has(job.id)) {
      this.#postponed.add(job.id)
      this.#failures.onPostponed(run, this.#nowMs + POSTPONE_MS)
      throw new RetryLater({ afterMs: POSTPONE_MS })
    }

    const failures = {
      flaky: 1,
      limited: ATTEMPTS - 1,
      broken: this.#isBugFixed ? 0 : ATTEMPTS,
      quick: 0,
      slow: 0,
      invalid: 0
    }
    const isFlaky = attempt <= failures[added.kind]
    const isInvalid = added.kind === 'invalid' && !this.#isBugFixed
    this.#failures.onEnd(run, { hasThrown: isFlaky || isInvalid, dueMs: this.#nowMs + backoffMs })
    if (isFlaky) throw new Error('try again')
    if (isInvalid) throw new PermanentError('a bug')
  }

  #injectFault(): void {
    const sim = this.#sim
    const random = this.#random
    const cluster = this.#cluster
    const leader = cluster.brokers.find(({ id }) => id === cluster.image.partition(TOPIC, 0)?.leader)
    const isCalm = !this.#isInFault && cluster.isInSync && cluster.brokers.every(({ isUp }) => isUp)
    if (this.#faultsLeft === 0 || leader === undefined || !isCalm) return

    const fault = random.pick(['kill', 'kill', 'restart', 'restart', 'isolate', 'kill worker', 'isolate worker'])
    const broker = random.chance(0.8) ? leader : random.pick(cluster.brokers)
    const worker = random.pick([...this.#workers.keys()])
    const durationMs = random.between(100, 2500)
    const afterwards = (end: () => void) =>
      sim.at(durationMs, 'a fault ends', () => {
        this.#isInFault = false
        end()
      })
    this.#log(`fault: ${fault}, broker ${broker.id} or ${worker.name}, for ${durationMs} ms`)
    this.#faultsLeft--
    this.#isInFault = true
    this.#model.hasHadFault = true
    this.#model.hasHadSplit ||= fault.startsWith('isolate')

    if (fault === 'kill') {
      broker.node.kill()
      afterwards(() => broker.boot(broker.node.restart()))
    } else if (fault === 'restart') {
      broker.restartCleanly(100)
      afterwards(() => {})
    } else if (fault === 'kill worker') {
      worker.kill()
      this.#workers.delete(worker)
      afterwards(() => this.#startWorker())
    } else {
      sim.network.isolate(fault === 'isolate' ? broker.node.name : worker.name)
      afterwards(() => sim.network.heal())
    }
  }
}

function brokerSettings(brokers: number): Record<string, string> {
  const minIsr = String(brokers - 1)
  const ofInternalTopics = ['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic'].flatMap(
    (name) => [
      [`${name}.num.partitions`, '1'],
      [`${name}.replication.factor`, String(brokers)]
    ]
  )

  return {
    ...Object.fromEntries(ofInternalTopics),
    'default.replication.factor': String(brokers),
    'min.insync.replicas': minIsr,
    'transaction.state.log.min.isr': minIsr,
    'share.coordinator.state.topic.min.isr': minIsr,
    'broker.session.timeout.ms': '1500',
    'metadata.max.idle.interval.ms': '0',
    'group.share.min.record.lock.duration.ms': String(LOCK_MS),
    'group.share.record.lock.duration.ms': String(LOCK_MS)
  }
}
