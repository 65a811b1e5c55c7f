// Removing a user opens none of its resources, on a cluster where a resource without ACLs is open to everyone.
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { after, test } from 'node:test'
import { removeUser } from '@odradek/operations'
import { Kafka } from '@odradek/queue'
import { clientsOf } from '@odradek/server/console'
import { memoryIo } from '../../packages/programs/cli/test/support/memory-io.ts'
import { startKafka } from '../../packages/programs/odradek/src/index.ts'
import { main } from '../../packages/programs/odradek/src/main.ts'
import { user } from './resources.ts'

const cluster = await startKafka({
  logLevel: 'OFF',
  config: {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true'
  }
})
const kafka = new Kafka({ brokers: cluster.bootstrapServers })
const admin = kafka.admin()
after(async () => {
  await kafka.close()
  await cluster.close()
})

async function createOwner(name: string): Promise<void> {
  await admin.createTopics([name])
  await admin.alterUserScramCredentials([{ user: name, mechanism: 'SCRAM-SHA-512', upsert: { password: 'pw' } }])
  await admin.createAcls([{ principal: `User:${name}`, resourceType: 'TOPIC', resourceName: name, operation: 'READ' }])
}

async function assertRemovedAndClosed(name: string): Promise<void> {
  assert.deepEqual(await admin.describeAcls({ principal: `User:${name}` }), [])
  assert.equal((await admin.listTopics()).has(name), false)
}

test("removing a user keeps its topic closed, even if it had the topic's last ACL", async () => {
  await createOwner('ann')
  await removeUser(clientsOf(kafka, {}), 'ann')
  await assertRemovedAndClosed('ann')
})

test('a user that apply deletes leaves its topic closed', async () => {
  await createOwner('bob')
  const input = Readable.from([Buffer.from(user('bob deleted', ''))])
  const io = {
    ...memoryIo({ input }),
    env: {},
    isOutputTerminal: false,
    isErrorTerminal: false,
    isInputTerminal: false
  }
  const code = await main(['apply', '-', '--allow-delete', '-b', String(cluster.bootstrapServers)], io)
  assert.equal(code, 0, io.stdout() + io.stderr())
  await assertRemovedAndClosed('bob')
})
