// A simulated cluster with one location of backups, for the scenarios of restores.
import assert from 'node:assert/strict'
import { type BackupOptions, backUp, type Finding, type RestoreOptions, restore } from '@odradek/backup'
import { sweepSeeds } from '@odradek/testkit'
import { GROUP, type Settings } from '../../../../../test/cluster/model/model.ts'
import { Nodes } from '../../../../../test/cluster/model/nodes.ts'
import { Scenario } from '../../../../../test/cluster/model/scenario.ts'
import { blockedBy } from './findings.ts'

export const FOLDER = '/backups'
export const ORDERS = { topic: 'orders', partition: 0 }
const ONE_BROKER = { brokers: 1, isTiered: false, settings: {} }
export const WITH_SHARES = {
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1'
}

type Layout = Partial<Parameters<typeof Nodes.start>[1]>

export class Fixture extends Scenario {
  async create(name: string, configs: Settings = {}): Promise<void> {
    await this.admin.createTopics([{ name, numPartitions: 1, configs }])
  }

  /** Writes to `orders`, a second apart. The first letter of a value is its key. */
  async write(...values: string[]): Promise<void> {
    await using producer = this.kafka.producer()
    for (const value of values) {
      this.jump(1000)
      await producer.send('orders', { partition: 0, key: value[0], value })
    }
  }

  async commit(offset: number): Promise<void> {
    await this.admin.alterConsumerGroupOffsets(GROUP, [{ ...ORDERS, offset }])
  }

  async contents(topic = 'orders'): Promise<string> {
    const { partitions } = await this.observe(topic)
    return partitions[0].map(({ offset, value }) => `${offset}:${value}`).join(' ')
  }

  /** A time after all that has happened, and before all that will. */
  pause(): number {
    this.jump(2000)
    return this.now - 1000
  }

  backUp(options?: BackupOptions) {
    return this.runJob((job) => backUp(job, options), FOLDER)
  }

  restore(options?: RestoreOptions) {
    const note = (text: string) => this.note(text)
    return this.runJob((job) => restore({ ...job, reporter: { ...job.reporter, note } }, options), FOLDER)
  }

  async interruptRestore(options: RestoreOptions): Promise<void> {
    const reporter = { warn: () => {}, progress: (step: string) => assert.notEqual(step, 'Restoring', 'interrupted') }
    const restoring = this.runJob((job) => restore({ ...job, reporter }, options), FOLDER)
    await assert.rejects(restoring, /interrupted/)
  }

  /** Fails the last step, which gives the topics their final settings. */
  async interruptEndOfRestore(options: RestoreOptions): Promise<void> {
    const restoring = this.runJob(async (job) => {
      const alter = job.admin.incrementalAlterConfigs.bind(job.admin)
      job.admin.incrementalAlterConfigs = (changes, call) => {
        assert.ok(call?.validateOnly || changes[0]?.type !== 'TOPIC', 'interrupted')
        return alter(changes, call)
      }
      return await restore(job, options).finally(() => (job.admin.incrementalAlterConfigs = alter))
    }, FOLDER)
    await assert.rejects(restoring, /interrupted/)
  }

  async assertRefused(options: RestoreOptions, expected: RegExp | Partial<Finding>): Promise<void> {
    await this.nodes.settle()
    const before = this.nodes.image.provenance.offset

    const check = expected instanceof RegExp ? expected : blockedBy(expected)
    for (const isDryRun of [true, false]) await assert.rejects(this.restore({ ...options, isDryRun }), check)
    assert.equal(this.nodes.image.provenance.offset, before, 'the metadata has not changed')
  }

  async replaceCluster(layout: Layout = {}): Promise<void> {
    await this.disconnect()
    for (const { node } of this.nodes.all) node.kill()
    this.nodes = await Nodes.start(this.operator, { ...ONE_BROKER, ...layout })
  }

  /** The files of `orders`, by their offsets. */
  async chunks(): Promise<string[]> {
    const id = Buffer.from((await this.observe('orders')).id, 'base64url').toString('hex')
    return this.operator.storage.list().filter((path) => path.includes(id) && path.endsWith('.log'))
  }
}

export function scenario(
  title: string,
  { seeds = 1, ...layout }: Layout & { seeds?: number },
  steps: (site: Fixture) => Promise<void>
): void {
  sweepSeeds(title, { seeds }, async (sim) => {
    const operator = sim.node('operator')
    const nodes = await sim.complete(Nodes.start(operator, { ...ONE_BROKER, ...layout }))
    await sim.complete(steps(new Fixture(operator, nodes)))
  })
}
