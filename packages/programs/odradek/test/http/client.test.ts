// Logins, send ids and reconnection, with scripted responses and timers that fire only when the test says so.
import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { type TestContext, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { generateTokenKeys, KafkaHttp, type KafkaHttpError, signToken } from '../../src/http/index.ts'
import { retryDelayMs } from '../../src/http/waiting.ts'

const createToken = (sub: string, claims = {}) =>
  `e30.${Buffer.from(JSON.stringify({ sub, ...claims })).toString('base64url')}.x`
const failure = (status: number, headers = {}) => Response.json({ code: 'FAILED', message: '' }, { status, headers })
const record = { value: 'tea' }

class Page {
  user: string | null | Promise<string> = 'ann'
  claims = {}
  readonly requests: { url: string; headers: Headers }[] = []
  readonly failures: Response[] = []
  readonly timers = new Map<() => void, number>()
  stream: ReadableStreamDefaultController | undefined
  readonly kafka = new KafkaHttp({
    url: 'http://localhost',
    token: async () => (this.user === null ? null : createToken(await this.user, this.claims)),
    fetch: async (url, { headers }) => {
      this.requests.push({ url, headers: new Headers(headers) })
      return this.failures.shift() ?? this.#respond(url)
    },
    timers: {
      random: () => 0,
      schedule: (delayMs, callback) => {
        this.timers.set(callback, delayMs)
        return () => this.timers.delete(callback)
      }
    }
  })

  assertUsers(...users: string[]): void {
    assert.deepEqual(
      this.requests.map(({ headers }) => headers.get('authorization')),
      users.map((user) => `Bearer ${createToken(user)}`)
    )
  }

  #respond(url: string): Response {
    if (!url.includes('/events')) return Response.json({ records: [], events: [] })
    const start = (stream: ReadableStreamDefaultController) => {
      this.stream = stream
      stream.enqueue(Buffer.from(`id: c${this.requests.length}\ndata: {"type":"position"}\n\n`))
    }
    return new Response(new ReadableStream({ start }), { headers: { 'content-type': 'text/event-stream' } })
  }
}

function fakeDocument(t: TestContext) {
  const document = Object.assign(new EventTarget(), { visibilityState: 'visible' })
  Reflect.set(globalThis, 'document', document)
  t.after(() => Reflect.deleteProperty(globalThis, 'document'))
  return document
}

const CALLS = {
  send: ({ kafka }: Page) => kafka.send('news', record),
  read: ({ kafka }: Page) => kafka.read('news'),
  follow: ({ kafka }: Page) => kafka.follow('news').next()
}

for (const [name, call] of Object.entries(CALLS)) {
  test(`${name} uses the current login, even while an earlier token request is pending`, async () => {
    const page = new Page()
    await call(page)
    page.user = new Promise(() => {})
    void call(page)
    page.user = 'bob'
    await call(page)
    page.user = null
    await assert.rejects(call(page), { code: 'LOGGED_OUT', retriable: false })
    page.assertUsers('ann', 'bob')
  })

  test(`${name} is not retried as another user`, async () => {
    const page = new Page()
    page.failures.push(failure(401))
    const result = call(page)
    page.user = 'bob'
    await assert.rejects(result, { code: 'LOGIN_CHANGED' })
    page.assertUsers('ann')
  })
}

for (const [user, code] of [
  ['bob', 'LOGIN_CHANGED'],
  [null, 'LOGGED_OUT']
]) {
  for (const trigger of ['it reconnects', 'another call notices']) {
    test(`an open stream ends with ${code} when ${trigger}`, async () => {
      const page = new Page()
      const events = page.kafka.follow('news')
      await events.next()
      const ended = assert.rejects(events.next(), { code })
      page.user = user
      if (trigger === 'it reconnects') {
        page.stream?.close()
        await setImmediate()
        for (const fire of [...page.timers.keys()]) fire()
      } else await Promise.allSettled([CALLS.read(page)])
      await ended
    })
  }
}

const SIGNED = { aud: 'odradek-http', allow: [{ topic: 'news', verbs: ['read', 'send'], key: 'red' }] }

for (const [change, before, after, allowed] of [
  ['the same grants', SIGNED, SIGNED, ['read', 'follow']],
  ['other grants', SIGNED, { ...SIGNED, allow: [{ ...SIGNED.allow[0], key: 'blue' }] }, []],
  ['another issuer', SIGNED, { ...SIGNED, iss: 'other' }, []],
  ['an OAuth token', { ...SIGNED, aud: 'kafka' }, { ...SIGNED, aud: 'kafka' }, []]
] as const) {
  test(`a new subject with ${change} continues ${allowed.join(' and ') || 'no call'}`, async () => {
    for (const [name, call] of Object.entries(CALLS)) {
      const page = Object.assign(new Page(), { claims: before })
      page.failures.push(failure(401))
      const result = call(page)
      queueMicrotask(() => Object.assign(page, { user: 'bob', claims: after }))
      if (allowed.some((each) => each === name)) await result
      else await assert.rejects(result, { code: 'LOGIN_CHANGED' })
    }
  })
}

test('a send with a new subject and the same grants does not interrupt a stream', async () => {
  const page = Object.assign(new Page(), { claims: SIGNED })
  const events = page.kafka.follow('news')
  await events.next()
  page.user = 'bob'
  await CALLS.send(page)
  page.stream?.enqueue(Buffer.from('id: next\ndata: {"type":"position"}\n\n'))
  assert.equal((await events.next()).value?.cursor, 'next')
})

test("a token that arrives after the next user's login delivers no event", async () => {
  const page = new Page()
  const late = Promise.withResolvers<string>()
  page.user = late.promise
  const first = CALLS.follow(page)
  page.user = 'bob'
  await CALLS.read(page)
  late.resolve('ann')
  await assert.rejects(first, { code: 'LOGIN_CHANGED' })
})

test('a send keeps its id through a token renewal and a retry, and the next send has another', async () => {
  const page = new Page()
  page.failures.push(failure(401), failure(429, { 'retry-after': '7' }))
  const error: KafkaHttpError = await CALLS.send(page).catch((error) => error)
  assert.deepEqual([error.retryAfterMs, error.records?.[0].stored], [7000, 'no'])
  await page.kafka.send('news', record, { id: error.sendId })
  await CALLS.send(page)
  assert.deepEqual(
    page.requests.map(({ headers }) => headers.get('content-type') === `application/json; send-id=${error.sendId}`),
    [true, true, true, false]
  )
  // A gateway's fixed CORS header list would reject any other header.
  assert.deepEqual([...page.requests[0].headers.keys()], ['authorization', 'content-type'])
  for (const id of ['', 'é', 'a'.repeat(256)]) await assert.rejects(page.kafka.send('news', record, { id }), TypeError)
})

test('a waking page reconnects at its cursor at once, unless it is rate limited', async (t) => {
  const [page, document, stop] = [new Page(), fakeDocument(t), new AbortController()]
  const show = (visibilityState: string) =>
    setImmediate(Object.assign(document, { visibilityState }).dispatchEvent(new Event('visibilitychange')))
  const events = Array.fromAsync(page.kafka.follow('news', { signal: stop.signal }))
  await setImmediate()
  await show('hidden')
  assert.equal(page.requests.length, 1)

  page.failures.push(failure(502), failure(429, { 'retry-after': '30' }))
  for (const delayMs of [125, 30_000, 30_000]) {
    await show('visible')
    assert.deepEqual([...page.timers.values()], [delayMs])
  }
  assert.deepEqual(
    page.requests.map(({ url }) => new URL(url).search),
    ['', '?cursor=c1', '?cursor=c1']
  )

  stop.abort()
  await events
  assert.deepEqual([page.timers.size, getEventListeners(document, 'visibilitychange')], [0, []])
})

test('the backoff grows to ten seconds, and respects Retry-After for up to an hour', () => {
  for (const [failures, retryAfterMs, random, expected] of [
    [0, 0, 0, 125],
    [2, 0, 0.5, 750],
    [5000, 1000, 1, 10_000],
    [1, 2000, 0.5, 2125],
    [0, 1e12, 0, 3_600_000]
  ])
    assert.equal(retryDelayMs({ failures, retryAfterMs, random }), expected)
})

test('signToken rejects a token that is too long for the service', async () => {
  const { privateKey } = await generateTokenKeys()
  const sign = (length: number) => signToken(privateKey, { subject: 'a'.repeat(length), allow: [] })
  assert.ok((await sign(5900)).length > 8000)
  await assert.rejects(sign(6000), RangeError)
})

test('cacheToken shares one token until it is rejected or the user logs out', async () => {
  const tokens = ['first', 'renewed', null, 'next']
  const failures: Response[] = []
  const used: unknown[] = []
  const kafka = new KafkaHttp({
    url: 'http://localhost',
    cacheToken: true,
    token: async () => tokens.shift() ?? null,
    fetch: async (_, { headers }) => {
      used.push(new Headers(headers).get('authorization')?.slice('Bearer '.length))
      return failures.shift() ?? Response.json({ events: [] })
    }
  })
  await Promise.all([kafka.read('news'), kafka.read('news')])
  failures.push(failure(401))
  await kafka.read('news')
  kafka.logout()
  await assert.rejects(kafka.read('news'), { code: 'LOGGED_OUT' })
  await kafka.read('news')
  assert.deepEqual(used, ['first', 'first', 'first', 'renewed', 'next'])
})

test('logout ends an open stream', async () => {
  const page = new Page()
  const events = page.kafka.follow('news')
  await events.next()
  const next = events.next()
  page.user = null
  page.kafka.logout()
  await assert.rejects(next, { code: 'LOGGED_OUT' })
})
