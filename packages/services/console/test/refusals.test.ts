// Requests that the console refuses before the cluster changes.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseExactly } from '@odradek/base'
import type { Clients } from '@odradek/operations'
import {
  abortHanging,
  abortTransaction,
  type Group,
  groupPartitions,
  paginate,
  parseBrokers,
  parseQuotaEntity,
  resetTargets,
  setPassword,
  setQuota
} from '@odradek/operations'
import { fieldsAt } from '@odradek/operations/json-paths'
import { partial } from '@odradek/testkit/partial'
import { parseRecord, readBoolean } from '../src/api/requests.ts'
import { connectorSettings, readConnector, runConnectorAction } from '../src/connect-worker.ts'
import { requireSameOrigin } from '../src/http.ts'
import { html } from '../src/pages/html.ts'

test('another site may link to a page, but may not submit a form to it', () => {
  const headers = { host: 'localhost', 'sec-fetch-site': 'cross-site', 'sec-fetch-dest': 'document' }
  const open = (method: string) =>
    requireSameOrigin({ method, url: '/', headers, body: '', signal: new AbortController().signal }, [])
  open('GET')
  assert.throws(() => open('POST'), { status: 403 })
})

test('a transaction is aborted in one partition only when its coordinator does not know that partition', async () => {
  const aborted: unknown[] = []
  const abort = (knownPartition: number) => {
    const result = (values: Map<string, unknown>, errors = new Map<string, unknown>()) =>
      Object.assign(Promise.resolve(values), { outcomes: async () => ({ values, errors }) })
    const producers = [{ producerId: 7, producerEpoch: 1, currentTransactionStartOffset: 5 }]
    const known = { transactionalId: 't', producerId: 7, topicPartitions: [{ topic: 'a', partition: knownPartition }] }
    const admin = {
      describeProducers: () => result(new Map([['a-0', producers]])),
      describeTopics: ([name]: string[]) =>
        result(new Map(), new Map([[name, { code: 'UNKNOWN_TOPIC_OR_PARTITION' }]])),
      listOffsets: () => result(new Map()),
      listTransactions: async () => [known],
      describeTransactions: () => result(new Map([['t', known]])),
      abortTransaction: async (spec: unknown) => aborted.push(spec)
    }
    return abortHanging(partial({ admin }), { topic: 'a', partition: 0, offset: 5 })
  }
  await assert.rejects(abort(0), { code: 'CONFLICT' })
  await abort(1)
  assert.deepEqual(aborted, [{ topic: 'a', partition: 0, producerId: 7, producerEpoch: 1, coordinatorEpoch: -1 }])
})

test('another host name, another origin and a socket of another site are refused', () => {
  const signal = new AbortController().signal
  const open = (headers: Record<string, string>, isSocket = false) =>
    requireSameOrigin({ method: 'GET', url: '/', headers, isSocket, body: '', signal }, ['kafka.test'])
  for (const host of ['localhost:1', '127.0.0.1', '[::1]:1', 'KAFKA.test']) open({ host, origin: `http://${host}` })
  for (const host of ['', 'other.test', 'localhost.other.test', '127.0.0.1.other.test'])
    assert.throws(() => open({ host }), { status: 421 })
  const host = 'localhost:1'
  for (const origin of ['http://localhost:2', 'http://localhost:1.other.test', 'null'])
    assert.throws(() => open({ host, origin }), { status: 403 })
  assert.throws(() => open({ host, 'sec-fetch-site': 'same-site', 'sec-fetch-dest': 'iframe' }), { status: 403 })
  assert.throws(() => open({ host, 'sec-fetch-site': 'cross-site', 'sec-fetch-dest': 'document' }, true), {
    status: 403
  })
})

test('every inserted text is escaped once, including in lists', () => {
  const escaped = '&lt;&gt;&amp;&quot;&#39;'
  const text = `<>&"'`
  assert.equal(html`<p>${[text, html`<b>${text}</b>`, 0, false]}</p>`.text, `<p>${escaped}<b>${escaped}</b>0</p>`)
})

test('an unknown transactional id is not fenced, which would create it', async () => {
  const admin = {
    describeTransactions: () => Promise.reject(new Error('unknown')),
    forceTerminateTransaction: () => assert.fail('fenced')
  }
  await assert.rejects(abortTransaction(partial({ admin }), 't'), /unknown/)
})

test('an ambiguous record or switch is refused, so that nothing becomes a tombstone or a real run', () => {
  for (const fields of [{ key: 'k' }, { value: 1 }, { value: 'a', valueBase64: 'YQ==' }, { valueBase64: 'a b' }])
    assert.throws(() => parseRecord(fields), { status: 400 }, JSON.stringify(fields))
  assert.deepEqual(parseRecord({ keyBase64: '/w==', value: null, partition: 0 }), {
    key: Buffer.of(255),
    value: null,
    headers: [],
    partition: 0
  })
  for (const isDryRun of ['false', null, 0])
    assert.throws(() => readBoolean({ isDryRun }, 'isDryRun', true), { status: 400 })
  for (const text of ['', '1,', '1;2', '-1', '1.5']) assert.throws(() => parseBrokers(text), { code: 'USAGE' })
  assert.deepEqual(parseBrokers(' 3, 1 2'), [3, 1, 2])
})

test('a reset stays within the log, and an offset beyond its end has no negative lag', async () => {
  const partition = { topic: 'a', partition: 0 }
  const listOffsets = ([{ spec }]: { spec: 'earliest' | 'latest' | { timestamp: number } }[]) => {
    const offset = typeof spec === 'object' ? spec.timestamp : { earliest: 10, latest: 20 }[spec]
    const values = new Map([['a-0', { offset }]])
    return Object.assign(Promise.resolve(values), { outcomes: async () => ({ values }) })
  }
  const admin = partial<Clients['admin']>({ listOffsets })
  const positions = ['start', 'end', { offset: 9 }, { offset: 15 }, { offset: 21 }, { timestamp: 12 }] as const
  const targets = await Promise.all([...positions, { timestamp: -1 }].map((to) => resetTargets(admin, [partition], to)))
  assert.deepEqual(
    targets.map(([{ offset }]) => offset),
    [10, 20, 10, 15, 20, 12, 20]
  )
  const lag = async (offset: number) =>
    (await groupPartitions(admin, partial<Group>({ members: [], offsets: [{ ...partition, offset }] })))[0].lag
  assert.deepEqual([await lag(15), await lag(25)], [5, 0])
})

test('pages have every item once, and a path finds only the own fields of JSON, with all digits', () => {
  const all = Array.from({ length: 101 }, (_, at) => at)
  assert.deepEqual(
    [1, 2, 9].flatMap((page) => paginate(all, page).items),
    all
  )
  const json = parseExactly('{"items":[{"id":9007199254740993}]}')
  assert.equal(JSON.stringify(fieldsAt(json, ['items', '*', 'id'])), '[9007199254740993]')
  assert.deepEqual(fieldsAt(json, ['constructor']), [])
})

test('secrets are known by their name or value, and hidden in the traces of a connector and its tasks', async () => {
  const names = 'db.password key.passphrase client.secret token sasl.jaas.config basic.auth.user.info aws.access.key'
  const values = ['db://user:hush@host', 'host;pwd=hush', 'Authorization: hush', 'BEGIN PRIVATE KEY hush']
  const secrets = [...names.split(' ').map((name, at) => [name, `hush${at}`]), ...values.entries()]
  const config: Record<string, string> = Object.fromEntries([...secrets, ['topics', 'orders']])
  const failed = { trace: `${Object.values(config).join(' ')} http://other:hush@host` }
  const body = Buffer.from(JSON.stringify({ config, connector: failed, tasks: [failed], configs: [] }))
  const world = { network: { request: async () => ({ status: 200, body }) } }
  const clients = partial<Clients>({ connectUrl: 'http://worker.test', world })
  const { trace, tasks } = await readConnector(clients, 'c')
  for (const text of [trace, tasks[0].trace]) assert.equal(text, `${'(hidden) '.repeat(11)}orders http://host`)
  const shown = (await connectorSettings(clients, 'C', config)).filter(({ isPassword }) => !isPassword)
  assert.deepEqual(
    shown.map(({ name }) => name),
    ['topics']
  )
})

test('an empty password and a quota that is not positive are refused, and * is the default entity', async () => {
  const clients = partial<Clients>({})
  await assert.rejects(setPassword(clients, 'alice', ''), { code: 'USAGE' })
  for (const value of ['0', '-1', 'much'])
    await assert.rejects(setQuota(clients, { entity: 'user=a', name: 'producer_byte_rate', value }), { code: 'USAGE' })
  assert.deepEqual(parseQuotaEntity('user=CN=alice,O=shop, client-id=*'), {
    user: 'CN=alice,O=shop',
    'client-id': null
  })
  assert.throws(() => parseQuotaEntity('group=a'), { code: 'USAGE' })
})

test("a worker's refusal or a foreign page is not a success, and shows no login", async () => {
  const connectUrl = 'http://ann:secret@127.0.0.1:1'
  const refusal = JSON.stringify({ message: connectUrl })
  for (const [action, status, body, shown] of [
    ['stop', 200, '<html>', 502],
    ['delete', 500, refusal, 502],
    ['restart', 400, refusal, 400],
    ['config', 200, '', 404]
  ] as const) {
    const world = { network: { request: async () => ({ status, body }) } }
    await assert.rejects(runConnectorAction(partial({ connectUrl, world }), 'c', action), {
      status: shown,
      message: /^(?!.*secret)/
    })
  }
})
