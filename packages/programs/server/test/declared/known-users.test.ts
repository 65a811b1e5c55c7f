import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { BrokerConfig } from '@odradek/config'
import type { DeclaredUser } from '@odradek/operations/apply'
import { CommandSetting } from '@odradek/protocol'
import { KNOWN_USERS_FILE } from '@odradek/storage'
import { KnownUsers } from '../../src/declared/known-users.ts'
import { temporaryFolder } from '../fakes.ts'

const ACLS = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' }
const configOf = (data: string, settings = {}) =>
  new BrokerConfig(new Map(Object.entries({ 'log.dirs': data, ...settings })))

/** A cluster with only the setting of the known users. */
function createCluster() {
  const hashes: string[] = []
  const admin = {
    describeCluster: async () => ({ nodes: [] }),
    describeConfigs: async () => [{ entries: new Map([[CommandSetting.KNOWN_USERS, { value: hashes.join() }]]) }],
    incrementalAlterConfigs([{ ops }]: { ops: { op: string; value: string }[] }[]) {
      assert.equal(ops[0].op, 'APPEND')
      hashes.push(...ops[0].value.split(','))
      return { outcomes: async () => ({ errors: new Map() }) }
    }
  }
  const logger = { log: (...entry: unknown[]) => assert.fail(String(entry)) }
  const read = (config: BrokerConfig) => KnownUsers.read(config, admin as never)
  return {
    hashes,
    add: async (config: BrokerConfig, users: DeclaredUser[]) => (await read(config)).add(users, logger as never),
    async listKnown(config: BrokerConfig, users: DeclaredUser[]) {
      const known = await read(config)
      return users.filter((each) => known.has(each)).map(({ name }) => name)
    }
  }
}

const user = (name: string, fields: object = { authentication: 'scram-sha-512' }) =>
  ({ name, quotas: {}, acls: [], isDeleted: false, ...fields }) as unknown as DeclaredUser

test('a declared user is known once it has a password, a quota, or an ACL that was stored', async (t) => {
  const users = [
    user('password'),
    user('quota', { quotas: { producer_byte_rate: 1 } }),
    user('acl', { acls: [{}] }),
    user('empty', {}),
    user('deleted', { authentication: 'scram-sha-512', isDeleted: true })
  ]
  for (const [settings, expected] of [
    [{}, ['password', 'quota']],
    [ACLS, ['password', 'quota', 'acl']]
  ]) {
    const [cluster, config] = [createCluster(), configOf(temporaryFolder(t), settings)]
    await cluster.add(config, users)
    assert.deepEqual(await cluster.listKnown(config, users), expected)
  }
})

test("a user is known from the node's file or from the cluster, and a startup completes both", async (t) => {
  const [cluster, users] = [createCluster(), [user('CN=a b,O=c'), user('bob'), user('new')]]
  const [old, replaced] = [configOf(temporaryFolder(t)), configOf(temporaryFolder(t))]
  writeFileSync(join(old.metadataLogDir, KNOWN_USERS_FILE), 'CN%3Da%20b%2CO%3Dc\n')
  assert.deepEqual(await cluster.listKnown(old, users), ['CN=a b,O=c'])
  assert.deepEqual(await cluster.listKnown(replaced, users), [])

  await cluster.add(old, [user('bob')])
  assert.deepEqual(await cluster.listKnown(replaced, users), ['CN=a b,O=c', 'bob'])
  await cluster.add(replaced, [user('bob', { isDeleted: true })])
  assert.equal(readFileSync(join(replaced.metadataLogDir, KNOWN_USERS_FILE), 'utf8'), 'bob\n')
  assert.equal(cluster.hashes.length, 2)
})
