// Backups under load and restores, with kills of the tool and of brokers, against a list of what the clients were told.
// Odd seeds have the transactions of older clients, which share one producer epoch.
import assert from 'node:assert/strict'
import { verify } from '@odradek/backup'
import type { Prng } from '@odradek/base'
import { sweepSeeds } from '@odradek/testkit'
import { BackupFixture, FOLDER, type Row } from './support/backup-fixture.ts'

const CONFIGS: Record<string, Record<string, string>> = {
  plain: {},
  tiered: { 'remote.storage.enable': 'true', 'local.retention.bytes': '1', 'segment.ms': '500' },
  compacted: { 'cleanup.policy': 'compact', 'segment.ms': '300', 'min.cleanable.dirty.ratio': '0' }
}
const TOPICS = Object.keys(CONFIGS)
const WRITERS = ['one', 'two']

interface Transaction {
  readonly writer: string
  /** The position that it commits for the group with its writer's name. */
  readonly number: number
  readonly rows: (Row & { topic: string })[]
  /** Its commit took effect between these times. Both are infinite after an abort. */
  fromMs: number
  toMs: number
}

class Trial {
  readonly #fixture: BackupFixture
  readonly #random: Prng
  readonly #transactions: Transaction[] = []
  #isLoaded = true

  constructor(fixture: BackupFixture) {
    this.#fixture = fixture
    this.#random = fixture.cluster.sim.prng.fork('trial')
  }

  async run(): Promise<void> {
    const fixture = this.#fixture
    const create = () =>
      fixture.admin.createTopics(TOPICS.map((name) => ({ name, numPartitions: 2, configs: CONFIGS[name] })))
    await create()
    for (const topic of TOPICS)
      await fixture.kafka.producer().send(topic, { key: 'old', value: 'of the deleted topic' })
    await fixture.backUp()
    await fixture.delete(...TOPICS)
    await create()
    const load = Promise.all(WRITERS.map((writer) => this.#write(writer)))
    while (!(await fixture.offsets('tiered', 'earliestLocal')).some((offset) => offset > 0)) await fixture.sleep(500)
    const backups: { backup: number; fromMs: number; toMs: number }[] = []
    while (backups.length < 3) {
      const fromMs = fixture.now
      backups.push({ fromMs, backup: (await this.#withKills(() => fixture.backUp())).number, toMs: fixture.now })
      await fixture.sleep(this.#random.below(600))
    }
    this.#isLoaded = false
    await load
    assert.deepEqual((await fixture.run(verify)).problems, [])
    // Times within a commit are those that can tear it.
    const commits = this.#transactions.filter(({ fromMs }) => backups[0].fromMs < fromMs && fromMs < backups[2].fromMs)
    const times = [0, 1].map(() =>
      commits.length > 0 ? this.#random.pick(commits).fromMs + this.#random.below(25) : backups[1].fromMs
    )
    const asOf = times
      .map((ms) => Math.min(ms, backups[2].fromMs))
      .map((asOfMs) => ({ asOfMs, fromMs: asOfMs, toMs: asOfMs }))
    for (const { fromMs, toMs, ...wanted } of [...backups, ...asOf]) {
      await this.#calm()
      await fixture.delete(...TOPICS)
      // Compaction may have removed values of a time between two backups, which the check allows for.
      const isPartial = 'asOfMs' in wanted
      await this.#withKills((isAgain) => fixture.restore({ ...wanted, isPartial, skipsExisting: isAgain }))
      await this.#check({ fromMs, toMs })
    }
  }

  async #write(writer: string): Promise<void> {
    const fixture = this.#fixture
    const producer = fixture.kafka.producer({
      transactionalId: writer,
      compressionType: writer === 'one' ? 'none' : 'lz4'
    })
    await producer.initTransactions()
    let unsettled: Transaction | undefined
    for (let number = 1; this.#isLoaded; number++) {
      const transaction: Transaction = { writer, number, rows: [], fromMs: Infinity, toMs: Infinity }
      this.#transactions.push(transaction)
      producer.beginTransaction()
      const send = async (topic: string): Promise<void> => {
        const record = {
          partition: this.#random.below(2),
          key: `${writer}${this.#random.below(3)}`,
          value: `${writer} ${number}`,
          timestamp: fixture.now
        }
        transaction.rows.push({ ...record, topic, offset: (await producer.send(topic, record)).offset })
      }
      await Promise.all([...TOPICS, 'plain'].map(send))
      // A transaction can write only when the one before it has all its markers.
      if (unsettled !== undefined) unsettled.toMs = fixture.now
      await producer.sendOffsetsToTransaction([{ topic: 'plain', partition: 0, offset: number }], writer)
      await fixture.sleep(this.#random.below(100))
      unsettled = this.#random.below(4) > 0 ? transaction : undefined
      if (unsettled !== undefined) transaction.fromMs = fixture.now
      await (unsettled === undefined ? producer.abortTransaction() : producer.commitTransaction())
    }
    await fixture.sleep(500)
  }

  async #calm(): Promise<void> {
    const { cluster } = this.#fixture
    while (!cluster.isInSync || !cluster.brokers.every(({ isUp }) => isUp)) await this.#fixture.sleep(200)
  }

  /** The tool loses its power up to twice, and a broker may be killed. */
  async #withKills<T>(work: (isAgain: boolean) => Promise<T>): Promise<T> {
    const fixture = this.#fixture
    const killing = this.#random.below(4) === 0 ? this.#killBroker() : undefined
    for (let attempt = 0; ; attempt++) {
      if (attempt < 2) fixture.tool.crashAtEffect(1 + this.#random.below(150), 'power-loss')
      let hasEnded = false
      const running = work(attempt > 0)
      void Promise.allSettled([running]).then(() => {
        hasEnded = true
      })
      while (!hasEnded && fixture.tool.isAlive) await fixture.sleep(10)
      fixture.tool.cancelCrash()
      if (fixture.tool.isAlive) return (await Promise.all([running, killing]))[0]
      fixture.tool.restart()
      // The next run would watch the dead one's lease for seconds, which are dear to simulate under load.
      await fixture.tool.world.disk.removeTree(`${FOLDER}/leases`)
    }
  }

  async #killBroker(): Promise<void> {
    await this.#calm()
    await this.#fixture.sleep(this.#random.below(400))
    const broker = this.#random.pick(this.#fixture.cluster.brokers)
    broker.node.kill()
    await this.#fixture.sleep(300)
    broker.boot(broker.node.restart())
  }

  /** The restored position of a writer's group names its last transaction, and all else follows from that. */
  async #check({ fromMs, toMs }: { fromMs: number; toMs: number }): Promise<void> {
    const fixture = this.#fixture
    const expected: Transaction['rows'] = []
    for (const writer of WRITERS) {
      const { 'plain-0': last = 0 } = await fixture.positions(writer)
      for (const each of this.#transactions.filter((transaction) => transaction.writer === writer)) {
        if (each.number === last) assert.ok(each.fromMs <= toMs, `${writer} ${last} was not committed by then`)
        if (each.number > last) assert.ok(each.toMs >= fromMs, `${writer} ${each.number} is lost`)
        else if (each.fromMs < Infinity) expected.push(...each.rows)
      }
    }
    assert.ok(expected.length > 0)
    expected.sort((a, b) => a.partition - b.partition || a.offset - b.offset)
    for (const name of TOPICS) {
      const found = await fixture.read(name)
      const wanted = expected.flatMap(({ topic, ...row }) => (topic === name ? [row] : []))
      const isThere = (row: Row) =>
        found.some(({ partition, offset }) => partition === row.partition && offset === row.offset)
      assert.deepEqual(
        found,
        wanted.filter(
          (row) => name !== 'compacted' || isThere(row) || !this.#isReplaced(row, fromMs === toMs ? Infinity : toMs)
        ),
        name
      )
    }
  }

  /** Compaction may have removed the record before a backup read it. */
  #isReplaced(row: Row, byMs: number): boolean {
    const later = this.#transactions.filter(({ fromMs }) => fromMs < byMs).flatMap(({ rows }) => rows)
    return later.some(
      ({ topic, partition, key, offset }) =>
        topic === 'compacted' && partition === row.partition && key === row.key && offset > row.offset
    )
  }
}

sweepSeeds(
  'a restore has the complete transactions as of its time, at their offsets, with their committed offsets',
  { seeds: 2 },
  async (sim, seed) => {
    const fixture = await BackupFixture.start(sim, { brokers: 3, releaseVersion: seed % 2 === 1 ? '3.9' : undefined })
    await sim.complete(new Trial(fixture).run())
  }
)
