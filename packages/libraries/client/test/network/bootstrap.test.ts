import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseBrokers } from '../../src/network/bootstrap.ts'

test('bootstrap addresses may have a listener name as prefix, as Testcontainers writes them', () => {
  assert.deepEqual(parseBrokers('PLAINTEXT://localhost:9092, SASL_SSL://[::1]:9093,broker-1:9094'), [
    { host: 'localhost', port: 9092 },
    { host: '::1', port: 9093 },
    { host: 'broker-1', port: 9094 }
  ])
  for (const text of ['localhost', '://localhost:9092', 'a:b:9092', 'http://localhost:9092/', 'localhost:0'])
    assert.throws(() => parseBrokers(text), /is not host:port/, text)
})

test('an IPv6 address needs no brackets: the last colon separates the port', () => {
  for (const [text, host] of [
    ['::1:9092', '::1'],
    ['fe80::1%eth0:9092', 'fe80::1%eth0'],
    ['[fe80::1%eth0]:9092', 'fe80::1%eth0'],
    ['PLAINTEXT://2001:db8::7:9092', '2001:db8::7'],
    ['::ffff:127.0.0.1:9092', '::ffff:127.0.0.1']
  ])
    assert.deepEqual(parseBrokers(text), [{ host, port: 9092 }], text)
})
