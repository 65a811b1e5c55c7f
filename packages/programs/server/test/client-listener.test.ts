import assert from 'node:assert/strict'
import dns from 'node:dns/promises'
import { test } from 'node:test'
import { checkHost, listenAt } from '../src/client-listener.ts'
import { shareMocks } from './fakes.ts'

const listeners = 'SASL_SSL://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093'

test('an address is bound, a name is advertised, and the controller stays on loopback', () => {
  assert.deepEqual(listenAt('::1', listeners), { listeners: 'SASL_SSL://[::1]:9092,CONTROLLER://127.0.0.1:9093' })
  assert.deepEqual(listenAt('kafka.test', listeners), {
    listeners: 'SASL_SSL://0.0.0.0:9092,CONTROLLER://127.0.0.1:9093',
    'advertised.listeners': 'SASL_SSL://kafka.test:9092'
  })
  assert.deepEqual(listenAt('localhost', listeners), { listeners })
})

test('a host that brokers could not use for each other is refused, and gets a warning for a single one', async (t) => {
  t.mock.method(dns, 'lookup', async (host: string) => (host === 'known' ? {} : assert.fail()))
  shareMocks(t)
  const rows = {
    'a:1': 'USAGE USAGE',
    '0.0.0.0': 'fine USAGE',
    '::1': 'fine fine',
    known: 'fine fine',
    unknown: 'WARNING USAGE'
  }
  for (const [host, expected] of Object.entries(rows)) {
    const outcomes = [1, 3].map((brokers) =>
      checkHost(host, brokers).then(
        (text = 'fine') => text.split(':')[0],
        ({ code }) => code
      )
    )
    assert.equal((await Promise.all(outcomes)).join(' '), expected)
  }
})
