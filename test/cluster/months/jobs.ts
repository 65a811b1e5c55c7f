// A queue with schedules and workers that crash, and a topic whose delayed records outlast its retention.
import assert from 'node:assert/strict'
import type { Kafka } from '@odradek/queue'
import { sleep } from '@odradek/world'
import type { SimNode } from '@odradek/world/sim'
import { QueueOperator } from './queue-operator.ts'
import { assertReadable } from './records.ts'
import { DAY_MS, type Scenario, type Workload } from './scenario.ts'

const QUEUE = 'mail'
const DELAYED = 'reminders'

/** Every acknowledged job runs, and none before its time or during a pause. */
export async function startQueue(scenario: Scenario): Promise<Workload> {
  const { random, sim, clockErrors } = scenario
  const { pendingJobs } = scenario.oracle
  const queue = scenario.kafka.queue<string>(QUEUE)
  await queue.setUp()
  const operator = new QueueOperator(scenario, queue)

  const dueTimes = new Map<string, number>()
  const lastRuns = new Map<string, number>()
  const schedules: string[] = []
  let worker: { kafka: Kafka; node: SimNode } | undefined
  let finishedMs = 0

  async function addJob(): Promise<void> {
    const name = `job#${scenario.nextNumber()};`
    await operator.precede(name)
    const delayMs = random.chance(0.7) ? scenario.drawPauseMs() : undefined
    dueTimes.set(name, sim.wallMs + (delayMs ?? 0))
    await queue.add(name, { delayMs, id: random.chance(0.5) ? `id ${scenario.nextNumber()}` : undefined })
    if (!lastRuns.has(name)) pendingJobs.add(name)
  }

  async function addSchedule(): Promise<void> {
    if (schedules.length === 2) return addJob()
    const name = `schedule#${scenario.nextNumber()};`
    await queue.schedule(`id ${schedules.length}x`, name, random.pick([{ cron: '0 9 * * *' }, { everyMs: 7 * DAY_MS }]))
    schedules.push(name)
    pendingJobs.add(name)
  }

  function startWorker({ kafka, node } = scenario.connect()): void {
    worker = { kafka, node }
    const run = async ({ value: name }: { value: string }): Promise<void> => {
      const earlyMs = (dueTimes.get(name) ?? 0) - sim.wallMs
      if (earlyMs > clockErrors.aheadMs + clockErrors.behindMs) sim.fail(new Error(`${name} ran ${earlyMs} ms early`))
      operator.checkStart(name, node)
      await sleep(node.world, 100)
      lastRuns.set(name, sim.wallMs)
      if (dueTimes.has(name)) pendingJobs.delete(name)
    }
    const working = kafka.queue<string>(QUEUE).work(run, { concurrency: 4 })
    working.catch((error) => sim.fail(error))
  }

  async function startOrStopWorker(): Promise<void> {
    if (worker === undefined) {
      const client = scenario.connect()
      await operator.precede(client.node)
      return startWorker(client)
    }
    if (random.chance(0.5)) await worker.kafka.close()
    worker.node.kill()
    worker = undefined
  }

  async function trimQueue(): Promise<void> {
    await queue.trim()
  }

  /** Every clock is correct again, and the leader notices that within a minute. */
  async function assertNoScheduleIsSuspended(): Promise<void> {
    for (let waitedMs = 0; ; waitedMs += 10_000) {
      const suspended = (await queue.listSchedules()).filter(
        ({ everyMs = DAY_MS, nextRunAt }) => nextRunAt > sim.wallMs + 2 * everyMs
      )
      if (suspended.length === 0) return
      assert.ok(waitedMs <= 60_000, `the schedules ${JSON.stringify(suspended)} are suspended`)
      await scenario.sleep(10_000)
    }
  }

  async function verify(): Promise<void> {
    if (worker === undefined) startWorker()
    await scenario.until('all jobs have run', () => [...dueTimes.keys()].every((name) => lastRuns.has(name)))
    assert.equal((await queue.listSchedules()).length, schedules.length, 'the number of schedules')

    const hasRun = (name: string) => (lastRuns.get(name) ?? 0) > finishedMs
    await scenario.until('all schedules have run', () => schedules.every(hasRun))
  }

  return {
    steps: [addJob, addJob, addJob, addSchedule, startOrStopWorker, trimQueue],
    async finish() {
      await operator.finish()
      await assertNoScheduleIsSuspended()
      finishedMs = sim.wallMs
    },
    verify
  }
}

/** Every acknowledged record is delivered once, and none before its time. */
export async function startDelayedRecords(scenario: Scenario): Promise<Workload> {
  const { sim, oracle, producer, clockErrors } = scenario
  const configs = { 'odradek.deliver.at.enable': 'true', 'cleanup.policy': 'delete' }
  await scenario.admin.createTopics([{ name: DELAYED, configs }])
  const dueTimes = new Map<string, number>()

  async function sendDelayedRecord(): Promise<void> {
    const [name, dueMs] = [`job#${scenario.nextNumber()};`, sim.wallMs + scenario.drawPauseMs()]
    await producer.send(DELAYED, { key: name, value: name, headers: { deliverAt: String(dueMs) } })
    dueTimes.set(name, dueMs)
    oracle.pendingJobs.add(name)
  }

  async function verify(): Promise<void> {
    const { entries, lastByKey } = oracle.ledger(DELAYED)
    await scenario.until('all records are delivered', () => [...dueTimes.keys()].every((name) => lastByKey.has(name)))

    const delivered = [...entries.values()].filter(({ kind }) => kind === 'data')
    assert.deepEqual(delivered.map(({ key }) => key).sort(), [...dueTimes.keys()].sort(), 'the delivered records')
    for (const { key, committedMs } of delivered)
      assert.ok(committedMs + clockErrors.aheadMs >= Number(dueTimes.get(String(key))), `${key} came early`)
    await assertReadable(scenario, DELAYED)
  }

  return { steps: [sendDelayedRecord, sendDelayedRecord], verify }
}
