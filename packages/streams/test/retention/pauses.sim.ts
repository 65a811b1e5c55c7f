// An application that is restarted around pauses of up to 40 days gives the results of one that runs without interruption.
import assert from 'node:assert/strict'
import { sweepSeeds } from '@odradek/testkit'
import { CALM } from '@odradek/testkit/cluster'
import { JoinWindows, type KStream, SessionWindows, SlidingWindows, Suppressed, TimeWindows } from '../../src/index.ts'
import type { StreamsOptions } from '../../src/runtime/options.ts'
import { exactlyOnce, type Program, SESSION_MS, text } from '../simulated.ts'
import { DAY, HOUR, MINUTE, Months } from './support.ts'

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

const simulation = { network: CALM.network, disk: CALM.disk }

sweepSeeds('restarts around long pauses do not change the results', { seeds: 2, simulation }, (sim, seed) =>
  // The committed offsets must outlive the longest stop.
  Months.run(sim, { 'offsets.retention.minutes': String((365 * DAY) / MINUTE) }, async (months) => {
    const { cluster } = months
    const random = sim.prng.fork('steps')
    const isExactlyOnce = seed % 2 === 0
    const isOnDisk = seed % 4 >= 2
    const deployment = (['new', 'upgraded', 'upgraded without permissions'] as const)[seed % 3]
    const common: StreamsOptions = {
      ...(isExactlyOnce && exactlyOnce),
      groupProtocol: random.pick(['classic', 'streams'] as const),
      statestoreCacheMaxBytes: random.pick([0, 1_000_000])
    }

    if (deployment !== 'new') {
      for (const [store, retentionMs] of Object.entries(RETENTIONS)) await months.createOldChangelog(store, retentionMs)
    }
    const isExposed = deployment === 'upgraded without permissions'
    if (isExposed || (deployment === 'new' && random.below(2) === 0)) months.denyConfigs()

    const start = () => months.start(everyStore('out'), { ...common, ...(isOnDisk && months.onDisk) })
    await months.start(everyStore('expected'), { ...common, applicationId: 'uninterrupted' })
    let streams = await start()
    assert.equal(months.warnings.splice(0).length, isExposed ? Object.keys(RETENTIONS).length : 0)

    // A backfill starts in the past, and may catch up with the wall clock.
    let time = months.now - random.pick([0, 0, 60 * DAY])
    let sentCount = 0
    const send = async (advanceMs: number, lateMs = 0): Promise<void> => {
      time = Math.min(months.now, time + advanceMs)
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
      for (let count = 0; count < 4; count++) await send(advanceMs(), random.pick([0, 0, 30 * MINUTE, 3 * HOUR]))

      const pauseMs = random.pick([MINUTE, 13 * HOUR, 64 * HOUR, 8 * DAY, 40 * DAY])
      // Without permissions, nothing but the disk can keep the state of a stopped application.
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

    // Only the windows of the last record are within the retention of the changelogs.
    for (const [store, count] of Object.entries({ final: 1, hopping: 2, sliding: 1, sessions: 1 }))
      await cluster.until(async () => (await months.liveKeys(store)).length === count)
  })
)
