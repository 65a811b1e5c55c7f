// A table whose tombstones were removed before it read them deletes those rows, unless a key can be missing for another
// reason. Each rule is tested with brokers that report removals, and with brokers that do not.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { crc32c } from '@odradek/base'
import type { Serde } from '@odradek/client'
import type { UpgradeProblem } from '@odradek/streams'
import { withCluster } from '@odradek/testkit/cluster'
import { encodeOffsetMetadata } from '../../../packages/libraries/streams/src/thread/offset-metadata.ts'
import { Directory, listKeys, type Program, QUICK_CLEANER, QUICK_COMPACTION, text } from './directory.ts'

const ACCEPTED = { acceptStateLoss: ['users:deleted-records'] }
/** The only note of release 0.12. */
const COVERED_OFFSET = `#?removed${crc32c(Buffer.from('users')).toString(16)}`
const STOPPED = 'STATE_RECORDS_DELETED'

/** The topic starts with the keys `ann` and `bob`. */
function scenario(title: string, run: (directory: Directory, hasReports: boolean) => Promise<void>): void {
  for (const hasReports of [true, false]) {
    test(`${title} (${hasReports ? 'with' : 'without'} reports)`, () =>
      withCluster({ topics: { visits: 1, out: 1, former: 1 }, settings: QUICK_CLEANER }, async (cluster) => {
        await cluster.admin.createTopics([{ name: 'users', numPartitions: 1, configs: QUICK_COMPACTION }])
        const directory = new Directory(cluster, { hasReports })
        for (const key of ['ann', 'bob']) await directory.send(key, 'user')
        await run(directory, hasReports)
      }))
  }
}

const joinVisits: Program = (builder) =>
  builder
    .stream('visits', text)
    .leftJoin(builder.table('users', { ...text, store: 'users' }), (_, user) => user ?? 'nobody')
    .to('out', text)

/** Stores other bytes than the topic has. */
const upperCase: Serde<string> = {
  serialize: (key) => key.toUpperCase(),
  deserialize: (bytes) => String(bytes).toLowerCase()
}

const tables: Record<string, Program> = {
  'a table': (builder) => builder.table('users', { ...text, store: 'users' }),
  'a versioned table': (builder) =>
    builder
      .table('users', { ...text, store: 'versions', historyMs: 60_000 })
      .mapValues((_, user) => user, { ...text, store: 'users' }),
  'a table whose only store is that of a filter': (builder) =>
    builder.table('users', text).filter(() => true, { ...text, store: 'users' }),
  'a table whose serde changes the key bytes': (builder) =>
    builder.table('users', { ...text, key: upperCase, store: 'users' }),
  'a global table': (builder) => builder.globalTable('users', { ...text, store: 'users' })
}

for (const [name, program] of Object.entries(tables)) {
  scenario(`${name} deletes the row of a tombstone that it has lagged behind`, async (directory) => {
    directory.program = program
    await using streams = await directory.start()
    assert.deepEqual(listKeys(streams), ['ann', 'bob'])
    await directory.withoutRequests(() => directory.erase('ann'))

    await directory.cluster.sleep(3000)
    assert.deepEqual([listKeys(streams), directory.machine.warnings], [['bob', 'last'], []])
  })
}

scenario('a tombstone that was removed during a stop takes effect before the waiting records', async (directory) => {
  directory.program = joinVisits
  assert.deepEqual(await directory.run(), ['ann', 'bob'])
  await directory.erase('ann')
  for (const key of ['ann', 'bob']) await directory.send(key, 'visit', 'visits')

  assert.deepEqual(await directory.run(), ['bob', 'last'])
  assert.deepEqual([await directory.cluster.values('out'), directory.machine.warnings], [['nobody', 'user'], []])
})

scenario('a row whose tombstone is still in the topic is joined until that tombstone', async (directory) => {
  directory.program = joinVisits
  await directory.run()
  await directory.erase('ann')
  await directory.send('bob', 'visit', 'visits')
  await directory.cluster.sleep(10)
  await directory.send('bob', null)
  await directory.configure('delete.retention.ms', '60000')
  await directory.compact()
  await directory.configure('delete.retention.ms', '100')

  assert.deepEqual(await directory.run(), ['last'])
  assert.deepEqual(await directory.cluster.values('out'), ['user'])
})

/** Leaves the offset metadata as release 0.12 writes it. */
async function forgetOrigin({ cluster }: Directory): Promise<void> {
  const metadata = encodeOffsetMetadata({ partitionTime: 1, processors: new Map([[COVERED_OFFSET, 0]]) })
  await cluster.admin.alterConsumerGroupOffsets('app', [{ topic: 'users', partition: 0, offset: 2, metadata }])
}

/** Each cause follows a first run, and leaves the table with the row `ann`, which the topic is about to lose. */
const doubts: Record<string, (directory: Directory) => Promise<unknown>> = {
  'cleanup.policy=compact,delete': (directory) => directory.configure('cleanup.policy', 'compact,delete'),
  async 'deleted records'(directory) {
    await directory.configure('cleanup.policy', 'compact,delete')
    await directory.cluster.admin.deleteRecords([{ topic: 'users', partition: 0, beforeOffset: 2 }])
    await directory.configure('cleanup.policy', 'compact')
  },
  async 'a recreated topic'(directory) {
    const { admin } = directory.cluster
    await admin.deleteTopics(['users'])
    await admin.createTopics([{ name: 'users', numPartitions: 1, configs: QUICK_COMPACTION }])
    await directory.send('ann', 'user')
    await directory.run()
  },
  'no note of its origin': forgetOrigin,
  async 'a processor that can write to the store'(directory) {
    directory.program = (builder) => {
      builder.table('users', { ...text, store: 'users' })
      builder.stream('visits', text).process(() => ({ process() {} }), { stores: ['users'] })
    }
  },
  async 'a key that has become unreadable'(directory) {
    const key: Serde<string> = {
      serialize: (name) => name,
      deserialize: (bytes, topic) => (topic === 'users' && String(bytes) === 'bob' ? assert.fail() : String(bytes))
    }
    directory.program = (builder) => builder.table('users', { ...text, key, store: 'users' })
  }
}

async function assertKeepsRows(directory: Directory, hasReports: boolean, keys: string[]): Promise<void> {
  await directory.erase('ann')
  if (hasReports) {
    assert.deepEqual([await directory.run(), await directory.run()], [STOPPED, STOPPED])
    assert.deepEqual(await directory.run(ACCEPTED), keys)
  }
  assert.deepEqual(await directory.run(), keys)
}

for (const [name, cause] of Object.entries(doubts)) {
  scenario(`with ${name}, a table deletes nothing`, async (directory, hasReports) => {
    assert.deepEqual(await directory.run(), ['ann', 'bob'])
    await cause(directory)
    await assertKeepsRows(directory, hasReports, ['ann', 'bob', 'last'])
  })
}

scenario('with rows of a former input, a table deletes nothing', async (directory, hasReports) => {
  await directory.send('cy', 'user', 'former')
  directory.program = (builder) => builder.table('former', { ...text, store: 'users' })
  assert.deepEqual(await directory.run(), ['cy'])

  directory.program = tables['a table']
  const problems: UpgradeProblem[] = await directory.start().then(
    () => assert.fail('the change is refused'),
    (error) => error.details.problems
  )
  assert.deepEqual(await directory.run({ acceptStateLoss: problems.flatMap(({ id }) => id ?? []) }), [
    'ann',
    'bob',
    'cy'
  ])
  await directory.cluster.admin.deleteTopics(['former'])
  await assertKeepsRows(directory, hasReports, ['ann', 'bob', 'cy', 'last'])
})

scenario('a table without a note of its origin is repaired once the topic has had all its keys', async (directory) => {
  await directory.run()
  await forgetOrigin(directory)
  await directory.run()
  await directory.erase('ann')
  assert.deepEqual([await directory.run(), directory.machine.warnings], [['bob', 'last'], []])
})

scenario('a versioned table keeps a row that is newer than its tombstone', async (directory, hasReports) => {
  directory.program = tables['a versioned table']
  await directory.configure('delete.retention.ms', '60000')
  await using producer = directory.cluster.kafka.producer()
  await producer.send('users', { key: 'bob', value: null, timestamp: directory.machine.world.clock.now() - 120_000 })
  assert.deepEqual(await directory.run(), ['ann', 'bob'])

  await directory.configure('delete.retention.ms', '100')
  await assertKeepsRows(directory, hasReports, ['ann', 'bob', 'last'])
})

scenario('a versioned table deletes a row from the future', async (directory) => {
  const { cluster, machine } = directory
  directory.program = (builder) => builder.table('users', { ...text, store: 'users', historyMs: 60_000 })
  await using producer = cluster.kafka.producer()
  await producer.send('users', { key: 'ann', value: 'early', timestamp: machine.world.clock.now() + 5000 })
  await (await directory.start()).close()
  await cluster.sleep(2000)
  await directory.erase('ann')

  directory.program = (builder) =>
    builder
      .stream('visits', text)
      .leftJoin(builder.table('users', { ...text, store: 'users', historyMs: 60_000 }), (_, user) => user ?? 'nobody')
      .to('out', text)
  await using _streams = await directory.start()
  await directory.send('ann', 'visit', 'visits')
  await cluster.sleep(2000)
  assert.deepEqual(await cluster.values('out'), ['nobody'])
})

scenario('a table that lacks no key continues, even if it could not tell why one is missing', async (directory) => {
  await directory.configure('cleanup.policy', 'compact,delete')
  await directory.run()
  await directory.send('cy', 'user')
  await directory.erase('cy')
  assert.deepEqual([await directory.run(), directory.machine.warnings], [['ann', 'bob', 'last'], []])
})

scenario('a table is still repaired after a tool has set its offset', async (directory) => {
  await directory.run()
  await directory.cluster.admin.alterConsumerGroupOffsets('app', [{ topic: 'users', partition: 0, offset: 0 }])
  await directory.run()
  await directory.erase('ann')
  assert.deepEqual(await directory.run(), ['bob', 'last'])
})

scenario('removed values and transaction markers cause no comparison', async (directory, hasReports) => {
  if (!hasReports) await directory.configure('delete.retention.ms', '60000')
  await directory.run()
  await using producer = directory.cluster.kafka.producer({ transactionalId: 'writer' })
  for (const value of ['first', 'second']) await producer.transaction((tx) => tx.send('users', { key: 'bob', value }))
  await directory.compact()

  // A comparison would read the key `ann`, whose record the table has passed.
  const read = new Set<string>()
  const key: Serde<string> = {
    serialize: (name) => name,
    deserialize(bytes, topic) {
      if (topic === 'users') read.add(String(bytes))
      return String(bytes)
    }
  }
  directory.program = (builder) => builder.table('users', { ...text, key, store: 'users' })
  assert.deepEqual(await directory.run(), ['ann', 'bob', 'last'])
  assert.deepEqual([...read], ['bob', 'last'])
})

scenario('a queued record from the future does not hold up a repair', async (directory) => {
  const { cluster } = directory
  directory.program = joinVisits
  await using streams = await directory.start()
  streams.pause()
  await using producer = cluster.kafka.producer()
  await producer.send('users', { key: 'bob', value: 'early', timestamp: directory.machine.world.clock.now() + 600_000 })
  await cluster.sleep(1000)
  await directory.withoutRequests(() => directory.erase('ann'))
  await cluster.sleep(1000)
  streams.resume()

  await cluster.sleep(3000)
  assert.deepEqual(listKeys(streams), ['bob', 'last'])
})

scenario('other tasks continue while a comparison waits', async (directory) => {
  const loading = Promise.withResolvers<void>()
  let isSlow = false
  const key = {
    ...text.key,
    load: (bytes: Buffer) => (isSlow && String(bytes) === 'bob' ? loading.promise : undefined)
  }
  directory.program = (builder) => {
    builder.table('users', { ...text, key, store: 'users' })
    builder.stream('visits', text).to('out', text)
  }
  await directory.run()
  await directory.erase('ann')
  isSlow = true

  await using streams = await directory.start()
  await directory.send('ann', 'visit', 'visits')
  await directory.cluster.until(async () => (await directory.cluster.values('out')).length === 1, 5000)
  assert.deepEqual(listKeys(streams), ['ann', 'bob'])

  // The key returns after the comparison has read the topic.
  await directory.send('ann', 'again')
  loading.resolve()
  await directory.cluster.sleep(3000)
  assert.deepEqual(listKeys(streams), ['ann', 'bob', 'last'])
})
