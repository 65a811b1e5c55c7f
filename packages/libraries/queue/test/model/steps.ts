// What people and machines do to a queue.
import assert from 'node:assert/strict'
import { string, type Transaction } from '@odradek/client'
import type { JobOptions } from '@odradek/queue'
import type { JobKind, ModelJob } from './model.ts'
import { draw, JOBS, QUEUE } from './programs.ts'
import type { Scenario } from './scenario.ts'

export interface Step {
  readonly weight: number
  readonly applies?: (scenario: Scenario) => boolean
  /** A KafkaError is a refusal. */
  readonly run: (scenario: Scenario) => Promise<unknown>
}

const hasFaults = (scenario: Scenario) => scenario.hasFaults
const exists = (scenario: Scenario) => scenario.cluster.image.topic(JOBS.name) !== undefined
const isQueue = (scenario: Scenario) => scenario.queue !== undefined && exists(scenario)
const isCalm = (scenario: Scenario) =>
  scenario.nowMs > Math.max(scenario.model.disturbedUntilMs, scenario.model.databaseBackAtMs)
const isUnlimited = (scenario: Scenario) => !scenario.model.mayBeLimited
const canLimit = ({ operator, cluster }: Scenario) =>
  operator !== undefined && cluster.image.topic(JOBS.name)?.partitions.size === 1
const countJobs = (scenario: Scenario, kind: JobKind) =>
  [...scenario.model.jobs.values()].filter((job) => job.kind === kind).length

export const STEPS: Record<string, Step> = {
  'add a few jobs': { weight: 4, run: (scenario) => add(scenario, drawKinds(scenario), { mayDelay: true }) },
  'add a backlog': {
    weight: 2,
    run: (scenario) => add(scenario, scenario.random.pick([repeat('slow', 20), repeat('quick', 130)]))
  },
  'add a long job': {
    weight: 1,
    applies: (scenario) => countJobs(scenario, 'long') < 2,
    run: (scenario) => add(scenario, ['long'])
  },
  'add killers among others': {
    weight: 2,
    applies: (scenario) => scenario.hasFaults && countJobs(scenario, 'killer') === 0,
    run: (scenario) =>
      add(
        scenario,
        scenario.random.shuffle([...repeat('killer', scenario.random.between(1, 3)), 'slow', ...repeat('quick', 6)])
      )
  },
  'add in a transaction': { weight: 2, run: addInTransaction },
  'delay jobs after changes': { weight: 4, applies: ({ changes }) => changes !== undefined, run: delayAfterChanges },
  'start a worker': {
    weight: 3,
    applies: (scenario) => scenario.workers.size < 3,
    run: async (scenario) => scenario.startWorker()
  },
  'stop all workers': { weight: 1, run: (scenario) => scenario.stopWorkers() },
  'deploy with other options': { weight: 2, run: deploy },
  'deploy during backoff': { weight: 4, applies: (scenario) => scenario.style !== 'stream', run: deployDuringBackoff },
  'lose the database': { weight: 2, run: loseDatabase },
  'wait beyond retention': { weight: 1, run: (scenario) => scenario.sleep(7000) },
  'add a partition': { weight: 1, applies: (scenario) => exists(scenario) && isUnlimited(scenario), run: addPartition },
  'pause the queue': { weight: 6, applies: ({ operator }) => operator !== undefined, run: pauseQueue },
  'change the limits': { weight: 8, applies: canLimit, run: changeLimits },
  'pass a long job': {
    weight: 2,
    applies: (scenario) =>
      scenario.style !== 'stream' && isCalm(scenario) && isUnlimited(scenario) && countJobs(scenario, 'long') < 2,
    run: passLongJob
  },
  'pass jobs that wait for a retry': {
    weight: 2,
    applies: (scenario) => scenario.style === 'run' && isCalm(scenario) && countJobs(scenario, 'broken') < 100,
    run: passRetries
  },
  'kill a worker': {
    weight: 2,
    applies: (scenario) => scenario.hasFaults && scenario.workers.size > 0,
    run: killWorker
  },
  'upset a broker': { weight: 2, applies: hasFaults, run: upsetBroker },
  'retry failed jobs': { weight: 3, applies: isQueue, run: retryFailed },
  'remove a failed job': { weight: 1, applies: isQueue, run: removeFailed },
  trim: { weight: 1, applies: isQueue, run: async (scenario) => scenario.queue?.trim() },
  "take stock without the group's settings": {
    weight: 1,
    applies: (scenario) => isQueue(scenario) && !scenario.hasFaults,
    run: (scenario) => removeGroupSettings(scenario).then(() => takeStock(scenario))
  },
  'take stock': { weight: 2, applies: (scenario) => isQueue(scenario) && !scenario.hasFaults, run: takeStock }
}

function repeat(kind: JobKind, length: number): JobKind[] {
  return Array.from({ length }, () => kind)
}

function drawKinds({ random, style }: Scenario): JobKind[] {
  const kinds: JobKind[] = ['quick', 'quick', 'slow']
  if (style !== 'stream') kinds.push('broken')
  if (style === 'queue' || style === 'run with dead letters') kinds.push('invalid')
  if (style === 'queue') kinds.push('limited')
  return Array.from({ length: random.between(1, 5) }, () => random.pick(kinds))
}

interface Adding {
  readonly mayDelay?: boolean
  readonly mustDelay?: boolean
  readonly transaction?: Transaction
}

export async function add(
  scenario: Scenario,
  kinds: JobKind[],
  { mayDelay, mustDelay, transaction }: Adding = {}
): Promise<ModelJob[]> {
  const { random, model, queue, nowMs } = scenario
  const timings = mustDelay ? ['delayMs', 'delayMs', 'at'] : ['now', 'now', 'delayMs', 'at']
  const timing = mayDelay || mustDelay ? random.pick(timings) : 'now'
  const delayMs = timing === 'now' ? 0 : random.between(1, 12_000)
  const jobs = kinds.map((kind) => model.create(kind, nowMs + delayMs))

  const entries = jobs.map(({ name }) => ({
    value: name,
    ...draw<Omit<JobOptions, 'id' | 'ifPending' | 'priority' | 'group' | 'batch' | 'isLast'>>(random, {
      key: [undefined, name],
      headers: [undefined, { trace: name }],
      delayMs: [timing === 'delayMs' ? delayMs : undefined],
      at: [timing === 'at' ? nowMs + delayMs : undefined]
    })
  }))

  if (queue === undefined) {
    const headers = timing === 'now' ? undefined : { deliverAt: String(nowMs + delayMs) }
    await (transaction ?? scenario.producer).sendBatch(
      JOBS,
      entries.map(({ key, value }) => ({ key, value, headers }))
    )
  } else if (random.chance(0.5)) {
    await queue.addMany(entries, { transaction })
  } else {
    await Promise.all(entries.map(({ value, ...options }) => queue.add(value, { ...options, transaction })))
  }

  if (transaction === undefined) setFate(jobs, 'added')
  return jobs
}

function setFate(jobs: readonly ModelJob[], fate: ModelJob['fate']): void {
  for (const job of jobs) job.fate = fate
}

async function addInTransaction(scenario: Scenario): Promise<void> {
  await using producer = scenario.kafka.producer({ transactionalId: 'application' })
  const changeOfMind = scenario.random.chance(0.4) ? new Error('the order is cancelled') : undefined

  try {
    const committed = await producer.transaction(async (transaction) => {
      const jobs = await add(scenario, drawKinds(scenario), { mayDelay: true, transaction })
      await scenario.sleep(scenario.random.below(500))
      assert.ok(
        jobs.every((job) => job.firstStartMs === undefined),
        'no job runs before its commit'
      )
      if (changeOfMind === undefined) return jobs

      setFate(jobs, 'aborted')
      throw changeOfMind
    })
    setFate(committed, 'added')
  } catch (error) {
    if (error !== changeOfMind) throw error
  }
}

/** Each change follows an add, whose check of the topic and the clock it outdates. */
async function delayAfterChanges(scenario: Scenario): Promise<void> {
  const { admin, application, model, random } = scenario
  const addDelayed = (count: number, transaction?: Transaction) =>
    add(scenario, repeat('quick', count), { mustDelay: true, transaction })

  if (model.jobs.size === 0) {
    setFate([...(await addDelayed(1)), ...(await addDelayed(1))], 'removed')
    await admin.deleteTopics([JOBS.name])
    await addDelayed(1)
    scenario.startWorker(10)
  }

  await using producer = scenario.kafka.producer({ transactionalId: 'application' })
  const ways = [
    () => addDelayed(1),
    () => addDelayed(3),
    async () => setFate(await producer.transaction((transaction) => addDelayed(2, transaction)), 'added')
  ]
  const ops = [{ name: 'odradek.deliver.at.enable', value: 'false' }]
  for (const change of random.shuffle(['setting', 'setting', 'clock'])) {
    await scenario.sleep(1100)
    await addDelayed(1)
    if (change === 'clock') application.clockOffsetMs = -random.pick([200, 5000, 3_600_000])
    else await admin.incrementalAlterConfigs([{ type: 'TOPIC', name: JOBS.name, ops }])

    try {
      await random.pick(change === 'clock' ? ways.slice(0, 1) : ways)()
      await random.pick(ways)()
    } finally {
      application.clockOffsetMs = 0
    }
  }
}

async function deploy(scenario: Scenario): Promise<void> {
  const { random } = scenario
  for (let left = random.pick([1, 1, 6]); left > 0; left--) {
    const [oldest] = scenario.workers
    const stopping = oldest?.stop()
    if (random.chance(0.5)) await stopping

    scenario.startWorker()
    await stopping
    await scenario.sleep(random.below(700))
  }
}

async function deployDuringBackoff(scenario: Scenario): Promise<void> {
  if (scenario.workers.size === 0) scenario.startWorker()
  if (scenario.style === 'queue') await add(scenario, ['limited'])
  await loseDatabase(scenario)
  await scenario.sleep(400)
  await scenario.stopWorkers()
  scenario.startWorker()
}

/** Programs are deployed, and machines fail, while the queue is paused. */
async function pauseQueue(scenario: Scenario): Promise<void> {
  const { operator, random, model } = scenario
  assert.ok(operator)
  if (scenario.workers.size === 0) scenario.startWorker()
  await add(scenario, [...drawKinds(scenario), ...repeat('slow', 5)], { mayDelay: true })
  await scenario.sleep(random.below(1500))

  const forMs = random.pick([undefined, 3000, 20_000])
  const untilMs = scenario.nowMs + (forMs ?? Infinity)
  await operator.pause({ forMs })
  const earlierWorkers = new Set(Array.from(scenario.workers, ({ node }) => node))
  model.pause = { untilMs, earlierJobs: new Set(model.jobs.values()), earlierWorkers }

  await add(scenario, drawKinds(scenario))
  if (scenario.hasFaults) await upsetBroker(scenario)
  if (canLimit(scenario)) await changeLimits(scenario)
  await using administrator = scenario.connect('administrator').kafka
  await administrator.queue(QUEUE).setUp()
  await deploy(scenario)
  await scenario.sleep(random.pick([2000, 8000]))
  if (forMs !== undefined) return scenario.sleep(Math.max(0, untilMs - scenario.nowMs))

  model.pause = undefined
  await operator.resume()
}

async function changeLimits({ operator, random, model }: Scenario): Promise<void> {
  const concurrency = random.pick([null, 2, 5])
  const rate = random.pick([null, { jobs: 20, perMs: 1000 }, { jobs: 60, perMs: 5000 }])
  model.mayBeLimited = true
  await operator?.setLimits({ concurrency, rate })
  model.mayBeLimited = concurrency !== null || rate !== null
}

async function loseDatabase(scenario: Scenario): Promise<void> {
  const { model, random, nowMs } = scenario
  model.databaseBackAtMs = nowMs + random.between(500, model.waitsForDatabase ? 40_000 : 4000)
  await add(scenario, repeat('quick', 5))
}

async function addPartition({ admin }: Scenario): Promise<void> {
  const [{ partitions }] = (await admin.describeTopics([JOBS])).values()
  await admin.createPartitions({ [JOBS.name]: { totalCount: partitions.length + 1 } })
}

async function passLongJob(scenario: Scenario): Promise<void> {
  scenario.startWorker(20)
  await add(scenario, ['long'])
  await scenario.sleep(1000)
  await passWindow(scenario)
  if (scenario.hasFaults && scenario.random.chance(0.5)) killAllWorkers(scenario)
}

async function passRetries(scenario: Scenario): Promise<void> {
  scenario.startWorker(20)
  await add(scenario, repeat('broken', 105))
  await passWindow(scenario)
  if (scenario.hasFaults && scenario.random.chance(0.5)) killAllWorkers(scenario)
}

function killAllWorkers({ workers, model }: Scenario): void {
  model.faults++
  for (const worker of [...workers]) worker.crash()
}

/** These are more jobs than the broker's window of locks has room for. */
async function passWindow(scenario: Scenario): Promise<void> {
  const jobs = await add(scenario, repeat('quick', 130))

  // The limit leaves time for the open transaction of a killed caller to expire.
  const countWaiting = () => jobs.filter(({ finishes }) => finishes === 0).length
  const untilMs = scenario.nowMs + (scenario.queue === undefined ? 12_000 : 25_000)
  while (countWaiting() > 0 && scenario.nowMs < untilMs) await scenario.sleep(250)

  // A job in its last run has its worker to itself for a minute. That is its eighth delivery in a queue, else its
  // fourth.
  const { unfinished, faults, disturbedUntilMs } = scenario.model
  const lostMin = scenario.queue === undefined ? 3 : 7
  const mayBeInLastRun = unfinished.some(
    ({ kind, faultsBefore }) => kind === 'long' && faults - faultsBefore >= lostMin
  )
  if (scenario.nowMs > disturbedUntilMs && !mayBeInLastRun)
    assert.equal(countWaiting(), 0, 'quick jobs wait although handlers are free')
}

async function killWorker(scenario: Scenario): Promise<void> {
  const worker = scenario.random.pick([...scenario.workers])
  scenario.model.faults++
  if (scenario.random.chance(0.3)) worker.node.losePower()
  worker.crash()
}

/** The fault goes on during the next steps. */
async function upsetBroker(scenario: Scenario): Promise<void> {
  const { sim, random, cluster, model } = scenario
  while (!cluster.brokers.every(({ isUp }) => isUp)) await scenario.sleep(250)

  const broker = random.pick(cluster.brokers)
  const { node } = broker
  const durationMs = random.between(100, 5000)
  const afterwards = (end: () => void) => sim.at(durationMs, 'a fault ends', end)
  model.faults++
  model.disturb(scenario.nowMs + durationMs)

  switch (random.pick(['kill', 'restart', 'pause', 'isolate', 'reset'])) {
    case 'kill':
      node.kill()
      afterwards(() => broker.boot(node.restart()))
      break
    case 'restart':
      broker.restartCleanly(durationMs)
      break
    case 'pause':
      node.suspend()
      afterwards(() => node.resume())
      break
    case 'isolate':
      sim.network.isolate(node.name)
      afterwards(() => sim.network.heal())
      break
    default:
      for (const worker of scenario.workers) sim.network.resetConnections(node.name, worker.node.name)
  }
}

/** One or two operators retry at about the same time, and either may be killed on the way. */
export async function retryFailed(scenario: Scenario): Promise<void> {
  const { random, queue } = scenario
  assert.ok(queue)
  await scenario.readKept()
  const ids = (await queue.listFailed()).map(({ id }) => id)

  const operate = async (): Promise<void> => {
    await scenario.sleep(random.below(30))
    const { kafka, node } = scenario.connect('operator')
    const selection = random.chance(0.5) ? 'all' : ids.filter(() => random.chance(0.7))
    const retrying = kafka.queue(QUEUE, { value: string() }).retryFailed(selection)
    const isKilled = random.chance(0.25)
    await (isKilled ? Promise.race([retrying, scenario.sleep(random.below(120))]) : retrying).finally(() => node.kill())
    if (isKilled) return

    const wanted = selection === 'all' ? ids : selection
    const left = (await queue.listFailed()).filter(({ id }) => wanted.includes(id))
    const unexcused = left.filter(({ value }) => !scenario.model.mayRepeat(scenario.model.find(String(value))))
    assert.deepEqual(unexcused, [], 'retried jobs are not failed')
  }
  await Promise.all(Array.from({ length: random.between(1, 2) }, operate))
}

async function removeFailed({ queue, model, random }: Scenario): Promise<void> {
  assert.ok(queue)
  const failed = await queue.listFailed()
  if (failed.length === 0) return

  const { id, value } = random.pick(failed)
  const job = model.find(String(value))
  job.fate = 'inDoubt'
  const count = await queue.removeFailed([id])
  job.fate = count === 1 ? 'removed' : 'added'
}

/** An operator resets the group's settings. The next worker sets them again. */
async function removeGroupSettings(scenario: Scenario): Promise<void> {
  await scenario.stopWorkers()
  const ops = ['share.auto.offset.reset', 'share.isolation.level'].map((name) => ({ name, op: 'DELETE' }) as const)
  await scenario.admin.incrementalAlterConfigs([{ type: 'GROUP', name: JOBS.name, ops }])
}

/** Without workers, each unfinished job is in exactly one list. */
async function takeStock(scenario: Scenario): Promise<void> {
  const { queue, model } = scenario
  assert.ok(queue)
  await scenario.stopWorkers()
  await scenario.sleep(600)

  // A job that becomes due between the two calls is in both lists.
  const failed = (await scenario.readKept()).map(({ name }) => name)
  const delayed = (await queue.listDelayed({ limit: 10_000 })).map(({ value }) => value)
  const waiting = (await queue.listWaiting({ limit: 10_000 })).map(({ value }) => value)
  const listed = [...failed, ...delayed.filter((name) => !waiting.includes(name)), ...waiting]
  assert.deepEqual(listed.sort(), model.unfinished.map(({ name }) => name).sort(), 'the lists have the unfinished jobs')

  const counts = await queue.counts()
  assert.equal(counts.failed, failed.length)
  assert.equal(counts.waiting + counts.delayed + counts.failed, listed.length, 'the counts agree with the lists')
  scenario.startWorker()
}
