// odradek doctor on clusters and folders with and without problems.

import assert from 'node:assert/strict'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import type { Clients } from '@odradek/operations'
import { examineCluster } from '@odradek/operations/checkup'
import { Kafka } from '@odradek/queue'
import { clientsOf } from '@odradek/server/console'
import { startConsole } from '@odradek/testkit/console'
import { partial } from '@odradek/testkit/partial'
import { nodeDisk } from '@odradek/world/node'
import type { CommandIo } from '../src/commands/support/io.ts'
import { examineDirectories } from '../src/examine-directory.ts'
import { type EmbeddedKafka, startKafka } from '../src/index.ts'
import { main } from '../src/main.ts'

const doctor = (...args: readonly string[]) => odradek('doctor', ...args)

async function odradek(...args: readonly string[]) {
  const out: string[] = []
  const io = {
    out: (text: string) => out.push(text),
    err: (text: string) => out.push(text),
    cwd: '/',
    env: {},
    isErrorTerminal: false
  }
  const code = await main([...args], partial<CommandIo>(io))
  return { code, text: out.join('') }
}

/** The waits of a checkup end immediately. */
const world: Omit<Clients['world'], 'network' | 'scheduler'> = {
  clock: { now: () => Date.now(), monotonicMs: () => performance.now() },
  timers: {
    schedule(_, run) {
      const waiting = setImmediate(run)
      return { cancel: () => clearImmediate(waiting) }
    },
    defer: (run) => void setImmediate(run)
  }
}

describe('one broker', () => {
  let kafka: EmbeddedKafka
  let client: Kafka
  before(async () => {
    kafka = await startKafka({ topics: [{ name: 'orders', partitions: 2 }] })
    client = new Kafka({ brokers: kafka.bootstrapServers })
  })
  after(async () => {
    await client.close()
    await kafka.close()
  })

  const checks = async () => {
    const own = clientsOf(client, {})
    const clients = { ...own, world: { ...own.world, ...world } }
    const { findings, unknown } = await examineCluster(clients)
    assert.deepEqual(unknown, [])
    return findings.map(({ check, examples }) => `${check}: ${examples.join('; ')}`)
  }
  const send = async (partition: number, timestamp = Date.now()) => {
    await using producer = client.producer()
    await producer.send('orders', { partition, timestamp, value: 'x' })
  }

  test('has no findings, even while a group reads', async () => {
    await send(0)
    await using consumer = client.consumer({ groupId: 'at-work', autoOffsetReset: 'earliest' })
    consumer.subscribe(['orders'])
    while ((await consumer.poll({ timeoutMs: 100 })).isEmpty);
    await consumer.commitSync()
    await send(1)
    assert.deepEqual(await checks(), [])
    for (const form of ['text', 'table'])
      assert.deepEqual(await doctor('-b', kafka.bootstrapServers, '-o', form), {
        code: 0,
        text: 'No problems found.\n'
      })
    await consumer.close()
    await client.admin().deleteConsumerGroups(['at-work'])
  })

  test('reports groups without consumers, unless only a transaction marker is unread', async () => {
    await using producer = client.producer({ transactionalId: 'copier' })
    await producer.initTransactions()
    producer.beginTransaction()
    const { offset } = await producer.send('orders', { partition: 0, value: 'last' })
    await producer.commitTransaction()
    await client.admin().alterConsumerGroupOffsets('read-all', [{ topic: 'orders', partition: 0, offset: offset + 1 }])
    await using consumer = client.consumer({ groupId: 'gone', autoOffsetReset: 'earliest' })
    consumer.subscribe(['orders'])
    while ((await consumer.poll({ timeoutMs: 100 })).isEmpty);
    await consumer.commitSync([{ topic: 'orders', partition: 0, offset: 0 }])
    await consumer.close()
    const found = await checks()
    assert.equal(found.length, 1)
    assert.match(found[0], /^groups-without-members: gone \(\d+ records\)$/)
    const { code, text } = await doctor('-b', kafka.bootstrapServers)
    assert.equal(code, 2)
    assert.equal(JSON.parse(text.split('\n')[0]).check, 'groups-without-members')
    await client.admin().deleteConsumerGroups(['gone', 'read-all'])
  })

  test('does not report a member or a transaction because their records have old timestamps', {
    timeout: 60_000
  }, async () => {
    await client.admin().createTopics([
      { name: 'slow', numPartitions: 1 },
      { name: 'open', numPartitions: 1 }
    ])
    const old = Date.now() - 3_600_000
    await using producer = client.producer({ transactionalId: 'open-ended' })
    await producer.initTransactions()
    producer.beginTransaction()
    await producer.send('open', { timestamp: old, value: 'uncommitted' })
    await using plain = client.producer()
    await plain.send('slow', { timestamp: old, value: 'poison' })
    await using consumer = client.consumer({
      groupId: 'stuck',
      autoOffsetReset: 'earliest',
      isolationLevel: 'read_committed',
      enableAutoCommit: false
    })
    consumer.subscribe(['slow', 'open'])
    while ((await consumer.poll({ timeoutMs: 100 })).isEmpty);
    await consumer.commitSync([
      { topic: 'slow', partition: 0, offset: 0 },
      { topic: 'open', partition: 0, offset: 0 }
    ])
    // Old timestamps do not show how long a record has waited.
    assert.deepEqual(await checks(), [])
    await producer.abortTransaction()
  })

  test('reports that a group waits for its rebalance, but only when asked about that group', {
    timeout: 60_000
  }, async () => {
    const admin = client.admin()
    await admin.createTopics([{ name: 'moving', numPartitions: 1 }])
    await client.producer().send('moving', { value: 'x' })
    await admin.alterConsumerGroupOffsets('shifting', [{ topic: 'moving', partition: 0, offset: 0 }])
    const options = { groupId: 'shifting', groupProtocol: 'classic', enableAutoCommit: false } as const
    await using slow = client.consumer(options)
    slow.subscribe(['moving'])
    while ((await slow.poll({ timeoutMs: 100 })).isEmpty);
    await using shown = await startConsole(client)
    const ofGroup = async () =>
      JSON.parse(await shown.page('/api/groups/shifting/checkup')).map(({ check }: { check: string }) => check)
    assert.deepEqual(await ofGroup(), [])
    // The rebalance waits for the first member, which does not poll.
    await using late = client.consumer(options)
    late.subscribe(['moving'])
    while (String((await shown.api('/groups/shifting')).state) !== 'PreparingRebalance')
      await late.poll({ timeoutMs: 20 })
    assert.deepEqual(await ofGroup(), ['groups-rebalancing'])
    assert.doesNotMatch((await checks()).join(), /groups-rebalancing|shifting/)
    await slow.close()
  })
})

test('a lost broker is reported', { timeout: 60_000 }, async () => {
  await using kafka = await startKafka({ brokers: 3 })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  const admin = client.admin()
  await admin.createTopics([
    { name: 'safe', numPartitions: 1, replicationFactor: 3, configs: { 'min.insync.replicas': 3 } },
    { name: 'alone', replicasAssignments: { 0: [3] }, configs: { 'min.insync.replicas': 1 } }
  ])
  const { code, text } = await doctor('-b', kafka.bootstrapServers, '-o', 'text')
  assert.equal(code, 2)
  assert.match(text, /^warning: 1 topic has one replica.*odradek topic replicas alone 3\n$/s)
  await using shown = await startConsole(client)
  assert.match(await shown.page('/checkup'), /odradek topic replicas alone 3/)
  await kafka.brokers[2].stop()
  const isrOf = async () => (await admin.describeTopics(['safe'])).get('safe')?.partitions[0].isr.length
  while ((await isrOf()) !== 2) await setTimeout(20)
  const clients = clientsOf(client, {})
  let { findings } = await examineCluster(clients)
  // The broker is silent until the controller has fenced it.
  while (findings.some(({ check }) => check === 'brokers-silent')) findings = (await examineCluster(clients)).findings
  assert.deepEqual(
    // A controller is lost after it was silent for some time.
    findings.flatMap(({ check, severity, examples }) =>
      check === 'voters-lost' ? [] : [[check, severity, examples[0]]]
    ),
    [
      ['partitions-without-leader', 'error', 'alone-0'],
      ['partitions-under-min-isr', 'error', 'safe-0'],
      ['brokers-away', 'warning', '3'],
      ['partitions-under-replicated', 'warning', 'safe-0'],
      ['topics-alone', 'warning', 'alone']
    ]
  )
  assert.match(await shown.page('/'), /\+ 1 down.*Broker 3<\/td>/s)
  assert.match(await shown.page('/topics/alone/records'), /records of alone-0 are omitted/)
})

test('a broker that refuses connections is reported while the metadata still lists it', async () => {
  await using kafka = await startKafka({ topics: ['orders'] })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  const own = clientsOf(client, {})
  // Requests are answered, as by a broker that restarts before they time out.
  const network = { ...own.world.network, connect: () => Promise.reject(new Error('ECONNREFUSED')) }
  const { findings, unknown } = await examineCluster({ ...own, world: { ...own.world, network } })
  assert.deepEqual(
    findings.map(({ check, examples }) => `${check} ${examples}`),
    ['brokers-silent 1', 'partitions-leader-silent orders-0']
  )
  assert.deepEqual(
    unknown.map(({ part }) => part),
    ['groups and transactions of broker 1']
  )
})

test('the groups of the other brokers are checked while one refuses connections', async () => {
  await using kafka = await startKafka({ brokers: 2, config: { 'offsets.topic.num.partitions': 2 } })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  const admin = client.admin()
  await admin.createTopics([{ name: 'orders', replicasAssignments: { 0: [1], 1: [2] } }])
  await using producer = client.producer()
  const offsets = [0, 1].map((partition) => ({ topic: 'orders', partition, offset: 0 }))
  for (const { partition } of offsets) await producer.send('orders', { partition, value: 'x' })
  // These ids belong to different partitions of the offsets topic.
  for (const groupId of ['a', 'b']) {
    await using consumer = client.consumer({ groupId, autoOffsetReset: 'earliest', enableAutoCommit: false })
    consumer.subscribe(['orders'])
    while ((await consumer.poll({ timeoutMs: 100 })).isEmpty);
    await consumer.commitSync(offsets)
  }
  const groups = [...(await admin.describeConsumerGroups(['a', 'b'])).values()]
  const own = clientsOf(client, {})
  const down = groups[1].coordinator ?? assert.fail()
  const connect: typeof own.world.network.connect = (address) =>
    address.port === down.port ? Promise.reject(new Error('ECONNREFUSED')) : own.world.network.connect(address)
  const { findings } = await examineCluster({
    ...own,
    world: { ...own.world, network: { ...own.world.network, connect } }
  })
  assert.deepEqual(
    findings.find(({ check }) => check === 'groups-without-members')?.examples,
    groups.filter(({ coordinator }) => coordinator?.id !== down.id).map(({ groupId }) => `${groupId} (1 record)`)
  )
})

describe('a data directory', () => {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-doctor-'))
  const [data, crashed] = [join(folder, 'data'), join(folder, 'crashed')]
  after(() => rmSync(folder, { recursive: true }))

  test('is healthy while its node runs and after it has stopped, but not when it was killed', async () => {
    const kafka = await startKafka({ dataDir: data, topics: ['orders'], config: { 'log.segment.bytes': 1024 * 1024 } })
    await using client = new Kafka({ brokers: kafka.bootstrapServers })
    await using producer = client.producer()
    for (let i = 0; i < 4; i++) await producer.send('orders', { value: 'x'.repeat(400_000) })
    assert.deepEqual(await doctor(data, '-o', 'text'), { code: 0, text: 'No problems found.\n' })
    cpSync(data, crashed, { recursive: true })
    await kafka.close()
    assert.deepEqual(await doctor(data, '-o', 'text'), { code: 0, text: 'No problems found.\n' })
    const { code, text } = await doctor(crashed)
    assert.deepEqual([code, JSON.parse(text).check], [2, 'directory-not-stopped-cleanly'])
  })

  test('may end with an incomplete write after a crash, but has no damage before an intact batch', async () => {
    const path = join(crashed, 'orders-0', `${'2'.padStart(20, '0')}.log`)
    const bytes = readFileSync(path)
    const checksWith = async (content: Buffer) => {
      writeFileSync(path, content)
      return (await examineDirectories(nodeDisk, [crashed], () => {})).findings.map(({ check }) => check)
    }
    const flipped = (at: number) => Buffer.from(bytes).fill('y', at, at + 1)
    for (const torn of [bytes.subarray(0, -10), Buffer.concat([bytes, Buffer.alloc(100)]), flipped(bytes.length - 10)])
      assert.deepEqual(await checksWith(torn), ['directory-not-stopped-cleanly'])
    assert.deepEqual(await checksWith(flipped(1000)), ['segments-damaged', 'directory-not-stopped-cleanly'])
    writeFileSync(path, bytes)
  })

  test('is not called killed when its lock belongs to another user', async () => {
    const disk = Object.assign(Object.create(nodeDisk), { lock: () => Promise.reject({ code: 'EACCES' }) })
    const { findings, unknown } = await examineDirectories(disk, [crashed, data], () => {})
    assert.deepEqual([findings, unknown.map(({ part }) => part)], [[], [`the last stop of ${crashed}`]])
  })

  test('has a damaged segment, which stays as it is', async () => {
    const partition = join(data, readdirSync(data).find((name) => name.startsWith('orders-')) as string)
    const path = join(partition, readdirSync(partition).filter((name) => name.endsWith('.log'))[0])
    const bytes = readFileSync(path)
    bytes[bytes.length - 10] ^= 1
    writeFileSync(path, bytes)
    const { text } = await doctor(data)
    const { check, examples } = JSON.parse(text)
    assert.equal(check, 'segments-damaged')
    assert.match(examples[0], /0{20}\.log from offset 1( to 1)?$/)
    assert.deepEqual(readFileSync(path), bytes)
  })

  test('is reported when it is missing or holds no Kafka data', async () => {
    mkdirSync(join(folder, 'empty'))
    assert.equal(JSON.parse((await doctor(join(folder, 'empty'))).text).check, 'directory-not-formatted')
    assert.match((await doctor(join(folder, 'absent'))).text, /absent/)
  })

  test('is found inside a backup, where an empty copy is reported', async () => {
    const backup = join(folder, 'backup')
    cpSync(join(data, 'meta.properties'), join(backup, 'data-1', 'meta.properties'))
    writeFileSync(join(backup, 'node-1.properties'), '')
    const unformatted = async () =>
      (await examineDirectories(nodeDisk, [backup], () => {})).findings
        .filter(({ check }) => check === 'directory-not-formatted')
        .flatMap(({ examples }) => examples)
    assert.deepEqual(await unformatted(), [])
    mkdirSync(join(backup, 'data-2'))
    assert.deepEqual(await unformatted(), [join(backup, 'data-2')])
  })
})

test('--ignore accepts the named findings, or an incomplete check, and nothing else', async () => {
  const config = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
    'odradek.backup.max.age.ms': '1000'
  }
  await using kafka = await startKafka({ config, topics: ['hidden'] })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  const ignoring = (...checks: string[]) =>
    doctor('-b', kafka.bootstrapServers, ...checks.flatMap((check) => ['--ignore', check]))

  assert.deepEqual(await ignoring('backup-overdue'), { code: 0, text: '' })
  const others = await ignoring('voters-two,incomplete')
  assert.equal(others.code, 2)
  assert.match(others.text, /Not ignored: backup-overdue/)

  await client
    .admin()
    .createAcls([{ resourceType: 'TOPIC', resourceName: 'hidden', principal: 'User:other', operation: 'ALL' }])
  assert.equal((await ignoring('backup-overdue')).code, 1)
  assert.equal((await ignoring('backup-overdue', 'incomplete')).code, 0)
})

test('node ls --brief ends each row with the state', async () => {
  await using kafka = await startKafka()
  const { text } = await odradek('node', 'ls', '--brief', '-o', 'table', '-b', kafka.bootstrapServers)
  assert.match(text, /^NODE +ADDRESS +ROLES +STATE\n1 .* running\n$/)
})
