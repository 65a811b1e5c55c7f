import assert from 'node:assert/strict'
import { test } from 'node:test'
import { knownTlsError } from '../src/node/tls/known-tls-error.ts'

test('a failure of the network or of DNS is not taken for one of TLS, which nobody retries', () => {
  const errors = ['ECONNRESET', 'EAI_AGAIN', 'EPROTO', 'CERT_HAS_EXPIRED'].map((code) =>
    Object.assign(new Error(code), { code })
  )
  assert.deepEqual(
    errors.map((error) => knownTlsError(error) === error),
    [true, true, false, false]
  )
})
