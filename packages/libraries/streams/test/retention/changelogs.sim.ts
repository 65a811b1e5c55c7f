// The changelogs of window, session and join stores: their configuration, their tombstones, and the loss of their records.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { JoinWindows, Suppressed, TimeWindows } from '../../src/index.ts'
import { OPTIONAL_PREFIX } from '../../src/processor/observed-time.ts'
import { decodeOffsetMetadata, encodeOffsetMetadata } from '../../src/thread/offset-metadata.ts'
import { atLeastOnce, exactlyOnce, type Program, SESSION_MS, text } from '../simulated.ts'
import { DAY, HOUR, hourly, MINUTE, type Months, scenario } from './support.ts'

const WEEKEND = 64 * HOUR
const CHANGELOG = 'app-hourly-changelog'
const PROTECTED = 'cleanup.policy=compact,delete retention.ms=31536000000001 retention.bytes=-1'

const pairs =
  (join: 'join' | 'outerJoin'): Program =>
  (builder) => {
    const input = builder.stream('in', text)
    const [left, right] = ['left', 'right'].map((side) => input.filter((_, value) => value.startsWith(side)))
    const pair = (a: string | null, b: string | null): string => `${a}+${b}`
    const args = [right, pair, new JoinWindows(HOUR, { graceMs: 0 }), { store: 'pairs' }] as const
    const joined = join === 'join' ? left.join(...args) : left.outerJoin(...args)
    joined.to('out', text)
  }

/** Two sales, then `pause`, and a restart. Returns the results after the next sale. */
async function acrossRestart(
  months: Months,
  { running = 0, stopped = 0, logging = undefined as Record<string, string> | undefined, options = {} }
): Promise<string[]> {
  const friday = await months.start(hourly(logging), options)
  for (const _ of [1, 2]) await months.send('till', 'sale')
  await months.pause(running)
  await friday.close()
  await months.pause(stopped)
  await months.start(hourly(logging), options)
  await months.send('till', 'sale')
  return months.cluster.values('out')
}

for (const groupProtocol of ['classic', 'streams'] as const) {
  scenario(`a new application keeps its windows without permissions for configs: ${groupProtocol}`, async (months) => {
    months.denyConfigs()
    assert.deepEqual(await acrossRestart(months, { stopped: WEEKEND, options: { groupProtocol } }), ['till 2'])
    assert.deepEqual(months.warnings, [])
  })
}

scenario('only a changelog with its original configuration is migrated', async (months) => {
  const stores = {
    original: {},
    longer: { 'retention.ms': String(30 * DAY) },
    limited: { 'retention.bytes': '1000000' },
    explicit: {}
  }
  for (const [store, overrides] of Object.entries(stores)) await months.createOldChangelog(store, HOUR, overrides)
  await months.createOldChangelog('pairs-this-join-store', 2 * HOUR)
  await months.start((builder, sleep) => {
    const windowed = builder
      .stream('in', text)
      .groupByKey()
      .windowedBy(new TimeWindows(HOUR, { graceMs: 0 }))
    for (const store of Object.keys(stores))
      windowed.count({ store, logging: store === 'explicit' ? { 'cleanup.policy': 'compact,delete' } : true })
    pairs('join')(builder, sleep)
  })
  const names = [...Object.keys(stores), 'pairs-this-join-store', 'pairs-other-join-store']
  assert.deepEqual(await Promise.all(names.map((store) => months.cleanup(store))), [
    PROTECTED,
    `cleanup.policy=compact,delete retention.ms=${30 * DAY} retention.bytes=-1`,
    `cleanup.policy=compact,delete retention.ms=${DAY + HOUR} retention.bytes=1000000`,
    `cleanup.policy=compact,delete retention.ms=${DAY + HOUR} retention.bytes=-1`,
    PROTECTED,
    PROTECTED
  ])
  assert.deepEqual(months.warnings, [])
})

scenario('a running application protects a changelog that it cannot migrate, and warns once', async (months) => {
  await months.createOldChangelog('hourly', HOUR)
  months.denyConfigs()
  assert.deepEqual(await acrossRestart(months, { running: WEEKEND, stopped: 20 * HOUR }), ['till 2'])
  assert.equal(months.warnings.length, 1)
  assert.ok(months.warnings[0].endsWith(`Run: odradek config set topic ${CHANGELOG} ${PROTECTED}`), months.warnings[0])
})

for (const isMigrated of [false, true]) {
  const age = isMigrated ? 'migrated' : 'new'
  scenario(`a program can empty a changelog and rewind its application, as on 0.8: ${age}`, async (months) => {
    if (isMigrated) await months.createOldChangelog('hourly', HOUR)
    const first = await months.start(hourly())
    for (const _ of [1, 2]) await months.send('till', 'sale')
    await first.close()
    await months.cluster.sleep(2 * SESSION_MS)

    const { admin } = months.cluster
    await admin.alterConsumerGroupOffsets('app', [{ topic: 'in', partition: 0, offset: 0 }])
    await admin.deleteRecords([{ topic: CHANGELOG, partition: 0, beforeOffset: -1 }])
    await months.start(hourly())
    await months.pause(2 * HOUR)
    await months.send('till', 'sale')
    assert.deepEqual(await months.cluster.values('out'), ['till 2'])
    assert.deepEqual(months.warnings, [])
  })
}

scenario('a longer store retention does not expose a changelog whose configuration is unreadable', async (months) => {
  months.denyConfigs()
  for (const hours of [1, 2]) await (await months.start(hourly(undefined, hours * HOUR))).close()
  assert.equal(months.warnings.length, 1)
  assert.match(months.warnings[0], /retention\.ms\D+31536000000001\b/)
})

const ACCEPTING = { acceptStateLoss: ['app-hourly-changelog:deleted-records'] }

scenario('an accepted loss of windows is reported with its store and partition', async (months) => {
  const logging = { 'retention.ms': String(DAY) }
  assert.deepEqual(await acrossRestart(months, { stopped: WEEKEND, logging, options: ACCEPTING }), [])
  assert.equal(months.warnings.length, 1)
  assert.match(months.warnings[0], /^The store hourly may have lost open windows in partition 0: .* offsets 0 to 3 of/)
})

scenario('the deletion of expired windows by the brokers is not reported', async (months) => {
  const program = hourly({ 'retention.ms': String(DAY + HOUR), 'segment.ms': String(HOUR) })
  let streams = await months.start(program)
  // In the last pause, stream time falls more than a day behind, and the oldest remaining window has expired.
  for (const pauseMs of [2 * DAY, 2 * HOUR, 2 * HOUR, 0]) {
    await months.send('till', 'sale')
    await months.pause(pauseMs)
    if (pauseMs === 2 * DAY) await months.send('till', 'sale')
    await streams.close()
    streams = await months.start(program)
  }
  await streams.close()
  const options = { 'windowstore.changelog.additional.retention.ms': MINUTE }
  await months.pause(HOUR)
  await months.start(program, options)
  assert.ok((await months.cluster.read(CHANGELOG))[0].offset > 0)
  assert.deepEqual(months.warnings, [])
})

scenario('a store on disk outlives its changelog, and fills it again', async (months) => {
  const program = hourly({ 'retention.ms': String(DAY) })
  const friday = await months.start(program, { ...exactlyOnce, ...months.onDisk })
  for (const _ of [1, 2]) await months.send('till', 'sale')
  await friday.close()
  await months.pause(WEEKEND)
  assert.deepEqual(await months.liveKeys('hourly'), [])

  const monday = await months.start(program, { ...exactlyOnce, ...months.onDisk })
  await months.cluster.sleep(2000)
  await monday.close()
  await months.start(program, exactlyOnce)
  await months.send('till', 'sale')
  assert.deepEqual(await months.cluster.values('out'), ['till 2'])
  assert.deepEqual(months.warnings, [])
})

scenario('a store on disk that has missed deleted records needs consent, and keeps what it has', async (months) => {
  const program = hourly({ 'retention.ms': String(DAY) })
  for (const [key, options] of Object.entries({ here: months.onDisk, elsewhere: {} })) {
    await using _ = await months.start(program, options)
    await months.send(key, 'sale')
  }
  await months.pause(WEEKEND)
  for (const _ of [1, 2])
    await assert.rejects(months.start(program, months.onDisk), { reason: 'STATE_RECORDS_DELETED' })
  months.warnings.length = 0

  await months.start(program, { ...months.onDisk, ...ACCEPTING })
  await months.send('till', 'sale')
  assert.deepEqual(await months.cluster.values('out'), ['here 1'])
  assert.match(months.warnings.join(), /^The store hourly may have lost open windows .* offsets 1 to \d of/)
})

scenario('a new retention rebuilds a store on disk only from a complete changelog', async (months) => {
  const restoredCounts: number[] = []
  for (const [hours, pauseMs] of [
    [1, 0],
    [2, 0],
    [2, WEEKEND],
    [3, 0]
  ]) {
    let restored = 0
    const stateRestoreListener = { onRestoreEnd: (_: unknown, __: string, count: number) => (restored += count) }
    const program = hourly({ 'retention.ms': String(DAY) }, hours * HOUR)
    const streams = await months.start(program, { ...months.onDisk, stateRestoreListener })
    restoredCounts.push(restored)
    await months.send('till', 'sale')
    await streams.close()
    await months.pause(pauseMs)
  }
  assert.deepEqual(restoredCounts, [0, 1, 0, 0])
  assert.deepEqual(await months.cluster.values('out'), ['till 3'])
  assert.deepEqual(months.warnings, [])
})

scenario('every expired window gets one tombstone, even if another version wrote it', async (months) => {
  const start = months.now - 30 * DAY
  {
    // An explicit policy without deletion gets no tombstones, as under release 0.8.
    await using _ = await months.start(hourly({ 'cleanup.policy': 'compact', 'segment.ms': String(365 * DAY) }))
    for (const day of [0, 0, 2, 4]) await months.send('till', 'sale', start + day * DAY)
    assert.equal(await months.tombstoneCount(), 0)
  }
  await months.configure('hourly', { 'cleanup.policy': 'compact,delete', 'retention.ms': '31536000000001' })
  const counts = []
  for (const time of [4 * DAY + 2 * HOUR, 4 * DAY + 4 * HOUR, 6 * DAY]) {
    await using _ = await months.start(hourly())
    await months.send('till', 'sale', start + time)
    await months.cluster.sleep(3000)
    counts.push(await months.tombstoneCount())
  }
  assert.deepEqual(counts, [2, 2, 5])
  assert.equal((await months.liveKeys('hourly')).length, 1)
})

scenario('a changelog keeps its windows for a retention that an administrator has raised', async (months) => {
  await months.createOldChangelog('hourly', 10 * DAY, { 'segment.ms': String(365 * DAY) })
  await months.start(hourly())
  const start = months.now - 13 * DAY
  const counts = []
  for (const day of [0, 5, 13]) {
    await months.send('till', 'sale', start + day * DAY)
    await months.cluster.sleep(3000)
    counts.push((await months.liveKeys('hourly')).length)
  }
  assert.deepEqual(counts, [1, 2, 2])
})

scenario('a changelog with an unlimited retention from an administrator gets no tombstones', async (months) => {
  await months.createOldChangelog('hourly', HOUR, { 'retention.ms': '-1' })
  await months.start(hourly())
  for (const day of [30, 0]) await months.send('till', 'sale', months.now - day * DAY)
  await months.cluster.sleep(3000)
  assert.equal(await months.tombstoneCount(), 0)
})

scenario('stream time that is not committed deletes nothing', async (months) => {
  const start = months.now - 30 * DAY
  {
    await using _ = await months.start(pairs('join'), atLeastOnce)
    await months.send('a', 'left1', start)
  }
  const crashing = await months.start(pairs('join'), { ...atLeastOnce, commitIntervalMs: HOUR })
  await months.send('a', 'right1', start)
  await months.send('a', 'left2', start + 3 * DAY)
  await months.cluster.sleep(3000)
  crashing.kill()
  assert.equal(await months.tombstoneCount('pairs-this-join-store'), 0)

  await months.cluster.sleep(2 * SESSION_MS)
  await months.start(pairs('join'), atLeastOnce)
  await months.cluster.until(async () => (await months.tombstoneCount('pairs-this-join-store')) === 1)
  assert.deepEqual(await months.cluster.values('out'), ['left1+right1', 'left1+right1'])
})

scenario('a late record is treated the same after a restart', async (months) => {
  const program: Program = (builder, sleep) => {
    pairs('outerJoin')(builder, sleep)
    const suppressed = Suppressed.untilTimeLimit(HOUR, Suppressed.BufferConfig.unbounded())
    builder.stream('in', text).toTable(text).suppress(suppressed).toStream().to('expected', text)
  }
  const start = Math.floor(months.now / DAY - 1) * DAY
  {
    await using _ = await months.start(program, months.onDisk)
    await months.send('a', 'left1', start)
    // A join looks for unmatched records at most once a second.
    await months.cluster.sleep(1000)
    await months.send('b', 'left2', start + 150 * MINUTE)
  }
  await months.start(program, months.onDisk)
  await months.send('a', 'right1', start)
  assert.deepEqual(await months.cluster.values('out'), ['left1+null', 'null+right1'])
  assert.deepEqual(await months.cluster.values('expected'), ['left1', 'right1'])
})

scenario('a store on disk recomputes old windows after a tool has rewound the offsets', async (months) => {
  const counts: number[] = []
  const program: Program = (builder) =>
    builder
      .stream('in', text)
      .groupByKey()
      .windowedBy(new TimeWindows(HOUR, { graceMs: 0 }))
      .count({ store: 'hourly' })
      .toStream()
      .foreach((_, count) => void counts.push(count))
  const options = { ...months.onDisk, statestoreCacheMaxBytes: 0 }
  const start = months.now - 10 * HOUR
  const first = await months.start(program, options)
  for (const _ of [1, 2]) await months.send('till', 'sale', start)
  await months.send('till', 'sale')
  await first.close()
  await months.cluster.sleep(2 * SESSION_MS)

  await months.cluster.admin.alterConsumerGroupOffsets('app', [{ topic: 'in', partition: 0, offset: 0 }])
  await months.start(program, options)
  await months.cluster.until(async () => counts.length === 6)
  // The last window was still in the store.
  assert.deepEqual(counts, [1, 2, 1, 1, 2, 2])
})

scenario('an exactly-once application continues quietly after an idle month', async (months) => {
  await months.start(hourly(), exactlyOnce)
  for (const _ of [1, 2]) await months.send('till', 'sale')
  await months.pause(30 * DAY)
  await months.send('till', 'sale')
  await months.cluster.until(async () => (await months.cluster.values('out')).length > 0)
  assert.deepEqual(await months.cluster.values('out'), ['till 2'])
  assert.deepEqual(months.warnings, [])
})

scenario('state whose committed offsets have expired is refused', async (months) => {
  const first = await months.start(hourly())
  await months.send('till', 'sale')
  await first.close()
  // As on Apache Kafka.
  await months.cluster.admin.deleteConsumerGroups(['app'])
  await months.pause(30 * DAY)
  await assert.rejects(months.start(hourly()), { reason: 'STATE_WITHOUT_OFFSETS' })
})

test('optional entries never make the offset metadata too long', () => {
  const entries = (count: number) => Array.from({ length: count }, (_, at) => [OPTIONAL_PREFIX + at, at] as const)
  const sizes = [10, 500].map((count) => {
    const encoded = encodeOffsetMetadata({ partitionTime: 1, processors: new Map([['needed', 1], ...entries(count)]) })
    return decodeOffsetMetadata(encoded).processors.size
  })
  assert.deepEqual(sizes, [11, 1])
})
