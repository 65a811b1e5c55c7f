// The files in which a node notes that it ran with ACLs, and which of its declared users have existed.
import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { BrokerConfig } from '@odradek/config'
import type { DeclaredUser } from '@odradek/operations/apply'
import { partial } from '@odradek/testkit/partial'
import { KnownUsers } from '../../../../packages/programs/server/src/declared/known-users.ts'
import { checkSecurity, saveSecurity } from '../../../../packages/programs/server/src/saved-security.ts'
import { archived } from '../archive.ts'

const ACLS = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' }
const NAMES = ['ann', 'CN=Zoë Müller, O=100%']

const configOf = (settings: Record<string, string>) =>
  new BrokerConfig(new Map(Object.entries({ 'log.dirs': 'data', ...settings })))
const userOf = (name: string) => partial<DeclaredUser>({ name, isDeleted: false, authentication: 'scram-sha-512' })

export const startupFiles = archived({
  name: 'startup-files',
  title: 'secured data is refused without ACLs, and the declared users that have existed are known',

  async record() {
    mkdirSync('data')
    await saveSecurity(configOf(ACLS))
    const users = await KnownUsers.read(configOf(ACLS))
    await users.add(NAMES.map(userOf), { isEnabled: () => true, log: (_, __, message) => assert.fail(message) })
  },

  async verify() {
    await assert.rejects(checkSecurity(configOf({})), /was secured/)
    const users = await KnownUsers.read(configOf(ACLS))
    assert.deepEqual(
      [...NAMES, 'bob'].filter((name) => users.has(userOf(name))),
      NAMES
    )
  }
})
