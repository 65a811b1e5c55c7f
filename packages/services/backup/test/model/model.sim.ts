// Weeks of normal operation, with backups, pruning and restores through the public interface. A refusal or a warning
// that the model does not predict fails the test, just as a wrong record does.
//
// Odd seeds use the old transaction protocol, and every eleventh seed is five times as long.
// packages/services/backup/test/crashes.sim.ts adds replication, concurrent load and crashes.
import assert from 'node:assert/strict'
import { backUp, type Job, openArchive, prune, type RestoreOptions, restore, verify } from '@odradek/backup'
import { OdradekError } from '@odradek/base'
import { Admin, Cluster } from '@odradek/client/internal'
import { sweepSeeds } from '@odradek/testkit'
import { CALM, type SimulatedCluster } from '@odradek/testkit/cluster'
import { DAY_MS, RETENTION_MS, TOPICS } from './model.ts'
import { registerSchema, schemaText, startCluster, Workload } from './workload.ts'

const POLICIES = [{ count: 2 }, { count: 3 }, { ageMs: 9.75 * DAY_MS }, { count: 2, ageMs: 1.75 * DAY_MS }]
const isRefusal = (error: unknown): boolean => error instanceof OdradekError && error.code === 'BACKUP_REFUSED'

class Operator {
  readonly #workload: Workload
  #cluster: SimulatedCluster
  #job: Job
  #copyCount = 0

  constructor(workload: Workload) {
    this.#workload = workload
    this.#cluster = workload.cluster
    this.#job = this.#connect()
  }

  async run({ stepCount, hasRecovery }: { stepCount: number; hasRecovery: boolean }): Promise<void> {
    const workload = this.#workload
    const { random } = workload
    const steps: [weight: number, run: () => Promise<void>][] = [
      [4, () => workload.passTime(random.pick([DAY_MS / 24, DAY_MS, 2 * DAY_MS, 7 * DAY_MS]))],
      [3, () => workload.transact(async () => (random.chance(0.15) ? await this.#backUp() : undefined))],
      [1, () => workload.addJob()],
      [1, () => workload.drainQueue()],
      [1, () => workload.evolveSchema()],
      [1, () => workload.restart()],
      [2, () => this.#backUp()],
      [1, () => this.#prune()],
      [1, () => this.#restoreCopy()]
    ]
    const weighted = steps.flatMap(([weight, run]) => Array.from({ length: weight }, () => run))

    await this.#backUp()
    for (let step = 0; step < stepCount; step++) {
      workload.addMoment()
      await random.pick(weighted)()
    }
    workload.addMoment()
    if (hasRecovery) await workload.restart({ isRecovery: true })
    await this.#backUp()
    await this.#restoreCopy()
    await (random.chance(0.6) ? this.#restoreDeletedTopic() : this.#restoreIntoNewCluster())
  }

  #connect(): Job {
    const { world } = this.#cluster.sim.node('client')
    const cluster = new Cluster({ world, brokers: this.#cluster.brokers })
    const archive = openArchive(world, '/backups', new AbortController().signal)
    const warn = (message: string): void => this.#cluster.sim.fail(new Error(`Needless warning: ${message}`))
    return { cluster, admin: new Admin(cluster), archive, reporter: { warn, progress: () => {} } }
  }

  async #backUp(): Promise<void> {
    const workload = this.#workload
    const { model, random } = workload
    const keep = random.chance(0.4) ? random.pick(POLICIES) : undefined
    const { number, problems, pruned } = await backUp(this.#job, { keep, isFull: random.chance(0.1) })

    assert.deepEqual(problems, [])
    model.backups.push({ number, timeMs: workload.now, removed: await workload.findRemoved() })
    assert.deepEqual(pruned, keep === undefined ? [] : model.prune(keep, workload.now))
  }

  async #prune(): Promise<void> {
    const { model, random, now } = this.#workload
    const { archive, reporter } = this.#job
    const keep = random.pick(POLICIES)
    assert.deepEqual((await prune({ archive, reporter }, { keep })).pruned, model.prune(keep, now))
    assert.deepEqual((await verify({ archive, reporter })).problems, [])
  }

  async #restoreCopy(): Promise<void> {
    const topic = this.#workload.random.pick(TOPICS)
    const newName = `copy${++this.#copyCount}-${topic}`
    if (await this.#restore({ topics: [topic], newName })) await this.#cluster.admin.deleteTopics([newName])
  }

  async #restoreDeletedTopic(): Promise<void> {
    const topic = this.#workload.random.pick(TOPICS)
    await this.#cluster.admin.deleteTopics([topic])
    await this.#cluster.sleep(100)
    await this.#restore({ topics: [topic] })
  }

  async #restoreIntoNewCluster(): Promise<void> {
    const { sim } = this.#cluster
    await this.#job.admin.close()
    await this.#cluster.kafka.close()
    sim.node('source-1').kill()
    this.#cluster = await startCluster(sim, 'target')
    this.#job = this.#connect()

    const kind = this.#workload.random.pick(['cluster', 'cluster', 'cluster', 'topic', 'schema conflict'])
    if (kind === 'schema conflict') {
      await this.#cluster.admin.createTopics([{ name: '_schemas', configs: { 'cleanup.policy': 'compact' } }])
      await registerSchema(this.#cluster, 1, '"string"')
      await assert.rejects(restore(this.#job, { topics: ['typed'] }), isRefusal)
      assert.deepEqual(await this.#cluster.read('typed'), [])
      return
    }

    await this.#restore(kind === 'topic' ? { topics: ['typed'] } : {})
  }

  /** Restores the newest backup, an older one, or a point in time. False after a justified refusal. */
  async #restore(request: RestoreOptions): Promise<boolean> {
    const { model, random, now } = this.#workload
    const newest = model.backups[model.backups.length - 1]
    const moments = model.moments.filter((timeMs) => model.backups[0].timeMs < timeMs && timeMs < newest.timeMs)
    const asOfMs = moments.length > 0 && random.chance(0.7) ? random.pick(moments) : undefined
    const numbered = asOfMs === undefined && random.chance(0.5) ? random.pick(model.backups) : undefined
    const timeMs = asOfMs ?? (numbered ?? newest).timeMs
    const topics = request.topics ?? TOPICS

    // The guide prescribes this option for records that have expired since that time.
    const hasExpired = model.allowedRows('events', timeMs).some((row) => row.writtenMs < now + 60_000 - RETENTION_MS)
    const configs = topics.includes('events') && hasExpired ? { 'retention.ms': '-1' } : undefined
    const before = await this.#cluster.admin.listTopics()
    try {
      const { gaps, findings } = await restore(this.#job, { ...request, asOfMs, backup: numbered?.number, configs })
      assert.deepEqual(gaps, [])
      if (topics.includes('mail.jobs') && model.unsavedJobs(timeMs).length > 0) {
        assert.partialDeepStrictEqual(findings, [{ code: 'RECORDS_CLEANED_UP', topic: 'mail.jobs' }])
      }
    } catch (error) {
      if (!isRefusal(error)) throw error
      const lacksCommits = topics.includes('ledger') && !request.newName && model.mayLackCommits(timeMs)
      const isJustified = lacksCommits || topics.some((topic) => !model.isRestorable(topic, timeMs))
      assert.ok(isJustified, `Needless refusal: ${String(error).replaceAll('\n', ' ')}`)
      assert.deepEqual(await this.#cluster.admin.listTopics(), before, 'a refused restore creates no topic')
      return false
    }

    for (const topic of topics) await this.#check(topic, { name: request.newName ?? topic, timeMs })
    return true
  }

  async #check(topic: string, { name, timeMs }: { name: string; timeMs: number }): Promise<void> {
    const { model } = this.#workload
    const { admin } = this.#cluster
    const format = (row: { offset: number; key: unknown; value: unknown }) => `${row.offset} ${row.key} ${row.value}`
    const found = (await this.#cluster.read(name, 'read_uncommitted')).map(format)
    const allowed = model.allowedRows(topic, timeMs).map(format)
    const required = model.requiredRows(topic, timeMs).filter((row) => !model.unsavedJobs(timeMs).includes(row))
    for (const row of found) assert.ok(allowed.includes(row), `${name} did not have "${row}" at that time`)
    for (const row of required.map(format)) assert.ok(found.includes(row), `${name} lacks "${row}"`)

    if (topic === 'typed') {
      const registered = (await this.#cluster.values('_schemas')).map((value) => JSON.parse(value))
      for (const id of required.map(({ key }) => Number(key))) {
        assert.equal(registered.findLast((entry) => entry?.id === id)?.schema, schemaText(id), `schema ${id}`)
      }
    }
    if (topic === 'ledger' && model.commits.length > 0) {
      const [{ offsets }] = (await admin.listConsumerGroupOffsets(['billing'])).values()
      const offset = offsets.get(`${name}-0`)?.offset
      assert.ok(model.allowedOffsets(timeMs).includes(offset), `billing was not at offset ${offset} at that time`)
      if (name !== topic) assert.equal(offsets.get('ledger-0')?.offset, model.commits.at(-1)?.offset)
    }
    if (topic === 'mail.jobs' && required.length > 0) {
      const [offsets] = (await admin.listShareGroupOffsets([name])).values()
      assert.ok((offsets.get(`${name}-0`)?.startOffset ?? 0) <= required[0].offset, 'no unfinished job is skipped')
    }
  }
}

sweepSeeds(
  'normal operation is restored exactly, without a needless refusal or warning',
  { seeds: 8, simulation: CALM },
  async (sim, seed) => {
    const run = async (): Promise<void> => {
      const workload = new Workload(await startCluster(sim, 'source'))
      await workload.setUp({ hasOldTransactions: seed % 2 === 1 })
      await new Operator(workload).run({ stepCount: seed % 11 === 0 ? 35 : 7, hasRecovery: seed % 7 === 0 })
    }
    await sim.complete(run())
  }
)
