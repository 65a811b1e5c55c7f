// An application that is restarted around pauses of up to 40 days gives the results of one that runs without interruption.
// The seed also chooses the cluster: its topic policy, limits and permissions, and an administrator who changes settings.
import assert from 'node:assert/strict'
import type { Prng } from '@odradek/base'
import { sweepSeeds } from '@odradek/testkit'
import { CALM } from '@odradek/testkit/cluster'
import { JoinWindows, type KStream, SessionWindows, SlidingWindows, Suppressed, TimeWindows } from '../../src/index.ts'
import type { StreamsOptions } from '../../src/runtime/options.ts'
import { exactlyOnce, type Program, SESSION_MS, text } from '../simulated.ts'
import { DAY, HOUR, limitsRetention, MINUTE, Months } from './support.ts'

const graceMs = 10 * MINUTE
/** The retention of each store that expires by stream time. */
const RETENTIONS = {
  final: HOUR + graceMs,
  hopping: HOUR + graceMs,
  sliding: 2 * HOUR + graceMs,
  sessions: HOUR + graceMs,
  'pairs-outer-this-join-store': 2 * HOUR + graceMs,
  'pairs-outer-other-join-store': 2 * HOUR + graceMs
}

function everyStore(output: string): Program {
  return (builder) => {
    const input = builder.stream('in', text)
    const grouped = input.groupByKey()
    const hours = new TimeWindows(HOUR, { graceMs })
    const side = (name: string) => input.filter((_, value) => value.startsWith(name))
    const emit = <K, V>(name: string, stream: KStream<K, V>): void =>
      stream.map((key, value) => [name, `${name} ${JSON.stringify(key)} ${value}`]).to(output, text)
    const buffer = Suppressed.BufferConfig.unbounded()

    emit('final', grouped.windowedBy(hours).emitStrategy('onWindowClose').count({ store: 'final' }).toStream())
    const hopping = grouped.windowedBy(hours.advanceBy(HOUR / 2)).count({ store: 'hopping' })
    emit('hopping', hopping.suppress(Suppressed.untilWindowCloses(buffer)).toStream())
    emit('sliding', grouped.windowedBy(new SlidingWindows(HOUR, { graceMs })).count({ store: 'sliding' }).toStream())
    emit('sessions', grouped.windowedBy(new SessionWindows(HOUR, { graceMs })).count({ store: 'sessions' }).toStream())
    const latest = input.toTable({ ...text, store: 'latest' })
    emit('limited', latest.suppress(Suppressed.untilTimeLimit(20 * MINUTE, buffer)).toStream())
    const near = new JoinWindows(HOUR, { graceMs })
    emit(
      'pairs',
      side('left').outerJoin(side('right'), (a, b) => `${a}+${b}`, near, { store: 'pairs' })
    )
  }
}

const SENTINEL = { 'cleanup.policy': 'compact,delete', 'retention.ms': '31536000000001' }
/** What an administrator sets on the changelog of a store with this retention. */
const SETTINGS = {
  java: (ms: number) => ({ 'cleanup.policy': 'compact,delete', 'retention.ms': String(ms + DAY) }),
  longer: () => ({ 'cleanup.policy': 'compact,delete', 'retention.ms': String(20 * DAY) }),
  unlimited: () => ({ 'cleanup.policy': 'compact,delete', 'retention.ms': '-1' }),
  compacted: (ms: number) => ({ 'cleanup.policy': 'compact', 'retention.ms': String(ms + DAY) }),
  sentinel: () => SENTINEL
}
type Settings = keyof typeof SETTINGS

/** The cluster's owner, and the model of what its choices mean for the application. */
class Owner {
  readonly #months: Months
  readonly #random: Prng
  readonly isNew: boolean
  readonly canReadConfigs: boolean
  readonly limitsTimestamps: boolean
  readonly changesSettings: boolean
  readonly #policy: 'none' | 'limited retention' | 'no sentinel'
  readonly #canAlter: boolean
  readonly #canCreate: boolean
  settings: Settings
  /** While the topic is set to keep its windows, those that it had when that was set. */
  #kept: string[] = []

  constructor(months: Months, random: Prng, seed: number) {
    this.#months = months
    this.#random = random
    this.isNew = seed % 3 === 0
    this.canReadConfigs = seed % 3 === 1 || random.below(2) === 0
    this.#canAlter = this.canReadConfigs && random.below(4) > 0
    this.#canCreate = this.isNew || random.below(3) > 0
    this.#policy = random.pick(['none', 'limited retention', 'no sentinel'] as const)
    this.limitsTimestamps = random.below(3) === 0
    this.changesSettings = random.below(2) === 0
    this.settings = this.#policy !== 'no sentinel' && (this.isNew || this.#canAlter) ? 'sentinel' : 'java'
  }

  /** True if the brokers delete the windows of a stopped application. */
  get isExposing(): boolean {
    return this.settings === 'java' || this.settings === 'longer'
  }

  /** Call it before the first startup. Returns the number of warnings that this startup gives. */
  async setUp(): Promise<number> {
    const months = this.#months
    const { cluster } = months
    const denial = { error: 'TOPIC_AUTHORIZATION_FAILED' } as const
    for (const [store, retentionMs] of this.isNew ? [] : Object.entries(RETENTIONS))
      await months.createOldChangelog(store, retentionMs)

    if (!this.#canCreate) {
      const names = [...(await cluster.admin.listTopics()).keys()].flatMap(
        (name) => /^uninterrupted(.*)/.exec(name)?.[1] ?? []
      )
      const topics = names.map((name) => ({ name: `app${name}`, configs: { 'cleanup.policy': 'compact' } }))
      await cluster.admin.createTopics(topics, { ifNotExists: true })
      cluster.inject('CreateTopics', denial)
    }
    if (!this.canReadConfigs) cluster.inject('DescribeConfigs', denial)
    if (!this.#canAlter) cluster.inject('IncrementalAlterConfigs', denial)
    if (this.#policy === 'limited retention') months.enforce(limitsRetention)
    if (this.#policy === 'no sentinel') months.enforce((configs) => Number(configs['retention.ms'] ?? 0) % 1000 === 0)
    return this.isExposing && this.#canCreate ? Object.keys(RETENTIONS).length : 0
  }

  async limitTimestamps(): Promise<void> {
    for (const store of Object.keys(RETENTIONS))
      await this.#months.configure(store, { 'message.timestamp.before.max.ms': String(2 * DAY) })
  }

  /** The application has a few minutes to notice the change. */
  async change(
    settings = this.#random.pick(['java', 'java', 'longer', 'unlimited', 'compacted', 'sentinel'] as const)
  ) {
    await this.check()
    this.settings = settings
    for (const [store, retentionMs] of Object.entries(RETENTIONS))
      await this.#months.configure(store, { ...SETTINGS[settings](retentionMs), 'retention.bytes': null })
    await this.#months.pause(2 * MINUTE)
    // Without DescribeConfigs, an application relies on the sentinel with which it created the topic.
    const keeps = (settings === 'unlimited' || settings === 'compacted') && (this.canReadConfigs || !this.isNew)
    this.#kept = keeps ? await this.#windows() : []
  }

  /** The application has neither deleted a window that the topic keeps, nor replaced the owner's settings. */
  async check(): Promise<void> {
    const windows = await this.#windows()
    assert.deepEqual(
      this.#kept.filter((key) => !windows.includes(key)),
      []
    )
    const retention = /retention\.ms=(\S+)/.exec(await this.#months.cleanup('final'))?.[1]
    if (this.settings !== 'sentinel') assert.equal(retention, SETTINGS[this.settings](RETENTIONS.final)['retention.ms'])
  }

  async #windows(): Promise<string[]> {
    return (await this.#months.liveKeys('final')).map((key) => key.toString('hex'))
  }
}

const simulation = { network: CALM.network, disk: CALM.disk }

sweepSeeds('restarts around long pauses do not change the results', { seeds: 2, simulation }, (sim, seed) =>
  // The committed offsets must outlive the longest stop.
  Months.run(sim, { 'offsets.retention.minutes': String((365 * DAY) / MINUTE) }, async (months) => {
    const { cluster } = months
    const random = sim.prng.fork('steps')
    const isExactlyOnce = seed % 2 === 0
    const isOnDisk = seed % 4 >= 2
    const owner = new Owner(months, sim.prng.fork('owner'), seed)
    const common: StreamsOptions = {
      ...(isExactlyOnce && exactlyOnce),
      groupProtocol: random.pick(['classic', 'streams'] as const),
      statestoreCacheMaxBytes: random.pick([0, 1_000_000])
    }

    const start = () => months.start(everyStore('out'), { ...common, ...(isOnDisk && months.onDisk) })
    await months.start(everyStore('expected'), { ...common, applicationId: 'uninterrupted' })
    const warningCount = await owner.setUp()
    let streams = await start()
    assert.equal(months.warnings.splice(0).length, warningCount)
    if (owner.limitsTimestamps) await owner.limitTimestamps()

    // A backfill starts in the past, and may catch up with the wall clock.
    let time = months.now - random.pick([0, 0, 60 * DAY])
    let sentCount = 0
    const send = async (advanceMs: number, lateMs = 0): Promise<void> => {
      time = Math.min(months.now, time + advanceMs)
      if (owner.limitsTimestamps) time = Math.max(time, months.now - DAY)
      const value = `${random.pick(['left', 'right'])}${random.below(1000)}`
      await months.send(random.pick(['a', 'b']), value, time - lateMs)
      sentCount++
      // A cache merges the updates of records that are committed together.
      await cluster.until(async () => {
        const groups = await cluster.admin.listConsumerGroupOffsets(['app', 'uninterrupted'])
        return [...groups.values()].every(({ offsets }) => offsets.get('in-0')?.offset === sentCount)
      })
    }

    for (let round = 0; round < 5; round++) {
      const advanceMs = () => random.pick([0, MINUTE, 25 * MINUTE, 25 * MINUTE, 80 * MINUTE, 3 * DAY])
      for (let count = 0; count < 4; count++) {
        await send(advanceMs(), random.pick([0, 0, 30 * MINUTE, 3 * HOUR]))
        if (owner.changesSettings && random.below(5) === 0) await owner.change()
      }
      const isExposed = owner.isExposing

      const pauseMs = random.pick([MINUTE, 13 * HOUR, 64 * HOUR, 8 * DAY, 40 * DAY])
      // With the brokers' retention, nothing but the disk can keep the state of a stopped application.
      const isStopped = random.below(2) === 0 && (!isExposed || isOnDisk)
      if (!isStopped) await months.pause(pauseMs)
      if (isExactlyOnce && !isExposed && random.below(2) === 0) {
        streams.kill()
        await cluster.sleep(2 * SESSION_MS)
      } else await streams.close()
      if (isStopped) await months.pause(pauseMs)
      streams = await start()
    }

    await months.pause(3 * DAY)
    await send(Number.POSITIVE_INFINITY)
    await cluster.sleep(2000)
    const [actual, expected] = await Promise.all(['out', 'expected'].map((topic) => cluster.values(topic)))
    assert.ok(expected.length > 20)
    assert.deepEqual(actual.sort(), expected.sort())
    assert.deepEqual(months.warnings, [])

    await owner.check()
    if (!owner.canReadConfigs && (!owner.isNew || warningCount > 0)) return

    if (owner.changesSettings) await owner.change('sentinel')
    // Only the windows of the last record are within the retention of the changelogs.
    for (const [store, count] of Object.entries({ final: 1, hopping: 2, sliding: 1, sessions: 1 }))
      await cluster.until(async () => (await months.liveKeys(store)).length === count)
  })
)
