// The console as operators use it: rebalances, dead letters, producers, large clusters, WebSockets and logins.
import assert from 'node:assert/strict'
import { on, once } from 'node:events'
import { mkdtempDisposableSync } from 'node:fs'
import http from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import type { Consumer } from '@odradek/client'
import { Catalog } from '@odradek/operations'
import { Kafka } from '@odradek/queue'
import { clientsOf } from '@odradek/server/console'
import { startConsole, withoutClusterMetrics } from '@odradek/testkit/console'
import { partial } from '@odradek/testkit/partial'
import { WebSocket } from 'ws'
import type { CommandIo } from '../../src/commands/support/io.ts'
import { type EmbeddedKafka, startKafka } from '../../src/index.ts'
import { main } from '../../src/main.ts'

const patient = { timeout: 120_000 }
let kafka: EmbeddedKafka
let client: Kafka
let shown: Awaited<ReturnType<typeof startConsole>>
before(async () => {
  const config = { 'group.consumer.heartbeat.interval.ms': 100, 'group.consumer.min.heartbeat.interval.ms': 100 }
  kafka = await startKafka({ topics: ['first', 'second', 'orders', 'dead', 'ledger', 'chat', 'sized'], config })
  client = new Kafka({ brokers: kafka.bootstrapServers })
  shown = await startConsole(client)
})
after(async () => {
  await shown[Symbol.asyncDispose]()
  await client.close()
  await kafka.close()
})

const read = async (path: string) => JSON.parse(await shown.page(`/api${path}`))

for (const groupProtocol of ['classic', 'consumer'] as const)
  test(`the rebalances of a ${groupProtocol} group have their causes`, patient, async () => {
    const groupId = `team-${groupProtocol}`
    const member = (clientId: string) => {
      const consumer = client.consumer({
        groupId,
        clientId,
        groupProtocol,
        ...(groupProtocol === 'classic' && { heartbeatIntervalMs: 100 })
      })
      consumer.subscribe(['first'])
      return consumer
    }
    const causes = async (): Promise<string[]> =>
      (await read(`/groups/${groupId}/rebalances`)).rebalances
        .flatMap((one: { causes: string[] }) => one.causes)
        .filter((cause: string) => cause.includes('@'))
    const pollUntil = async (count: number, ...members: Consumer[]) => {
      while ((await causes()).length < count) await Promise.all(members.map((one) => one.poll({ timeoutMs: 100 })))
    }
    await using a = member('a')
    await pollUntil(1, a)
    await using b = member('<b>')
    await pollUntil(2, a, b)
    await b.close()
    await pollUntil(3, a)
    a.subscribe(['second', 'first'])
    await pollUntil(4, a)
    assert.deepEqual(await causes(), [
      'a@127.0.0.1 subscribed to first, second',
      '<b>@127.0.0.1 left or timed out',
      '<b>@127.0.0.1 joined',
      'a@127.0.0.1 joined'
    ])
    assert.match(await shown.page(`/groups/${groupId}/rebalances`), /&lt;b&gt;@127.0.0.1 joined/)
    assert.deepEqual((await read('/groups/team/rebalances')).rebalances, [])
  })

describe('a dead letter', () => {
  const contentAt = async (path: string) => {
    const { key, value, headers } = await read(path)
    return [key?.text, value?.text, headers.map((one: { key: string }) => one.key)]
  }

  test('returns to its topic without the headers of its failure, unchanged or edited', patient, async () => {
    await client.producer().send('orders', { key: 'k', value: 'poison', headers: { source: 'web' } })
    await using consumer = client.consumer({ groupId: 'failing', autoOffsetReset: 'earliest' })
    const stop = new AbortController()
    const running = consumer.run('orders', () => Promise.reject(new Error('no <total>')), {
      deadLetter: 'dead',
      signal: stop.signal
    })
    while ((await read('/topics/dead/records')).records.length === 0) await Promise.race([running, setTimeout(20)])
    stop.abort()
    await running
    assert.match(
      await shown.page('/topics/dead/records/0/0'),
      /A dead letter from.*no &lt;total&gt;.*Change it first.*name="to" value="orders".*\nsource: web<\/textarea>/s
    )
    assert.equal(await shown.submit('/topics/dead/records/0/0/replay', {}), '/topics/orders/records/0/1')
    assert.deepEqual(await contentAt('/topics/orders/records/0/1'), ['k', 'poison', ['source']])
    assert.equal(
      await shown.submit('/topics/dead/records', { to: 'orders', value: 'mended' }),
      '/topics/orders/records/0/2'
    )
    assert.match(await shown.submit('/topics/orders/records/0/0/replay', {}), /^400 .*not a dead letter/s)
  })

  test('from a share group is replayed with the original record, and never as a tombstone', patient, async () => {
    const replay = async (original: number) => {
      const headers = {
        '__dlq.errors.topic': 'orders',
        '__dlq.errors.partition': '0',
        '__dlq.errors.offset': String(original)
      }
      const { offset } = await client.producer().send('dead', { value: null, headers })
      return await shown.submit(`/topics/dead/records/0/${offset}/replay`, {})
    }
    const { offset } = await client.producer().send('orders', { key: 's', value: 'shared', headers: { source: 'app' } })
    assert.deepEqual(await contentAt(await replay(offset)), ['s', 'shared', ['source']])
    assert.match(await replay(99), /^404 .*no record at offset 99/s)
  })
})

test(
  'a group without consumers gets its reason, and its commits are found by their decoded fields',
  patient,
  async () => {
    await client.producer().sendBatch('second', [{ value: '1' }, { value: '2' }])
    await client.admin().alterConsumerGroupOffsets('idle', [{ topic: 'second', partition: 0, offset: 1 }])
    assert.match(await shown.page('/groups/idle/checkup'), /without a running consumer.*idle \(1 record\)/s)
    assert.equal((await read('/groups/absent/checkup')).code, 'GROUP_ID_NOT_FOUND')
    const { records } = await read('/topics/__consumer_offsets/records?search=value.offset = 1 and key ~ idle')
    assert.equal(records.length, 1)
    await client.producer().sendBatch('second', [{ value: '3' }, { value: '4' }])
    await client.admin().deleteRecords([{ topic: 'second', partition: 0, beforeOffset: 2 }])
    assert.match(await shown.page('/groups/idle/checkup'), /an unread record, or only a transaction marker/)
    await client.admin().deleteRecords([{ topic: 'second', partition: 0, beforeOffset: 3 }])
    assert.match(await shown.page('/groups/idle/checkup'), /deleted before the group had read them/)
  }
)

test('a topic has its size, and the defaults of its own settings', patient, async () => {
  await client.producer().send('sized', { value: 'x'.repeat(5000) })
  const { bytes } = (await read('/topics?search=sized')).topics[0]
  assert.ok(bytes > 5000 && bytes < 5100, String(bytes))
  const body = JSON.stringify({ name: 'cleanup.policy', value: 'compact' })
  await fetch(`${shown.url}/api/topics/sized/settings`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body
  })
  while (!(await shown.page('/topics/sized/settings')).includes('this topic</span>')) await setTimeout(20)
  assert.match(await shown.page('/topics/sized/settings'), /default: log.cleanup.policy=delete/)
  assert.match(await shown.page('/topics/sized'), /5\.0 KiB/)
})

test('a transaction is aborted in one partition only if no coordinator knows it', patient, async () => {
  await using producer = client.producer({ transactionalId: 'teller' })
  await producer.initTransactions()
  producer.beginTransaction()
  await producer.send('ledger', { value: 'open' })
  await client.admin().alterConsumerGroupOffsets('auditor', [{ topic: 'ledger', partition: 0, offset: 0 }])
  assert.match(await shown.page('/groups/auditor/checkup'), /belongs to an open transaction.*ledger-0 at offset 0/s)
  const path = '/topics/ledger/transactions/0/0/abort'
  assert.ok((await shown.page('/topics/ledger/producers')).includes(path))
  assert.match(await shown.submit(path, {}), /^409 .*knows it as teller/s)
  await using forgetful = await startConsole(client, {
    admin: Object.assign(client.admin(), { listTransactions: async () => [] })
  })
  assert.equal(await forgetful.submit(path, {}), '/topics/ledger/producers')
  assert.equal((await read('/topics/ledger/producers'))[0].currentTransactionStartOffset, undefined)
  await producer.abortTransaction()
})

test(
  'the pages of a large cluster use the last listing until it is old, refreshed or outdated by a form',
  patient,
  async () => {
    const { metadata, world } = clientsOf(client, {})
    const [one] = await metadata.partitionsFor('first')
    let [listings, now] = [0, 0]
    const listTopics = async () => {
      listings++
      return new Map([['first', Array.from({ length: 5000 }, (_, partition) => ({ ...one, partition }))]])
    }
    const clock = { now: () => now, monotonicMs: () => now }
    await using large = await startConsole(client, {
      admin: withoutClusterMetrics(client.admin()),
      catalog: new Catalog({
        admin: client.admin(),
        metadata: Object.assign(metadata, { listTopics }),
        world: { ...world, clock }
      })
    })
    const view = async (path = '/') => [(await large.page(path)).includes('partitions as of'), listings]
    assert.deepEqual(
      [await view(), await view(), await view('/?fresh=true')],
      [
        [false, 1],
        [true, 1],
        [false, 2]
      ]
    )
    await large.submit('/topics', { name: 'new' })
    assert.deepEqual(await view(), [false, 3])
    now += 3_600_000
    assert.doesNotMatch(await large.page('/topics?search=none'), /partitions as of/)
    assert.equal(listings, 4)
    now += 60_000
    assert.equal((await view())[0], true)
    while (listings < 5) await setTimeout(20)
  }
)

for (const wasOffline of [true, false])
  test(`the overview shows an outdated listing at once, without its ${wasOffline ? 'problems' : 'verdict'}, and reloads`, async () => {
    const { metadata, world } = clientsOf(client, {})
    const [one] = await metadata.partitionsFor('first')
    const gone = {
      ...one,
      leader: undefined,
      replicas: [{ id: 9, host: '', port: -1, rack: null }],
      inSyncReplicas: []
    }
    let [now, listed] = [0, wasOffline ? gone : one]
    const listTopics = async () =>
      new Map([['first', Array.from({ length: 5000 }, (_, partition) => ({ ...listed, partition }))]])
    const renewals: (() => unknown)[] = []
    const timers = {
      ...world.timers,
      schedule: (_: number, run: () => void) => ({ cancel: () => {}, index: renewals.push(run) })
    }
    const clock = { now: () => now, monotonicMs: () => now }
    await using large = await startConsole(client, {
      admin: withoutClusterMetrics(client.admin()),
      catalog: new Catalog({
        admin: client.admin(),
        metadata: Object.assign(metadata, { listTopics }),
        world: { ...world, clock, timers }
      })
    })
    const view = async () => {
      const response = await fetch(large.url)
      return [
        response.headers.get('refresh'),
        ...((await response.text()).match(/being checked|Every partition|note error|1 down|(?<=partitions )as of/g) ??
          [])
      ]
    }
    assert.deepEqual(await view(), wasOffline ? [null, '1 down', 'note error'] : [null, 'Every partition'])
    now += 3_600_000
    listed = one
    for (const _ of [1, 2]) assert.deepEqual(await view(), ['2', 'being checked', 'as of'])
    assert.equal(renewals.length, 1)
    await renewals[0]()
    assert.deepEqual(await view(), [null, 'Every partition', 'as of'])
  })

describe('a WebSocket', () => {
  const open = (path: string, origin?: string) => new WebSocket(`${shown.url}/api/topics/${path}`, { origin })
  const firstValue = async (query: string) => {
    const socket = open(`chat/live?${query}`)
    for await (const [text] of on(socket, 'message'))
      for (const { value } of JSON.parse(text).records) {
        socket.close()
        return value.text
      }
  }

  test('produces in order, consumes, and continues at a position, also a deleted one', patient, async () => {
    const socket = open('chat/live')
    const messages = on(socket, 'message')
    await once(socket, 'open')
    const values = Array.from({ length: 40 }, (_, index) => String(index))
    socket.send('no JSON')
    for (const value of values) socket.send(JSON.stringify({ value }))
    const [responses, seen]: string[][] = [[], []]
    for await (const [text] of messages) {
      const { records, sent, error } = JSON.parse(text)
      if (records === undefined) responses.push(error?.code ?? String(sent.offset))
      else for (const { value } of records) seen.push(value.text)
      if (responses.length + seen.length === 81) break
    }
    assert.deepEqual([responses, seen], [['BAD_REQUEST', ...values], values])
    socket.close()
    assert.deepEqual([await firstValue('from=oldest'), await firstValue('from=oldest&after=0:7')], ['0', '7'])
    await client.admin().deleteRecords([{ topic: 'chat', partition: 0, beforeOffset: 20 }])
    assert.equal(await firstValue('after=0:7'), '20')
  })

  test('is refused for other sites and missing topics, and closed after too long a message', patient, async () => {
    await assert.rejects(once(open('chat/live', 'http://other.example'), 'open'), /403/)
    await assert.rejects(once(open('absent/live'), 'open'), /404/)
    const socket = open('chat/live')
    await once(socket, 'open')
    socket.send('x'.repeat(2 * 1024 * 1024 + 1))
    assert.equal((await once(socket, 'close'))[0], 1009)
  })

  test('is not confused with an offer of HTTP/2', patient, async () => {
    const [response] = await once(
      http.get(`${shown.url}/api/topics`, { headers: { connection: 'upgrade', upgrade: 'h2c' }, agent: false }),
      'response'
    )
    assert.equal(response.resume().statusCode, 200)
  })
})

test('with --login each visitor has the permissions of a Kafka user', patient, async (t) => {
  const config = {
    'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    'inter.broker.listener.name': 'PLAINTEXT',
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-512',
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    'listener.name.plaintext.plain.sasl.jaas.config':
      'org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="secret" user_admin="secret";',
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:admin;User:ANONYMOUS'
  }
  await using secured = await startKafka({ config })
  const [printed, ended] = [Promise.withResolvers<string>(), new AbortController()]
  const io = partial<CommandIo>({
    out: printed.resolve,
    err: printed.reject,
    drained: async () => true,
    signal: ended.signal,
    cwd: '.',
    env: {}
  })
  const own = [
    'security.protocol=SASL_PLAINTEXT',
    'sasl.mechanism=PLAIN',
    `sasl.jaas.config=${config['listener.name.plaintext.plain.sasl.jaas.config']}`
  ]
  const command = main(
    ['console', '-b', secured.bootstrapServers, '-p', '0', '--login', ...own.flatMap((one) => ['-X', one])],
    io
  )
  await using _ = {
    async [Symbol.asyncDispose]() {
      ended.abort()
      await command
    }
  }
  const url = (await printed.promise).trim()
  const as = (login: string) => async (path: string, body?: object) => {
    const headers = {
      authorization: `Basic ${Buffer.from(login).toString('base64')}`,
      'content-type': 'application/json'
    }
    const response = await fetch(`${url}${path}`, {
      method: body ? 'POST' : 'GET',
      headers,
      body: JSON.stringify(body)
    })
    return `${response.status} ${await response.text()}`
  }
  const [admin, alice] = [as('admin:secret'), as('alice:a:"ä')]
  assert.match((await fetch(url)).headers.get('www-authenticate') ?? '', /^Basic /)
  await assert.rejects(once(new WebSocket(`${url}/api/topics/open/live`), 'open'), /401/)

  // A queue makes its own clients, which need the login too.
  const settings = Object.fromEntries(own.map((line) => line.split(/=(.*)/)))
  await using program = new Kafka({ ...settings, brokers: secured.bootstrapServers })
  await program.queue('mail').add('hello')
  assert.match(await admin('/api/queues'), /^200 .*"waiting":1/)
  const lines: string[] = []
  const connection = ['-b', secured.bootstrapServers, ...own.flatMap((one) => ['-X', one])]
  const print = (text: string | Uint8Array) => void lines.push(String(text))
  const run = async (...args: string[]) =>
    assert.equal(await main([...args, ...connection], { ...io, out: print, err: print }), 0, lines.join(''))
  await run('queue', 'ls', '-o', 'json')
  assert.match(lines.join(''), /"waiting": ?1/)

  // So does the producer of a table's dead letters.
  using lake = mkdtempDisposableSync(join(tmpdir(), 'odradek-lake-'))
  await program.admin().createTopics([{ name: 'rows' }, { name: 'misfits' }])
  await program.producer().sendBatch('rows', [{ value: '{"id":1}' }, { value: 'no JSON' }])
  await run('table', 'rows', '--to', lake.path, '--exit-at-end', '--dead-letters', 'misfits')
  lines.length = 0
  await run('consume', 'misfits', '--from-beginning', '--exit-at-end', '-f', '%v')
  assert.equal(lines.join(''), 'no JSON')

  for (const name of ['open', 'closed']) assert.match(await admin('/api/topics', { name }), /^201/)
  assert.match(await as('admin:wrong')('/api/topics'), /^401/)
  await admin('/api/acls', { principal: 'User:alice', resourceType: 'TOPIC', resourceName: 'open', operation: 'READ' })
  await admin('/api/users/alice', { password: 'a:"ä' })
  while ((await alice('/')).startsWith('401')) await setTimeout(20)
  for (const path of ['/', '/topics', '/topics/open', '/topics/open/records', '/groups'])
    assert.match(await alice(path), /^200/, path)
  assert.doesNotMatch(await alice('/api/topics'), /closed/)
  for (const path of ['/api/topics/closed/records', '/api/history?topic=closed'])
    assert.match(await alice(path), /^403/, path)
  assert.match(await alice('/api/topics/open/records', { value: 'x' }), /^403/)
  assert.match(await alice('/api/history'), /^404 .*DescribeConfigs/)
  await admin('/api/acls', {
    principal: 'User:alice',
    resourceType: 'CLUSTER',
    resourceName: 'kafka-cluster',
    operation: 'DESCRIBE_CONFIGS'
  })
  while (!(await alice('/api/history')).startsWith('200')) await setTimeout(20)
  assert.match(await alice('/api/cluster'), /"topics":1,/)
  const sasl = { mechanism: 'SCRAM-SHA-512', username: 'alice', password: 'a:"ä' } as const
  await using direct = new Kafka({ brokers: secured.bootstrapServers, sasl })
  const names = ['records:open', 'records:closed', 'lag:any'].map((figure) => `odradek.figures.${figure}`)
  const figures = await direct.admin().describeConfigs([{ type: 'BROKER', name: '1' }], { names })
  assert.deepEqual([...(figures.get('BROKER:1')?.entries.keys() ?? [])], [names[0]])
  const authorization = `Basic ${btoa('admin:secret')}`
  const body = new URLSearchParams({ name: 'alice', password: ' changed ', confirmed: 'true' })
  await fetch(`${url}/access/users`, { method: 'POST', headers: { authorization }, body })
  while ((await as('alice: changed ')('/api/topics')).startsWith('401')) await setTimeout(20)
  const { now } = Date
  t.mock.method(Date, 'now', () => now() + 61_000)
  assert.match(await alice('/api/topics'), /^401/)
})

test('a move that drops a replica is asked for first', { timeout: 60_000 }, async () => {
  await using broker = await startKafka({ brokers: 2 })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  await using shown = await startConsole(kafka)
  await shown.submit('/topics', { name: 'two', partitions: '2', replicas: '2' })
  const move = { topic: 'two', partition: '0', brokers: '1' }
  assert.match(await shown.page(`/reassignments?${new URLSearchParams(move)}`), /value="two".*brokers are 1, 2/s)
  assert.match(await shown.submit('/reassignments', move), /^200 .*two-0 has 2 replicas.*would have 1/s)
  assert.match(await shown.page('/topics/two'), /Replicas<\/dt><dd>2</)
  assert.equal(await shown.submit('/reassignments', { ...move, confirmed: 'true' }), '/reassignments')
  while (!(await shown.page('/topics/two')).includes('<dd>1 or 2<')) await setTimeout(20)
})
