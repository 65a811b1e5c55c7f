// A model-based test of the cut-over check. Whenever the check passes, the target must have every committed record, and
// each group must receive all that it has not read. Once the source is drained, the check must pass without a finding.
import assert from 'node:assert/strict'
import type { Producer } from '@odradek/client'
import { sweepSeeds } from '@odradek/testkit'
import { CALM, SimulatedCluster } from '@odradek/testkit/cluster'
import type { CutoverReport } from '../../src/index.ts'
import { EXACTLY_ONCE, Flow, MIGRATION, SHARE_GROUPS } from '../flow.ts'

const TOPICS = ['a', 'b']
const GROUPS = ['consumers', 'share'] as const
const STEP_COUNT = 20
type Group = (typeof GROUPS)[number]
type Entry = { readonly offset: number; readonly value: string }

/** A source topic with one partition, and the model of its contents. */
class ModelTopic {
  readonly #flow: Flow
  readonly #at: { topic: string; partition: number }
  readonly #producer: Producer
  readonly #offsets = new Map<Group, number>()
  readonly #aborted = new Set<string>()
  #committed: Entry[] = []
  #open: Entry[] = []
  #sentCount = 0

  constructor(flow: Flow, topic: string) {
    this.#flow = flow
    this.#at = { topic, partition: 0 }
    this.#producer = flow.west.kafka.producer({ transactionalId: topic, transactionTimeoutMs: 600_000 })
  }

  async create(): Promise<void> {
    await this.#flow.createTopic(this.#at.topic)
    await this.#producer.initTransactions()
  }

  async write(count: number): Promise<void> {
    if (this.#open.length === 0) this.#producer.beginTransaction()
    for (let sent = 0; sent < count; sent++) {
      const value = String(this.#sentCount++)
      this.#open.push({ value, offset: (await this.#producer.send(this.#at.topic, { value })).offset })
    }
  }

  async endTransaction(isCommitted: boolean): Promise<void> {
    if (this.#open.length === 0) return
    await (isCommitted ? this.#producer.commitTransaction() : this.#producer.abortTransaction())
    for (const entry of this.#open.splice(0)) {
      if (isCommitted) this.#committed.push(entry)
      else this.#aborted.add(entry.value)
    }
  }

  /** Moves a group forward or back, so that it has this many unread records. */
  async seek(group: Group, unreadCount: number): Promise<void> {
    const { admin } = this.#flow.west
    const offset = this.#committed[this.#committed.length - unreadCount]?.offset ?? (await this.#stableEnd())
    if (group === 'share') await admin.alterShareGroupOffsets(group, [{ ...this.#at, offset }])
    else await admin.alterConsumerGroupOffsets(group, [{ ...this.#at, offset }])
    this.#offsets.set(group, offset)
  }

  async expire(): Promise<void> {
    await this.#flow.west.admin.deleteRecords([{ ...this.#at, beforeOffset: await this.#stableEnd() }])
    this.#committed = []
  }

  async #stableEnd(): Promise<number> {
    const { west } = this.#flow
    // A transaction's marker is written after its producer gets the response.
    await west.sleep(100)
    const [end] = (await west.admin.listOffsets([{ ...this.#at, spec: 'latest' }])).values()
    return this.#open[0]?.offset ?? end.offset
  }

  async assertSafeCutover({ findings }: CutoverReport): Promise<void> {
    const { east } = this.#flow
    const { topic } = this.#at
    const copy = await east.read(topic)
    const readFrom = (start: number) =>
      copy.filter(({ offset }) => offset >= start).map(({ rawValue }) => String(rawValue))
    assert.deepEqual(this.#open, [], 'an open transaction could still commit')
    for (const { value } of this.#committed) assert.ok(readFrom(0).includes(value), `${topic} lacks ${value}`)
    for (const value of this.#aborted) assert.ok(!readFrom(0).includes(value), `${topic} has the aborted ${value}`)

    for (const [group, offset] of this.#offsets) {
      const start =
        group === 'share'
          ? (await east.admin.listShareGroupOffsets([group])).get(group)?.get(`${topic}-0`)?.startOffset
          : (await east.admin.listConsumerGroupOffsets([group])).get(group)?.offsets.get(`${topic}-0`)?.offset
      const received = readFrom(start ?? assert.fail(`${group} has no offset in ${topic}`))
      const mayReplay = findings.some(
        ({ code, fields }) => code === 'GROUP_REPLAYS' && fields.group === group && fields.topic === topic
      )
      for (const { value, offset: at } of this.#committed) {
        if (at >= offset) assert.ok(received.includes(value), `${group} skips ${value} of ${topic}`)
        else
          assert.ok(mayReplay || !received.includes(value), `${group} repeats ${value} of ${topic} without a warning`)
      }
    }
  }
}

sweepSeeds(
  'a passed cut-over check loses nothing, and a drained flow passes',
  { seeds: 3, simulation: CALM },
  (sim, seed) => {
    const run = async (): Promise<void> => {
      const west = await SimulatedCluster.create(sim, { name: 'west', settings: SHARE_GROUPS })
      const flow = new Flow(west, await SimulatedCluster.create(sim, { name: 'east', settings: SHARE_GROUPS }))
      const { random } = sim.node('model').world
      // Records that expire in the source before they are copied are not lost by the cut-over.
      const settings = {
        ...MIGRATION,
        ...(seed % 2 === 0 && EXACTLY_ONCE),
        'odradek.gaps.accepted.until': String(2 ** 52)
      }
      const topics = TOPICS.map((name) => new ModelTopic(flow, name))
      for (const topic of topics) await topic.create()
      let maker = random.below(2) === 0 ? await flow.start(settings) : undefined

      for (let step = 0; step < STEP_COUNT; step++) {
        const topic = topics[random.below(topics.length)]
        const choice = random.below(12)
        if (choice < 4) await topic.write(1 + random.below(5))
        else if (choice < 10) await topic.seek(GROUPS[random.below(2)], random.below(4))
        else if (choice === 10) await topic.expire()
        else maker = void (await maker?.stop())
        if (random.below(6) > 0) await topic.endTransaction(random.below(4) > 0)
        if (random.below(3) === 0) maker ??= await flow.start(settings)

        await west.sleep(random.below(2) * 2500)
        const report = await flow.check(settings)
        for (const each of report.isReady ? topics : []) await each.assertSafeCutover(report)
      }

      if (maker === undefined) await flow.start(settings)
      for (const topic of topics) {
        await topic.endTransaction(true)
        for (const group of GROUPS) await topic.seek(group, 0)
      }
      const report = await flow.expectFindings([], settings)
      for (const topic of topics) await topic.assertSafeCutover(report)
    }
    return sim.complete(run())
  }
)
