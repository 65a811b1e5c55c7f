import assert from 'node:assert/strict'
import { generateKeyPairSync, randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { chainExpiries, type MadeCertificate, makeCertificate } from '../../src/index.ts'

const DAY_MS = 86_400_000
const createKeys = () => generateKeyPairSync('ec', { namedCurve: 'P-256' })
const create = (commonName: string, days: number, issuer?: MadeCertificate, keyPair = createKeys()) =>
  makeCertificate({ commonName, issuer, keyPair, serial: randomBytes(16), notBeforeMs: 0, notAfterMs: days * DAY_MS })

const keys = createKeys()
const [root, renewed] = [500, 900].map((days) => create('root', days, undefined, keys))
const malformed = { certificate: '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n', key: '' }
const leaf = create('leaf', 800, root)

const rows: [string, MadeCertificate[], MadeCertificate[], [isAuthority: boolean, day: number, warning: number]][] = [
  ['an issuer in the trust store', [leaf], [root], [true, 500, 470]],
  ['an issuer in the key store', [leaf, root], [], [true, 500, 470]],
  ['an unrelated authority with the same name', [leaf], [create('root', 1)], [false, 800, 786]],
  ['a renewed issuer beside its predecessor', [leaf, root], [root, renewed], [false, 800, 786]],
  ['a malformed trusted entry', [leaf], [malformed, root], [true, 500, 470]],
  ['a tie', [create('leaf', 500, root)], [root], [true, 500, 470]],
  ['a short-lived certificate', [create('leaf', 10, root)], [root], [false, 10, 9]],
  ['a self-signed certificate', [root], [renewed], [false, 500, 486]]
]
for (const [name, chain, trusted, expected] of rows) {
  test(`the earliest expiry is found with ${name}`, () => {
    const pems = (list: MadeCertificate[]) => list.map(({ certificate }) => certificate)
    const [{ isAuthority, expiresAtMs, warnAtMs }] = chainExpiries(pems(chain).join(''), pems(trusted))
    assert.deepEqual([isAuthority, expiresAtMs / DAY_MS, warnAtMs / DAY_MS], expected)
  })
}
