// Connections to PostgreSQL, with a driver that is a plain object.
import assert from 'node:assert/strict'
import { EventEmitter, getEventListeners } from 'node:events'
import { test } from 'node:test'
import { RetriableError } from '@odradek/connect'
import { partial } from '@odradek/testkit/partial'
import { createNodeWorld } from '@odradek/world/node'
import { Database, loadDriver } from '../src/database.ts'
import { PollingTask } from '../src/polling/task.ts'
import { ReplicationStream } from '../src/replication.ts'
import { type Session, withReplication } from '../src/session.ts'
import { followSignal } from '../src/signals.ts'
import { postgresSink } from '../src/sink/sink.ts'
import { inTransaction } from '../src/sink/sink-tables.ts'
import { dropSlot, findGap, verifySlot } from '../src/slot.ts'
import { postgresSource } from '../src/source.ts'

const refusal = (code: string) => Object.assign(new Error(code), { code, severity: 'ERROR' })

/**
 * `respond` gets `connect`, `connect with TLS` or a statement, and returns its rows or its error. Timers do not wait.
 */
function server(respond: (call: string) => unknown, sslMode: Session['address']['sslMode'] = 'disable') {
  const calls: string[] = []
  const open = new Set<object>()
  const warnings: string[] = []
  const call = async (text: string) => {
    calls.push(text)
    const rows = respond(text) || []
    if (rows instanceof Error) throw rows
    return { rows }
  }
  function Client(options: { ssl: unknown }) {
    const end = () => open.delete(options)
    open.add(options)
    return {
      connection: { stream: { destroy: end } },
      on() {},
      end,
      connect: () => call(options.ssl ? 'connect with TLS' : 'connect'),
      query: ({ text }: { text: string }) => call(text)
    }
  }
  const schedule = (_: number, run: () => void) => {
    const handle = setImmediate(run)
    return { cancel: () => clearImmediate(handle) }
  }
  const session = partial<Session>({
    world: { ...createNodeWorld(), timers: { schedule } },
    driver: { Client },
    address: { sslMode, sslFiles: {} },
    signal: new AbortController().signal,
    settings: { slot: 's' },
    warn: (message: string) => warnings.push(message)
  })
  return { session, calls, open, warnings }
}

test('only errors that time can cure are retriable, and a failure at any step leaves no connection', async () => {
  const temporary = ['08006', '40001', '40P01', '53300', '57P01', '58030', '55P03', '55006', '25006', '25P03'].map(
    refusal
  )
  const fatal = (message: string) => Object.assign(refusal('08P01'), { message, severity: 'FATAL' })
  const outages = ['query_wait_timeout', 'server conn crashed?', 'no more connections allowed (max_client_conn)']
  const curable = [
    ...temporary,
    refusal('25P04'),
    ...outages.map(fatal),
    new Error('reset'),
    refusal('cache lookup failed')
  ]
  const violation = Object.assign(fatal('unexpected message type'), { routine: 'PostgresMain' })
  const logins = ['SASL authentication failed', 'no such database: d', 'cached error: password authentication failed']
  for (const error of [
    ...curable,
    violation,
    ...logins.map(fatal),
    ...['08P01', '28P01', '42501', '23505', '55000'].map(refusal)
  ])
    for (const step of ['connect', 'SELECT set_config', 'work']) {
      const { session, open } = server((call) => call.startsWith(step) && error)
      await assert.rejects(
        withReplication(session, (database) => database.query('work')),
        (thrown) => thrown instanceof RetriableError === curable.includes(error)
      )
      assert.equal(open.size, 0)
      assert.deepEqual(getEventListeners(session.signal, 'abort'), [])
    }
})

test('a connection goes without TLS only when its mode allows that and the server refuses TLS', async () => {
  const errors = [refusal('28000'), new Error('does not support SSL'), refusal('28P01'), new Error('CERT_HAS_EXPIRED')]
  for (const mode of ['allow', 'prefer', 'require'] as const)
    for (const [at, error] of errors.entries()) {
      const { session, calls } = server((call) => call !== 'connect' && error, mode)
      await Database.open(session).catch((thrown) => assert.ok(!(thrown instanceof RetriableError)))
      assert.equal(calls.includes('connect'), mode !== 'require' && at < 2)
    }
  await assert.rejects(Database.open({ ...server(() => []).session, signal: AbortSignal.abort() }), /stopping/)
})

test('a failed transaction is rolled back, and a failure of that does not hide its cause', async () => {
  const { session, calls } = server((call) => /work|ROLLBACK/.test(call) && refusal(call))
  const database = await Database.open(session)
  await assert.rejects(
    inTransaction(database, () => database.query('work')),
    /work/
  )
  assert.deepEqual(calls.slice(2), ['work', 'ROLLBACK'])
})

test('the sink connects again after each failure, and max.retries counts only failures in a row', async (t) => {
  let code = ''
  const { session, open } = server((call) => call === 'COMMIT' && code && refusal(code))
  t.mock.method(await loadDriver(), 'Client', session.driver.Client)
  const settings = { 'connection.url': 'jdbc:postgresql://127.0.0.1:1/d?user=u', 'max.retries': '1' }
  const sink = await postgresSink(session.world, '').open(partial({ settings, signal: session.signal }))
  const outcomes: unknown[] = []
  for (code of ['42501', '57P01', '', '57P01', '57P01', '']) {
    outcomes.push(await sink.write([])?.catch((error) => error instanceof RetriableError))
    assert.equal(open.size, code ? 0 : 1)
  }
  await sink.close?.()
  assert.deepEqual(outcomes, [false, true, undefined, true, false, undefined])
  assert.equal(open.size, 0)
})

test('a source that has never worked gives up, closes its connections, and keeps its slot', async (t) => {
  for (const [code, more, attempts] of [
    ['57P01', {}, 6],
    ['57P01', { 'errors.max.retries': '1' }, 2],
    ['42501', {}, 1]
  ] as const) {
    const { session, open, calls } = server((call) => call.startsWith('SHOW') && refusal(code))
    const { mock } = t.mock.method(await loadDriver(), 'Client', session.driver.Client)
    const address = {
      'database.hostname': '127.0.0.1',
      'database.port': '1',
      'database.dbname': 'd',
      'database.user': 'u'
    }
    const settings = { ...address, 'topic.prefix': 'db', 'slot.drop.on.stop': 'true', ...more }
    const context = { settings, signal: session.signal, offsetOf() {}, onCommitted() {}, log() {} }
    await assert.rejects(
      Array.fromAsync(postgresSource(session.world, '').read(partial(context))),
      (error) => !(error instanceof RetriableError)
    )
    assert.deepEqual(calls.filter((call) => call.startsWith('connect')).length, attempts)
    assert.equal(open.size, 0)
    mock.restore()
  }
})

test('the polling source gives up after its attempts, without a connection and without its secret query', async (t) => {
  for (const [step, code, attempts, message] of [
    ['set_config', '57P01', 2, /^Error.*connection.attempts is 2/s],
    ['hush', '42501', 3, /^Error(?!.*hush).*query.retry.attempts is 3/],
    ['hush', '42601', 1, /^Error(?!.*hush).*42601/]
  ] as const) {
    const { session, open, calls } = server(
      (call) => call.includes(step) && Object.assign(refusal(code), { message: call })
    )
    const { mock } = t.mock.method(await loadDriver(), 'Client', session.driver.Client)
    const settings = {
      'connection.url': 'jdbc:postgresql://127.0.0.1:1/d?user=u',
      'topic.prefix': 't',
      mode: 'bulk',
      'query.masked': 'SELECT hush',
      'connection.attempts': '2',
      'query.retry.attempts': '3'
    }
    let nowMs = 0
    const clock = { now: () => 0, monotonicMs: () => (nowMs += 1000) }
    const task = new PollingTask({ ...session.world, clock }, partial({ settings, signal: session.signal, log() {} }))
    await assert.rejects(Array.fromAsync(task.read()), message)
    assert.deepEqual(calls.filter((call) => call.startsWith('connect')).length, attempts)
    assert.equal(open.size, 0)
    mock.restore()
  }
})

test('a signal that is not understood is reported, and starts no snapshot', async (t) => {
  const filters = [7, 'a; b', ' SELECT 1', 'a'.repeat(10_001)].map((filter) => ({ 'additional-condition': filter }))
  const wrong = [
    null,
    { filter: 'a' },
    { type: 'x' },
    { 'data-collections': 't' },
    { 'data-collections': [7] },
    ...filters
  ]
  const signals = [['pause-snapshot', '{}'], ...wrong.map((data) => ['execute-snapshot', JSON.stringify(data)])]
  const [log, position] = [t.mock.fn(), {}]
  for (const signal of signals)
    assert.equal(await followSignal(partial({ context: { log } }), partial(position), ['id', ...signal]), position)
  assert.equal(log.mock.callCount(), signals.length)
})

test('a slot that is gone, lost, ahead, busy or foreign is not read, and a busy one is not dropped', async () => {
  const position = { system: '1', timeline: 1, lsn: 5n, history: new Map() }
  const good = { isOurs: true, isLost: false, process: null, lsn: '0/5' }
  const verify = async (change?: object) => {
    const { session } = server(() => change && [[JSON.stringify({ ...good, ...change })]])
    await verifySlot({ ...session, database: await Database.open(session) }, partial(position))
  }
  await verify({})
  await assert.rejects(verify(), /Retriable.*does not exist/)
  await assert.rejects(verify({ isLost: true }), /Retriable.*invalidated/)
  await assert.rejects(verify({ lsn: '0/6' }), /Retriable.*advanced/)
  await assert.rejects(verify({ process: 7 }), /Retriable.*in use/)
  await assert.rejects(verify({ isOurs: false }), /^Error.*another database/)
  for (const other of [{ system: '2' }, { lsn: 4n }])
    assert.match(String(findGap(partial(position), good, { ...position, ...other })), /another server/)
  const { session, calls, open, warnings } = server(() => [[]])
  await dropSlot(session)
  assert.equal(calls.join().includes('pg_drop'), false)
  assert.equal(open.size, 0)
  assert.equal(warnings.length, 1)
})

function replicate() {
  const seen = { flushed: new Set<bigint>(), isPaused: false, tick: undefined as (() => void) | undefined }
  const ended = Promise.withResolvers<void>()
  const connection = Object.assign(new EventEmitter(), {
    stream: { pause: () => (seen.isPaused = true), resume: () => (seen.isPaused = false) },
    sendCopyFromChunk: (status: Buffer) => seen.flushed.add(status.readBigUInt64BE(9))
  })
  const schedule = (_: number, run: () => void) => {
    seen.tick = run
    return { cancel: () => (seen.tick = undefined) }
  }
  const options = { slot: 's', publication: 'p', startLsn: 1n, hasMessages: false, storedLsn: () => 3n }
  const stream = new ReplicationStream(
    partial({ clock: { now: () => 0 }, timers: { schedule } }),
    partial({ connection, query: () => ended.promise }),
    options
  )
  connection.emit('replicationStart')
  const keepAlive = (bytes: number) => connection.emit('copyData', { chunk: Buffer.alloc(bytes, 1).fill('k', 0, 1) })
  const wait = () => {
    for (let tick = 0; tick <= 600; tick++) seen.tick?.()
  }
  return { seen, ended, stream, keepAlive, wait }
}

test('a stream gives its messages before its failure, and confirms only stored positions', async () => {
  const failures: [(run: ReturnType<typeof replicate>) => unknown, RegExp][] = [
    [({ ended }) => ended.resolve(), /Retriable.*ended/],
    [({ ended }) => ended.reject(new Error('denied')), /denied/],
    [({ wait }) => wait(), /Retriable.*not responded/],
    [({ keepAlive }) => keepAlive(2), /RangeError/]
  ]
  for (const [fail, message] of failures) {
    const run = replicate()
    run.keepAlive(18)
    await fail(run)
    run.ended.resolve()
    assert.equal((await run.stream.take()).length, 1)
    run.keepAlive(18)
    await assert.rejects(run.stream.take(), message)
    assert.deepEqual(run.seen.flushed, new Set([0n, 3n]))
    assert.equal(run.seen.tick, undefined)
  }
})

test('a stream with a full queue pauses, which does not count as server silence', async () => {
  const { seen, stream, keepAlive, wait } = replicate()
  keepAlive(18)
  assert.equal(seen.isPaused, false)
  await stream.take()
  keepAlive(1 << 20)
  wait()
  assert.ok(seen.isPaused && seen.tick)
  await stream.take()
  assert.equal(seen.isPaused, false)
})
