import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import { checkSameCluster, registryOptions } from '../src/registry-access.ts'
import { memoryIo } from './support/memory-io.ts'

const SOURCE = 'basic.auth.credentials.source'
const BOB = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="bob"'
const LOGINS = { 'basic.auth.user.info': 'ann:a:b', 'sasl.jaas.config': `${BOB} password="c";` }
const read = (settings: Record<string, string>, url = 'http://registry.test') =>
  registryOptions(url, { ...LOGINS, ...settings }, memoryIo())

test('a registry gets only the credentials of the chosen source', async () => {
  for (const [settings, expected] of [
    [{}, { username: 'ann', password: 'a:b' }],
    [{ 'basic.auth.user.info': '' }, undefined],
    [{ [SOURCE]: 'URL' }, undefined],
    [{ [SOURCE]: 'SASL_INHERIT' }, { username: 'bob', password: 'c' }],
    [{ [SOURCE]: 'SASL_INHERIT', 'sasl.jaas.config': `${BOB};` }, undefined],
    [{ 'bearer.auth.token': 't', 'bearer.auth.credentials.source': 'STATIC_TOKEN' }, { bearer: 't' }]
  ] as const)
    assert.deepEqual((await read(settings)).auth, expected)
  assert.equal((await read({ 'ssl.keystore.location': 'of-the-cluster' }, 'https://registry.test')).tls, undefined)
})

test('an unknown way to log in is refused, and so is a default registry that may belong to another cluster', async () => {
  await assert.rejects(read({ [SOURCE]: 'OTHER' }), { code: 'USAGE' })
  await assert.rejects(read({ 'bearer.auth.credentials.source': 'OAUTHBEARER' }), { code: 'USAGE' })
  await assert.rejects(read({}, 'registry.test'), { code: 'USAGE' })
  await assert.rejects(checkSameCluster(partial({ clusterId: async () => undefined }), {}, memoryIo()), {
    code: 'USAGE'
  })
})
