// Who gets into a console with a login, with a cluster that is a plain object.
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { Kafka } from '@odradek/client'
import { createConsoleHandler } from '../src/console/server.ts'
import { Visits } from '../src/console/visits.ts'
import { Logins } from '../src/services/logins.ts'

const brokers = '127.0.0.1:1'

test('a password that the cluster has stopped accepting is refused after a minute', async (t) => {
  t.mock.timers.enable({ apis: ['Date'] })
  let isAccepted = true
  t.mock.method(Kafka.prototype, 'admin', () => ({
    describeCluster: async () => isAccepted || Promise.reject({ code: 'SASL_AUTHENTICATION_FAILED' }),
    [Symbol.asyncDispose]: async () => {}
  }))
  await using logins = new Logins({ brokers, settings: {}, clientsOf: () => ({}) })
  const login = () => logins.clientsFor({ username: 'alice', password: 'old' })
  assert.notEqual(await login(), undefined)
  isAccepted = false
  t.mock.timers.tick(60_000)
  assert.equal(await login(), undefined)
})

test("a visitor without a password does not get the console's own credentials", async (t) => {
  const settings = {
    'security.protocol': 'SASL_PLAINTEXT',
    'sasl.mechanism': 'PLAIN',
    'sasl.jaas.config': 'org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b";'
  }
  const visits = new Visits({ name: 'shop', brokers, settings, hasLogin: true })
  t.after(() => visits.close())
  const request = { method: 'GET', url: '/api/none', headers: { host: 'localhost' }, body: '' }
  assert.equal((await visits.answer({ ...request, signal: new AbortController().signal })).status, 401)
})

test('the bodies of one address leave memory for others, and for its own small requests', async (t) => {
  const [arrived, done] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  let held = 0
  const handle = createConsoleHandler({
    async answer({ url }) {
      if (url === '/held') {
        if (++held === 16) arrived.resolve()
        await done.promise
      }
      return { status: 200, headers: {}, body: '' }
    }
  })
  const large = Buffer.alloc(2 * 1024 * 1024)
  const post = async (address: string, chunk: Buffer, url = '/') =>
    (await handle({ method: 'POST', url, headers: {}, address, body: Readable.from([chunk]), signal: t.signal })).status
  const waiting = Array.from({ length: 16 }, () => post('a', large, '/held'))
  await arrived.promise
  assert.deepEqual(
    [await post('a', large), await post('a', Buffer.alloc(100)), await post('b', large)],
    [503, 200, 200]
  )
  done.resolve()
  assert.deepEqual(new Set([...(await Promise.all(waiting)), await post('a', large)]), new Set([200]))
})
