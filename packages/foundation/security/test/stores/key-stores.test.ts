// Stores that keytool wrote, with the password store-secret. The entry `server` has the chain leaf, renewed issuer. The
// trusted entry `ca` is an earlier certificate of that issuer, with the same name and key. The serial numbers are 3, 2
// and 1.
import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { readKeyStore } from '@odradek/security'

const PASSWORD = 'store-secret'
const file = (name: string) => readFileSync(`${import.meta.dirname}/fixtures/${name}`)
const serials = (certificates: readonly Buffer[]) =>
  certificates.map((der) => Number(new X509Certificate(der).serialNumber))

for (const name of ['renewed.jks', 'renewed.p12', 'renewed-sha512.p12']) {
  test(`${name}: a key has the chain of its entry, and of that chain only its own certificate is trusted`, () => {
    const { keyEntries } = readKeyStore(file(name), PASSWORD, PASSWORD)
    assert.deepEqual(
      keyEntries.map(({ chain }) => serials(chain)),
      [[3, 2]]
    )
    assert.deepEqual(serials(readKeyStore(file(name), PASSWORD, undefined).trusted).sort(), [1, 3])
  })

  test(`${name}: a wrong password and a changed byte are refused`, () => {
    assert.throws(() => readKeyStore(file(name), 'wrong', undefined), /password is wrong, or it was modified/)
    const changed = file(name)
    changed[changed.indexOf(name.endsWith('jks') ? 'server' : 's\0e\0r\0v')] ^= 1
    assert.throws(() => readKeyStore(changed, PASSWORD, undefined), /password is wrong, or it was modified/)
  })
}
