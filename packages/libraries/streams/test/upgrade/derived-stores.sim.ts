// Stores that are added to, return to, or are discarded from an application with state.
import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { simulate } from '@odradek/testkit'
import {
  checkUpgrade,
  JoinWindows,
  type KTable,
  StreamsBuilder,
  type StreamsOptions,
  TimeWindows
} from '../../src/index.ts'
import { RecordCollector } from '../../src/thread/record-collector.ts'
import { TimeSlices } from '../../src/thread/time-slices.ts'
import { exactlyOnce, type Program, SimulatedCluster, text } from '../simulated.ts'
import { tryStart } from './deployments.ts'

const KEYS = [...'abcdefgh']
const rows = (value: string, keys = KEYS) => keys.map((key) => [key, value] as const)
const lines = (value: string, keys = KEYS) => keys.map((key) => `${key}=${value}`)
const users = (builder: StreamsBuilder) => builder.stream('users', text).toTable({ ...text, store: 'users' })
const write = <V>(table: KTable<string, V>) =>
  table
    .toStream()
    .mapValues((_, value) => String(value))
    .to('out', text)
const latest = (output: readonly string[]) => Object.fromEntries(output.map((line) => line.split('=')))

/** Runs two instances until they are idle, and returns their output. */
type Deploy = (program: Program, options?: StreamsOptions) => Promise<string[]>

function scenario(title: string, run: (cluster: SimulatedCluster, deploy: Deploy) => Promise<void>): void {
  test(title, async () => {
    await simulate({ seed: 1 }, async (sim) => {
      const cluster = await SimulatedCluster.start(sim, { users: 2, in: 2, out: 1 })
      const output = cluster.follow('out')
      const deploy: Deploy = async (program, options) => {
        const all = ['a', 'b'].map((node) => cluster.instance(node, program, { ...exactlyOnce, ...options }))
        await Promise.all(all.map((each) => each.start()))
        await cluster.sleep(2000)
        await Promise.all(all.map((each) => each.close()))
        for (const { error } of all) assert.ifError(error)
        return output.splice(0)
      }
      await sim.complete(cluster.send('users', rows('Oslo')).then(() => run(cluster, deploy)))
    })
  })
}

const filtering =
  (options: object): Program =>
  (builder) => {
    const local = users(builder).filter((_, city) => city === 'Oslo', options)
    write(local)
    builder
      .stream('in', text)
      .join(local, (item) => item)
      .to('out', text)
  }

for (const options of [{}, { historyMs: 1 }, { logging: false }])
  scenario(
    `a filter's new store ${JSON.stringify(options)} is filled silently, also after a rollback`,
    async (cluster, deploy) => {
      const stored = filtering({ store: 'local', ...options })
      await deploy(filtering({}))
      await cluster.send('in', rows('tea'))
      assert.deepEqual((await deploy(stored)).sort(), lines('tea'))

      await cluster.send('users', [
        ['a', 'Rome'],
        ['z', 'Oslo']
      ])
      await deploy(filtering({}))
      await cluster.send('in', rows('milk', ['a', 'b', 'z']))
      assert.deepEqual((await deploy(stored)).sort(), lines('milk', ['b', 'z']))
    }
  )

scenario('a store is filled again after an old instance has run its task', async (cluster, deploy) => {
  const stored = filtering({ store: 'local' })
  await using old = cluster.instance('c', filtering({}), exactlyOnce)
  await old.start()
  await deploy(stored)
  await cluster.send('users', rows('Rome', KEYS.slice(1)))
  await cluster.sleep(3000)
  await old.close()
  await deploy(stored)
  await cluster.send('in', rows('tea'))
  assert.deepEqual(await deploy(stored), ['a=tea'])
})

const counting =
  (stores: string[], name?: string): Program =>
  (builder) => {
    const grouped = users(builder).groupBy((key, city) => [city, key], { ...text, name })
    for (const store of stores) write(grouped.count({ store }))
  }

scenario('a new count includes each existing row once, also after a rollback', async (cluster, deploy) => {
  await deploy(counting(['m']))
  assert.deepEqual(latest(await deploy(counting(['m', 'n']))), { Oslo: '8' })
  assert.deepEqual(await deploy(counting(['m', 'n'])), [])
  await cluster.send('users', [['a', 'Rome']])
  assert.deepEqual(latest(await deploy(counting(['m']))), { Oslo: '7', Rome: '1' })
  assert.deepEqual(latest(await deploy(counting(['m', 'n']))), { Oslo: '7', Rome: '1' })
})

scenario('a count is not replayed a second time after an old instance has run its task', async (cluster, deploy) => {
  await deploy((builder) => void users(builder))
  assert.deepEqual(latest(await deploy(counting(['n']))), { Oslo: '8' })

  // A version without the count commits further offsets, and copies the markers unchanged.
  await cluster.send('users', rows('Oslo'))
  const admin = cluster.kafka.admin()
  const { offsets } = (await admin.listConsumerGroupOffsets(['app'])).get('app') ?? assert.fail()
  const moved = [...offsets.values()].flatMap((each) => (each?.topic === 'users' ? each : []))
  await admin.alterConsumerGroupOffsets(
    'app',
    moved.map(({ topic, partition, offset, metadata }) => ({ topic, partition, metadata, offset: 2 * offset }))
  )
  const { world, warnings } = cluster.machine('c')
  await using next = cluster.instance('c', counting(['n']), { ...exactlyOnce, world })
  const output = cluster.follow('out')
  await cluster.sleep(500)
  output.length = 0
  await next.start()
  await cluster.sleep(3000)
  assert.match(warnings.join(), /changed while the store n was not in use/)
  assert.deepEqual(output, [])
})

scenario('a replay that fails after a commit resumes on other instances', async (cluster, deploy) => {
  let callCount = 0
  const version: Program = (builder) => {
    const grouped = users(builder).groupBy(
      (key, city) => (++callCount === 4 ? assert.fail('crash') : [city, key]),
      text
    )
    write(grouped.count({ store: 'n' }))
  }
  await deploy(users)
  // Each row ends its time slice, and is committed.
  let callsBeforeSlice = 0
  const { yield: yieldTurn } = TimeSlices.prototype
  mock.method(TimeSlices.prototype, 'yield', function (this: TimeSlices) {
    callsBeforeSlice = callCount
    return yieldTurn.call(this)
  })
  mock.getter(RecordCollector.prototype, 'wantsCommit', () => callCount > 0)
  mock.method(TimeSlices.prototype, 'isSliceOver', () => callCount > callsBeforeSlice)
  const failing = cluster.instance('c', version, exactlyOnce)
  await assert.rejects(failing.start(), /crash/).finally(() => mock.restoreAll())
  assert.deepEqual(latest(await deploy(version)), { Oslo: '8' })
  assert.equal(callCount, KEYS.length + 1, 'only the failed row is repeated')
})

scenario('a suppress buffer that returns after a rollback releases current values', async (cluster, deploy) => {
  const direct: Program = (builder) => write(users(builder))
  const delayed =
    (untilTimeLimitMs: number): Program =>
    (builder) =>
      write(users(builder).suppress({ untilTimeLimitMs, name: 's' }))
  await deploy(direct)
  await cluster.send('users', rows('Rome', ['a', 'b']))
  await deploy(delayed(60_000))
  await cluster.send('users', [['a', 'Bern']])
  await deploy(direct)
  await cluster.send('users', rows('Oslo', KEYS.slice(2)))
  const { a, b } = latest(await deploy(delayed(0)))
  assert.deepEqual([a, b], ['Bern', 'Rome'])
})

scenario('an old instance that restarts does not block the deployment of a new count', async (cluster, deploy) => {
  await deploy(users)
  await using first = cluster.instance('c', counting(['n']), exactlyOnce)
  await first.start()
  await using old = cluster.instance('d', users, exactlyOnce)
  await old.start()
  assert.deepEqual(latest(await deploy(counting(['n']))), { Oslo: '8' })
})

scenario(
  'a count on a shared repartition topic is refused, and its id rebuilds both counts',
  async (cluster, deploy) => {
    await deploy(counting(['m'], 'g'))
    const next = counting(['m', 'n'], 'g')
    const [{ kind, id = '' }] = await tryStart(cluster.instance('a', next))
    assert.equal(kind, 'store-incomplete')
    await deploy(next, { acceptStateLoss: [id] })
    await cluster.send('users', [['z', 'Oslo']])
    assert.deepEqual(await deploy(next, { acceptStateLoss: [id] }), ['Oslo=9', 'Oslo=9'])
  }
)

scenario('a new foreign-key join subscribes the existing rows', async (cluster, deploy) => {
  const cities = (builder: StreamsBuilder) => builder.table('in', { ...text, store: 'cities' })
  const joining: Program = (builder) =>
    write(
      users(builder).join(
        cities(builder),
        (_, city) => city,
        (_, land) => land
      )
    )
  await cluster.send('in', [['Oslo', 'Norway']])
  await deploy((builder) => [users(builder), cities(builder)])
  assert.deepEqual((await deploy(joining)).sort(), lines('Norway'))
  await cluster.send('in', [['Oslo', 'Norge']])
  assert.deepEqual((await deploy(joining)).sort(), lines('Norge'))
})

scenario('a table of a consumed topic is refused unless it is restored from that topic', async (cluster, deploy) => {
  const version =
    (store?: string): Program =>
    (builder) => {
      const table = builder.table('users', { ...text, store }).mapValues((_, city) => city, { store: 'cities' })
      builder
        .stream('in', text)
        .join(table, (_, city) => city)
        .to('out', text)
    }
  await deploy((builder) => builder.stream('users').to('out'))
  const { world, warnings } = cluster.machine('c')
  await assert.rejects(
    cluster.instance('c', version(), { world }).start(),
    /table\(\) a store.*\n.*--input-topics (in,users|users,in)$/
  )
  assert.deepEqual(warnings, [])
  await cluster.send('in', rows('tea'))
  assert.deepEqual((await deploy(version('users'))).sort(), lines('Oslo'))
})

/** Runs one instance until it is idle, and returns its warnings. */
async function collectWarnings(cluster: SimulatedCluster, program: Program): Promise<string> {
  const { world, warnings } = cluster.machine('c')
  await using instance = cluster.instance('c', program, { ...exactlyOnce, world })
  await instance.start()
  await cluster.sleep(2000)
  return warnings.join('\n')
}

for (const target of ['earliest', 'latest'] as const)
  scenario(`a table starts on trimmed input after a reset to the ${target} offsets`, async (cluster, deploy) => {
    const { admin } = cluster
    const program: Program = (builder) =>
      write(builder.table('users', text).mapValues((_, city) => city, { store: 'cities' }))
    const partitions = [0, 1].map((partition) => ({ topic: 'users', partition }))
    await deploy(program)
    await admin.deleteRecords(partitions.map((each) => ({ ...each, beforeOffset: -1 })))
    await cluster.send('users', rows('Rome'))

    const offsets = await admin.listOffsets(partitions.map((each) => ({ ...each, spec: target })))
    await admin.alterConsumerGroupOffsets(
      'app',
      [...offsets.values()].map(({ partition, offset }) => ({ topic: 'users', partition, offset }))
    )
    await admin.deleteTopics(['app-cities-changelog', 'app-odradek-topology'])
    await cluster.sleep(500)

    assert.match(await collectWarnings(cluster, program), target === 'latest' ? /cities starts without the rows/ : /^$/)
    assert.deepEqual((await deploy(program)).sort(), target === 'latest' ? [] : lines('Rome'))
  })

scenario('a new toTable needs consent once, and only if its input was consumed', async (cluster, deploy) => {
  await deploy((builder) => builder.stream('users').to('out'))
  const program: Program = (builder) => [users(builder), builder.stream('in', text).toTable({ ...text, store: 'in' })]
  const { details } = await cluster
    .instance('b', program)
    .start()
    .catch((error) => error)
  const [{ id, store }, ...others] = details.problems
  assert.deepEqual([store, others], ['users', []])
  await using accepting = cluster.instance('b', program, { acceptStateLoss: [id] })
  await accepting.start()
  await accepting.close()
  assert.equal(await collectWarnings(cluster, program), '')
})

scenario('waiting records get their unmatched results after a join becomes a left join', async (cluster, deploy) => {
  const version =
    (type: 'join' | 'leftJoin'): Program =>
    (builder) => {
      const [left, right] = ['users', 'in'].map((name) => builder.stream(name, text))
      const args = [
        right,
        (_: string, item: unknown) => String(item),
        new JoinWindows(15_000, { graceMs: 0 }),
        { store: 'j' }
      ] as const
      const joined = type === 'join' ? left.join(...args) : left.leftJoin(...args)
      joined.to('out', text)
      if (type === 'leftJoin')
        builder.build().reuseChangelog({ store: 'j-outer-other-join-store', previousStore: 'j-other-join-store' })
    }
  await cluster.send('in', [['a', 'tea']])
  assert.deepEqual(await deploy(version('join')), ['a=tea'])
  await cluster.sleep(16_000)
  await cluster.send('in', rows('late'))
  assert.deepEqual((await deploy(version('leftJoin'))).sort(), lines('null', KEYS.slice(1)))
})

scenario('a suppress buffer is discarded with the store that feeds it', async (cluster, deploy) => {
  const version =
    (sizeMs: number): Program =>
    (builder) => {
      const counts = builder
        .stream('users', text)
        .groupByKey()
        .windowedBy(new TimeWindows(sizeMs, { graceMs: 0 }))
        .count({ store: 'n' })
      counts
        .suppress({ untilWindowCloses: true, name: 'final' })
        .toStream(({ key }) => key)
        .to('out', { key: text.key })
    }
  await deploy(version(100))
  const acceptStateLoss = (await tryStart(cluster.instance('a', version(500)))).flatMap(({ id }) => id ?? [])
  await cluster.send('users', rows('Rome'))
  assert.deepEqual(await deploy(version(500), { acceptStateLoss }), [])
})

scenario(
  'an accepted removal rolls out, and its topics are deleted after the next full stop',
  async (cluster, deploy) => {
    const topics = async () =>
      [...(await cluster.admin.listTopics()).keys()].filter((name) => name.startsWith('app-n-'))
    await using old = cluster.instance('c', counting(['n']), exactlyOnce)
    await old.start()
    const acceptStateLoss = (await tryStart(cluster.instance('a', users))).flatMap(({ id }) => id ?? [])
    await deploy(users, { acceptStateLoss })
    await old.close()
    assert.ifError(old.error)
    assert.equal((await topics()).length, 2)
    await deploy(users)
    assert.deepEqual(await topics(), [])
  }
)

test('checkUpgrade reports a table of a topic that fed another store', () => {
  const [previous, next] = [new StreamsBuilder(), new StreamsBuilder()]
  previous.stream('in', text).groupByKey().count({ store: 'n' })
  next
    .table('in', { ...text, store: 't' })
    .toStream()
    .groupByKey()
    .count({ store: 'n' })
  assert.equal(checkUpgrade(previous.build(), next.build()).at(0)?.kind, 'store-incomplete')
})
