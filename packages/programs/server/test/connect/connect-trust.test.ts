// keytool wrote the store. Its key has the chain 3, 2 by serial numbers, and its trusted entries are 1 and 2.
import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { test } from 'node:test'
import { storesLoader } from '../../src/connect/rest-tls.ts'

test('a worker without a trust store trusts the issuer of its key when that is a trusted entry of its key store', async () => {
  const worker = {
    'ssl.keystore.location': `${import.meta.dirname}/imported-issuer.jks`,
    'ssl.keystore.password': 'store-secret'
  }
  const { ca = [] } = await storesLoader(worker, 'listeners')()
  assert.deepEqual(ca.map((pem) => Number(new X509Certificate(pem).serialNumber)).sort(), [1, 2, 3])
})
