import assert from 'node:assert/strict'
import { test } from 'node:test'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { SessionKeys } from '../../src/distributed/session.ts'
import { SIGNATURE, SIGNATURE_ALGORITHM } from '../../src/rest/forward.ts'

test('a signature holds only for its body, its key and an accepted algorithm', () => {
  const keys = new SessionKeys(new VirtualWorld().random, {})
  const key = keys.make(0)
  const headers = keys.sign(key, '[]')
  const signed = { body: '[]', signature: headers[SIGNATURE], algorithm: headers[SIGNATURE_ALGORITHM] }
  keys.verify(key, signed)
  assert.throws(() => keys.verify(key, { ...signed, body: '[{}]' }), { status: 403 })
  assert.throws(() => keys.verify(keys.make(0), signed), { status: 403 })
  assert.throws(() => keys.verify(key, { ...signed, algorithm: 'HmacMD5' }), { status: 400 })
  assert.throws(() => keys.verify(undefined, signed), { status: 503 })
  assert.equal(keys.keyExpiry(key), 3_600_000)
})
