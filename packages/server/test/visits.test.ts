// Who gets into a console with a login, with a cluster that is a plain object.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka } from '@odradek/client'
import { Logins } from '../src/console/logins.ts'
import { Visits } from '../src/console/visits.ts'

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
