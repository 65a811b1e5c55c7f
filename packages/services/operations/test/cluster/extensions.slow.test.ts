// What a tool learns about a broker.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { VERSION } from '@odradek/base'
import { type Admin, Kafka } from '@odradek/client'
import { readGeneration } from '@odradek/operations/generation'
import { BACKUP_MARKS_SETTING, LAST_BACKUP_SETTING, recordStatus } from '@odradek/operations/last-backup'
import { startKafka } from 'odradek'
import { readExtensions } from '../../src/cluster/extensions.ts'

const UNKNOWN_TO_APACHE = /^odradek\./
const BRIEFLY = { timeoutMs: 10_000 }

type BackupAdmin = Parameters<typeof recordStatus>[0]

/** Brokers leave the entries that they do not know out of their response. So does this one, for the broker `id`. */
function withBroker(admin: Admin, id: number, unknown: RegExp): BackupAdmin {
  return {
    describeCluster: (options) => admin.describeCluster(options),
    incrementalAlterConfigs: (changes, options) => admin.incrementalAlterConfigs(changes, options),
    describeConfigs(resources, options) {
      const isOther = resources.every(({ name }) => name !== String(id))
      const known = options?.names?.filter((name) => isOther || !unknown.test(name)) ?? []
      return admin.describeConfigs(resources, { ...options, names: [...known, 'node.id'] })
    }
  }
}

test('a broker is distinguished from Apache Kafka, and one that fails from both', async () => {
  await using broker = await startKafka()
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  const admin = kafka.admin()
  const [{ id }] = broker.brokers

  const current = await readExtensions(admin, id)
  assert.equal(current.version, VERSION)
  assert.ok(current.has('tag:BACKLOG') && current.has('odradek.backup.marks') && current.has('metric:quorum'))

  const apache = await readExtensions(withBroker(admin, id, UNKNOWN_TO_APACHE), id)
  assert.equal(apache.version, 'Apache Kafka')
  assert.ok(!apache.has('odradek.default.replication.factor'))

  broker.inject('DescribeConfigs', { error: 'UNKNOWN_SERVER_ERROR' })
  const failure = { code: 'UNKNOWN_SERVER_ERROR' }
  await assert.rejects(readExtensions(admin, id), failure)
  await assert.rejects(readGeneration(admin, [id]), failure)
  await assert.rejects(recordStatus(admin, { name: LAST_BACKUP_SETTING, op: 'SET', value: '1' }, BRIEFLY), failure)
})

test('a backup writes its backup timestamp only when all brokers would show it again', async () => {
  await using cluster = await startKafka({ brokers: 2 })
  await using kafka = new Kafka({ brokers: cluster.bootstrapServers })
  const mixed = withBroker(kafka.admin(), cluster.brokers[1].id, UNKNOWN_TO_APACHE)
  const mark = { name: BACKUP_MARKS_SETTING, op: 'APPEND', value: '1' } as const

  assert.equal(await recordStatus(mixed, mark, BRIEFLY), false)
  assert.equal(await recordStatus(kafka.admin(), mark, BRIEFLY), true)
})
