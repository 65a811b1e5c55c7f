import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import type { HttpRequest, World } from '@odradek/world'
import { SchemaRegistry } from '../src/index.ts'
import { scripted } from './scripted-registry.ts'

const url = ['http://a:b@127.0.0.1:1', 'http://127.0.0.1:2']

test('each round asks all addresses with their own logins, with exponential backoff of up to a second', async () => {
  for (const [failure, code] of [
    [429, 'REGISTRY_REFUSED'],
    [50003, 'REGISTRY_REFUSED'],
    [new Error('reset'), 'REGISTRY_UNREACHABLE']
  ] as const) {
    const { registry, ports, pausesMs, logins } = scripted(() => failure, { url, retries: 5 })
    await assert.rejects(registry.subjects(), { code, retriable: true })
    assert.deepEqual(ports.join(''), '12'.repeat(6))
    assert.deepEqual(pausesMs, [100, 200, 400, 800, 1000])
    assert.deepEqual(logins.slice(0, 2), [`Basic ${btoa('a:b')}`, undefined])
  }
})

test('the deletion of the latest version goes to the next address only if it cannot have reached the first', async () => {
  const refused = new Error('fetch failed', { cause: new Error('connect ECONNREFUSED 127.0.0.1:1') })
  for (const [failure, asked] of [
    [new Error('read ECONNRESET'), '1'],
    [50002, '1'],
    [refused, '12']
  ] as const) {
    const { registry, ports } = scripted(() => failure, { url })
    await assert.rejects(registry.deleteVersion('s', 'latest'))
    assert.equal(ports.splice(0).join(''), asked)
    await assert.rejects(registry.deleteVersion('s', 1))
    await assert.rejects(registry.getLatest('s'))
    assert.equal(ports.join(''), '1212')
  }
})

test('a signal ends a call before it begins, between its addresses, in its pause and while it waits for a token', async (t) => {
  for (const [moment, count] of [
    ['start', 0],
    ['request', 1],
    ['pause', 2],
    ['token', 0]
  ] as const) {
    const abort = new AbortController()
    const stopAt = (now: string) => now === moment && abort.abort(new Error(moment))
    const cancel = t.mock.fn()
    const schedule = () => ({ cancel, handle: setImmediate(stopAt, 'pause') })
    const bearer = () =>
      new Promise<string>((resolve) => (moment === 'token' ? setImmediate(stopAt, 'token') : resolve('')))
    const world = partial<World>({ timers: { schedule }, random: { below: () => 0 } })
    const { registry, requests } = scripted(() => stopAt('request') || 503, {
      url,
      retries: 9,
      auth: { bearer },
      world
    })
    stopAt('start')
    await assert.rejects(registry.subjects(abort), { message: moment })
    assert.equal(requests.length, count)
    assert.equal(cancel.mock.callCount(), moment === 'pause' ? 1 : 0)
  }
})

test('no address is asked after the deadline of a call', async (t) => {
  const deadline = new AbortController()
  t.mock.method(AbortSignal, 'timeout', () => deadline.signal)
  const { registry, ports, pausesMs } = scripted(() => deadline.abort() ?? 503, { url, retries: 9 })
  await assert.rejects(registry.subjects(new AbortController()), { status: 503 })
  assert.deepEqual(ports, ['1'])
  assert.deepEqual(pausesMs, [])
})

test('options that would be ignored or overflow are refused', () => {
  for (const options of [
    { tls: {} },
    { proxy: url[1] },
    { timeoutMs: 2 ** 31 },
    { retries: 0.5 },
    { cacheSize: 1.5 },
    { url: 'http://a:%@127.0.0.1:1' }
  ])
    assert.throws(() => scripted(() => 500, options), { code: 'CONFIG_INVALID' })
})

test('a single certificate authority needs no array', async () => {
  for (const ca of ['PEM', Buffer.from('PEM'), ['PEM']]) {
    const trusted: unknown[] = []
    const request = async ({ tls }: HttpRequest) => {
      trusted.push(tls?.ca?.map?.(String))
      throw new Error('refused')
    }
    const world = partial<World>({ network: { request } })
    const registry = new SchemaRegistry({ url: 'https://127.0.0.1:1', retries: 0, tls: { ca }, world })
    await assert.rejects(registry.subjects(), { code: 'REGISTRY_UNREACHABLE' })
    assert.deepEqual(trusted, [['PEM']])
  }
})

test('each attempt asks for its token again, even after a failure to get one', async () => {
  const tokens = ['old', undefined, 'new']
  const bearer = async () => tokens.shift() ?? assert.fail('no token')
  const { registry, logins } = scripted(() => (tokens.length > 0 ? 503 : []), { retries: 2, auth: { bearer } })
  await registry.subjects()
  assert.deepEqual(logins, ['Bearer old', 'Bearer new'])
})

test('after a failover each address still gets its own login', async () => {
  let calls = 0
  const { registry, ports, logins } = scripted(() => (calls++ % 2 === 0 ? 503 : []), { url })
  await registry.subjects()
  await registry.subjects()
  const login = `Basic ${btoa('a:b')}`
  assert.equal(ports.join(''), '1221')
  assert.deepEqual(logins, [login, undefined, undefined, login])
})
