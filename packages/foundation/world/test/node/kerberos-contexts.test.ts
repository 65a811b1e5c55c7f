// Logins and contexts, above a model of MIT's library that knows which of its objects are not freed.
import assert from 'node:assert/strict'
import dns from 'node:dns/promises'
import Module from 'node:module'
import { describe, type TestContext, test } from 'node:test'
import { Contexts } from '../../src/node/kerberos/contexts.ts'
import { fakeTime, replaceBuiltin, turn } from './mocks.ts'

const KDC_UNREACH = -1765328228
const LIFE_MS = 100_000
const LOGIN = {
  principal: 'ann',
  keytab: 'k',
  ticketCache: undefined,
  renewWindowFactor: 0.8,
  renewJitter: 0,
  reloginMinMs: 10_000
}
const CACHED = { ...LOGIN, keytab: undefined, ticketCache: 'file' }
const TARGET = { service: 'kafka', host: 'b' }
const TOKEN = Buffer.of(1)
const [KEYTAB, RENEW, SERVICE] = ['get_init_creds_keytab', 'get_renewed_creds', 'init_sec_context']

/** Any parameter of the library: an object, a place for a pointer, a descriptor or a store. */
type Value = unknown[] & { value?: unknown; cache?: string; elements: { value: string }[] }

class Model {
  readonly live = new Set<unknown>()
  readonly freedTwice: string[] = []
  readonly calls: string[] = []
  readonly names: string[] = []
  readonly ticketEndsMs = new Map<unknown, number>()
  status = (_name: string): number => 0
  kdc = Promise.resolve()

  count = (name: string): number => this.calls.filter((each) => each === name).length

  call(declaration: string, values: Value[]): unknown {
    const [, kind, name, parameters] = /(gss|krb5)_(\w+)\((.*)\)/.exec(declaration) as string[]
    const [first, second = first, third] = values
    const create = (object: object = { cache: second }) => this.live.add(object) && object
    if (name === 'get_error_message') return create()
    if (/^(free|release|delete)|close|destroy/.test(name)) {
      if (!this.live.delete(kind === 'gss' ? (second.value ?? second[0]) : second)) this.freedTwice.push(name)
      return 0
    }
    const status = name === 'display_status' ? 0 : this.calls.push(name) && this.status(name)
    for (const [at, type] of parameters.split(', ').entries()) {
      // A refused token comes with an error token.
      if (type.includes('_ bytes') && (status === 0 || /^accept|unwrap/.test(name))) values[at].value = create()
      if (type.includes('_ void **') && status === 0) values[at][0] = create()
    }
    if (kind === 'gss') first[0] = status >>> 0
    if (status !== 0) return status
    if (name === 'import_name') this.names.push(String(second.value))
    if (name === KEYTAB || name === RENEW) create(second)
    if (name === 'cc_move' && this.live.delete(second)) this.ticketEndsMs.set(third.cache, Date.now() + LIFE_MS)
    if (name === 'acquire_cred_from')
      values[8][0] = ((this.ticketEndsMs.get(values[5].elements[0].value) ?? 0) - Date.now()) / 1000
    return 0
  }
}

let model = new Model()
const func = (declaration: string) =>
  Object.assign((...values: Value[]) => model.call(declaration, values), {
    async(...values: Value[]) {
      const done = values.pop() as unknown as (error: null, status: unknown) => void
      void model.kdc.then(() => done(null, model.call(declaration, values)))
    }
  })
const koffi = { config() {}, struct() {}, decode: () => 'R', load: () => ({ func, symbol() {} }) }

function setUp(t: TestContext) {
  model = new Model()
  const loading = t.mock.method(Module.prototype, 'require', () => koffi)
  const contexts = new Contexts()
  loading.mock.restore()
  replaceBuiltin(t, dns, { lookup: async () => ({}), lookupService: async () => ({ hostname: 'b.example' }) })
  return { contexts, pass: fakeTime(t), logIn: (login = {}) => contexts.initiate({ ...LOGIN, ...login }, TARGET) }
}

describe('Kerberos', { skip: process.platform === 'win32' }, () => {
  test('frees each object of the library once, whichever call fails', async (t) => {
    setUp(t)
    for (let failing = 1; failing <= model.calls.length + 1; failing++) {
      model = new Model()
      model.status = () => (model.calls.length === failing ? KDC_UNREACH : 0)
      const contexts = new Contexts()
      const exchange = async () => {
        contexts.checkKey(LOGIN)
        for (const open of [() => contexts.initiate(LOGIN, TARGET), () => contexts.accept(LOGIN, TOKEN)]) {
          const { contextId } = await open()
          try {
            contexts.unwrap(contextId, contexts.wrap(contextId, TOKEN))
          } finally {
            for (const id of [contextId, contextId]) contexts.release(id)
          }
        }
      }
      const outcome = await exchange().then(
        () => 'done',
        ({ retriable }) => retriable
      )
      const name = model.calls[failing - 1] ?? 'none'
      assert.equal(model.live.size, 0, name)
      assert.deepEqual(model.freedTwice, [], name)
      // A cache that cannot be read leads to a login, and the default realm is optional.
      const isOptional = failing > 2 && /import_name|acquire_cred|init_context/.test(name)
      if (!isOptional) assert.equal(outcome, /none|default_realm/.test(name) ? 'done' : true, name)
    }
  })

  test('frees a context that is not released within a minute', async (t) => {
    const { contexts, pass } = setUp(t)
    const { contextId } = contexts.accept(LOGIN, TOKEN)
    await pass(60_000)
    assert.throws(() => contexts.wrap(contextId, TOKEN), { message: /too long/, retriable: true })
    assert.equal(model.live.size, 0)
  })

  test('repeats a failed login after a second, and a refused one after its minimum time', async (t) => {
    const { contexts, pass, logIn } = setUp(t)
    model.status = (name) => Number(name === KEYTAB)
    for (const ms of [999, 1])
      await assert.rejects(logIn(), { message: /cannot log in/, retriable: false }).then(() => pass(ms))
    model.status = () => 0
    await Promise.all([logIn(), contexts.initiate(LOGIN, { ...TARGET, host: 'c' })])
    model.status = (name) => Number(name === KEYTAB)
    for (const [ms, logins] of [
      [9_999, 2],
      [1, 3]
    ]) {
      await pass(ms)
      for (const login of [LOGIN, CACHED]) contexts.onRefused(login)
      await turn()
      assert.equal(model.count(KEYTAB), logins)
    }
  })

  test('renews a ticket that is in use, serves the old one after a failure, and lets an unused one end', async (t) => {
    const { pass, logIn } = setUp(t)
    const loginsAfter = (ms: number) => pass(ms).then(() => model.count(KEYTAB))
    await logIn()
    model.status = (name) => Number(name === KEYTAB)
    assert.deepEqual([await loginsAfter(79_999), await loginsAfter(1), await loginsAfter(10_000)], [1, 2, 2])
    await logIn()
    model.status = () => 0
    assert.deepEqual([await loginsAfter(6_000), await loginsAfter(80_000), await loginsAfter(19_000)], [3, 3, 3])
    await logIn()
    assert.equal(model.count(KEYTAB), 4, 'a ticket in its last seconds is not used')
  })

  test('needs kinit or a keytab for an empty ticket cache, and renews a filled one even while it is unused', async (t) => {
    const { pass, logIn } = setUp(t)
    await assert.rejects(logIn(CACHED), /run kinit/)
    await logIn({ ticketCache: 'file' })
    model.ticketEndsMs.set('file', LIFE_MS)
    await logIn(CACHED)
    for (const renewals of [1, 2, 3]) assert.equal(await pass(80_000).then(() => model.count(RENEW)), renewals)
    model.status = (name) => Number(name === RENEW)
    await pass(LIFE_MS)
    assert.equal(model.live.size, 0)
    await assert.rejects(logIn(CACHED), /run kinit/)
  })

  test('gives up on a silent KDC, and drops the attempts that have waited behind the first', async (t) => {
    const { pass, logIn } = setUp(t)
    const back = Promise.withResolvers<void>()
    model.kdc = back.promise
    const attempts = [logIn(), logIn()].map((attempt) => assert.rejects(attempt, { retriable: true }))
    await turn().then(() => pass(8000))
    await Promise.all(attempts)
    back.resolve()
    await logIn()
    assert.deepEqual([model.count(KEYTAB), model.count(SERVICE)], [1, 2])
  })

  test('keeps the tickets of each principal and keytab apart, and each context until its own release', async (t) => {
    const { contexts, logIn } = setUp(t)
    const opened = [await logIn(), await logIn({ principal: 'bob' }), await logIn({ keytab: 'rotated' }), await logIn()]
    assert.equal(model.count(KEYTAB), 3)
    assert.equal(model.ticketEndsMs.size, 3)
    for (const { contextId } of opened) {
      contexts.wrap(contextId, TOKEN)
      contexts.release(contextId)
    }
    assert.equal(model.live.size, 0)
  })

  test('lets no login wait for the silent KDC of another target or principal', async (t) => {
    const { contexts, logIn } = setUp(t)
    await logIn()
    model.kdc = new Promise(() => {})
    void logIn()
    await turn()
    model.kdc = Promise.resolve()
    void Promise.all([logIn(), logIn({ principal: 'bob' }), contexts.initiate(LOGIN, { ...TARGET, host: 'c' })])
    await turn()
    assert.equal(model.count(SERVICE), 3)
  })

  test('takes a KDC that is unreachable, unknown to DNS or unavailable for a passing failure', async (t) => {
    const { logIn } = setUp(t)
    for (const failing of [KEYTAB, SERVICE])
      for (const status of [KDC_UNREACH, -1765328164, -1765328355]) {
        model.status = (name) => (name === failing ? status : 0)
        await assert.rejects(logIn({ principal: failing + status }), { retriable: true })
      }
  })

  test('ends the renewals of the login that was unused for longest when it has a thousand others', async (t) => {
    const { contexts, pass, logIn } = setUp(t)
    for (const principal of ['ann', 'bob', 'ann']) await logIn({ principal })
    for (let index = 0; index < 999; index++) contexts.onRefused({ ...CACHED, principal: `${index}` })
    await logIn()
    assert.equal(model.count(KEYTAB), 2)
    assert.equal(await pass(80_000).then(() => model.count(KEYTAB)), 3)
  })

  test('tries the full name of an unknown host or address, but follows no alias', async (t) => {
    const { contexts } = setUp(t)
    model.status = (name) => Number(name === SERVICE)
    for (const [host, second] of [
      ['B', 'b.example'],
      ['127.0.0.1', 'b.example'],
      ['alias', 'alias']
    ]) {
      await assert.rejects(contexts.initiate(LOGIN, { ...TARGET, host }), /issued no ticket/)
      assert.deepEqual(
        model.names.splice(0).filter((name) => name !== 'ann'),
        [host.toLowerCase(), second].map((name) => `kafka/${name}@R`)
      )
    }
  })
})
