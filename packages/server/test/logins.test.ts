import assert from 'node:assert/strict'
import { setMaxListeners } from 'node:events'
import { test } from 'node:test'
import { Kafka } from '@odradek/client'
import type { Clients } from '@odradek/operations'
import { startKafka } from 'odradek'
import { Logins } from '../src/services/logins.ts'
import { assertPending, turn } from './fakes.ts'

test('a known name does not let a wrong password in, and wrong passwords do not keep the right one out', async () => {
  const config = {
    listeners: 'SASL_PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0',
    'inter.broker.listener.name': 'SASL_PLAINTEXT',
    'listener.security.protocol.map': 'SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    'sasl.enabled.mechanisms': 'PLAIN',
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    'connection.failed.authentication.delay.ms': 0,
    'listener.name.sasl_plaintext.plain.sasl.jaas.config':
      'org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="right" user_alice="right";'
  }
  await using kafka = await startKafka({ config, logLevel: 'OFF' })
  const settings = { 'security.protocol': 'SASL_PLAINTEXT' }
  await using logins = new Logins({ brokers: kafka.bootstrapServers, settings, clientsOf: () => ({}) as Clients })
  const login = async (username: string, password: string, signal?: AbortSignal) =>
    (await logins.clientsFor({ username, password }, { address: '127.0.0.1', signal }))?.user
  const leaving = new AbortController()
  setMaxListeners(0, leaving.signal)
  // These take all checks of the name, so the right password has to wait.
  const guesses = Array.from({ length: 130 }, (_, index) =>
    login('alice', `${index}`, leaving.signal).catch(({ code }) => code)
  )
  const right = [login('alice', 'right'), login('alice', 'right')]
  leaving.abort()
  assert.deepEqual(await Promise.all(right), ['alice', 'alice'])
  assert.deepEqual(await Promise.all(guesses), [...Array(32).fill(undefined), ...Array(98).fill('CONSOLE_BUSY')])
  assert.equal(await login('alice', 'wrong'), undefined)
})

test('a password is checked again after a minute, a cluster that is away admits nobody, and ended visits are closed', async (t) => {
  t.mock.timers.enable({ apis: ['Date'] })
  let code: string | undefined
  t.mock.method(Kafka.prototype, 'admin', () => ({
    describeCluster: async () => code && Promise.reject({ code }),
    async [Symbol.asyncDispose]() {}
  }))
  const closes = t.mock.method(Kafka.prototype, 'close').mock
  await using logins = new Logins({ brokers: '127.0.0.1:1', settings: {}, clientsOf: () => ({}), visitsMax: 1 })
  const login = (username = 'a') => logins.clientsFor({ username, password: 'p' })
  const first = await login()
  code = 'CONNECTION_FAILED'
  assert.equal(await login(), first)
  t.mock.timers.tick(60_000)
  for (const username of 'aab') await assert.rejects(login(username), { code })
  code = 'SASL_AUTHENTICATION_FAILED'
  assert.deepEqual([await login(), closes.callCount()], [undefined, 1])
  code = undefined
  for (const username of 'ab') assert.ok(await login(username))
  assert.equal(closes.callCount(), 2)
})

test('an unsupported mechanism is left out for a minute, and the visit that was unused for longest ends first', async (t) => {
  t.mock.timers.enable({ apis: ['Date'] })
  let refusals: string[] = []
  const checks = t.mock.method(Kafka.prototype, 'admin', () => ({
    describeCluster: async () => refusals.length > 0 && Promise.reject({ code: refusals.shift() }),
    async [Symbol.asyncDispose]() {}
  })).mock
  await using logins = new Logins({ brokers: '127.0.0.1:1', settings: {}, clientsOf: () => ({}), visitsMax: 2 })
  const wrong = Array(3).fill('SASL_AUTHENTICATION_FAILED')
  const rows: [nowMs: number, users: string, checks: number, refusals?: string[]][] = [
    [0, 'x', 3, ['UNSUPPORTED_SASL_MECHANISM', ...wrong]],
    [0, 'x', 2, wrong],
    [60_000, 'x', 3, wrong],
    [60_000, 'abaca', 3],
    [120_000, 'aa', 1],
    [0, 'a', 1]
  ]
  for (const [nowMs, users, expected, codes = []] of rows) {
    t.mock.timers.setTime(nowMs)
    checks.resetCalls()
    refusals = [...codes]
    for (const username of users) await Promise.all([1, 2].map(() => logins.clientsFor({ username, password: 'p' })))
    assert.equal(checks.callCount(), expected, `${users} at ${nowMs}`)
  }
})

test('logins that wait hold no share of their address, and a close refuses them and ends the visits of running checks', async (t) => {
  const accepted = Promise.withResolvers<void>()
  const checks = t.mock.method(Kafka.prototype, 'admin', () => ({
    describeCluster: () => accepted.promise,
    async [Symbol.asyncDispose]() {}
  })).mock
  let closes = 0
  t.mock.method(Kafka.prototype, 'close', () => turn().then(() => closes++))
  const logins = new Logins({ brokers: '127.0.0.1:1', settings: {}, clientsOf: () => ({}) })
  const outcomes = Array.from({ length: 300 }, (_, index) =>
    logins.clientsFor({ username: 'a', password: `${index}` }).catch(({ code }) => code)
  )
  void logins.clientsFor({ username: 'b', password: 'p' })
  const closing = logins[Symbol.asyncDispose]()
  await assertPending(closing)
  assert.deepEqual([await outcomes[32], checks.callCount()], ['CONSOLE_BUSY', 33])
  accepted.resolve()
  assert.equal(await closing.then(() => closes), 33)
})

test('all shares are free again after logins have waited for them, also with the same password', async (t) => {
  const checks = t.mock.method(Kafka.prototype, 'admin', () => ({
    describeCluster: turn,
    async [Symbol.asyncDispose]() {}
  })).mock
  await using logins = new Logins({ brokers: '127.0.0.1:1', settings: {}, clientsOf: () => ({}) })
  for (const round of 'ab') {
    checks.resetCalls()
    const all = Array.from({ length: 35 }, (_, index) =>
      logins.clientsFor({ username: 'a', password: round + Math.min(index, 32) })
    )
    assert.equal(checks.callCount(), 32)
    await Promise.all(all)
    assert.equal(checks.callCount(), 33)
  }
})

test('the guesses of one address leave other addresses their checks, and known visitors their renewals', async (t) => {
  t.mock.timers.enable({ apis: ['Date'] })
  const checks = t.mock.method(Kafka.prototype, 'admin', () => ({
    describeCluster: turn,
    async [Symbol.asyncDispose]() {}
  })).mock
  await using logins = new Logins({ brokers: '127.0.0.1:1', settings: {}, clientsOf: () => ({}), visitsMax: 999 })
  const all: Promise<unknown>[] = []
  const begins = (address: string, username: string, password: string) => {
    checks.resetCalls()
    all.push(logins.clientsFor({ username, password }, { address }))
    return checks.callCount() === 1
  }
  begins('a', 'u0', 'known')
  await all[0]
  t.mock.timers.tick(60_000)
  for (let index = 0; index < 256; index++) assert.ok(begins('a', `u${index % 8}`, `${index}`))
  assert.deepEqual([begins('a', 'new', 'p'), begins('b', 'u0', 'p'), begins('a', 'u0', 'known')], [false, true, true])
  await assert.rejects(
    logins.clientsFor({ username: 'gone', password: 'p' }, { address: 'a', signal: AbortSignal.abort() }),
    { code: 'CONSOLE_BUSY', retriable: true }
  )
  await Promise.all(all)
})

test('steady use does not prolong the trust in a password, which counts for no other name', async (t) => {
  t.mock.timers.enable({ apis: ['Date'] })
  let accepts = 1
  t.mock.method(Kafka.prototype, 'admin', () => ({
    describeCluster: async () => accepts-- > 0 || Promise.reject({ code: 'SASL_AUTHENTICATION_FAILED' }),
    async [Symbol.asyncDispose]() {}
  }))
  await using logins = new Logins({ brokers: '127.0.0.1:1', settings: {}, clientsOf: () => ({}) })
  for (const expected of [{ user: 'ab' }, { user: 'ab' }, undefined]) {
    assert.deepEqual(await logins.clientsFor({ username: 'ab', password: 'c' }), expected)
    assert.equal(await logins.clientsFor({ username: 'a', password: 'bc' }), undefined)
    t.mock.timers.tick(30_000)
  }
})

test('a close ends the visits also when a running check fails', async (t) => {
  let checks = 0
  t.mock.method(Kafka.prototype, 'admin', () => ({
    describeCluster: () => turn().then(() => assert.ok(checks++ > 0, 'away')),
    async [Symbol.asyncDispose]() {}
  }))
  const closes = t.mock.method(Kafka.prototype, 'close').mock
  const logins = new Logins({ brokers: '127.0.0.1:1', settings: {}, clientsOf: () => ({}) })
  const [failing, accepted] = [...'ab'].map((username) => logins.clientsFor({ username, password: 'p' }))
  await Promise.all([assert.rejects(failing, /away/), accepted, logins[Symbol.asyncDispose]()])
  assert.equal(closes.callCount(), 1)
})
