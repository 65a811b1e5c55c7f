// A denied call of a client reports the operation and the resource that its user lacks.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { messageOf } from '@odradek/cli/tool'
import type { RoleAcl } from '@odradek/security'
import { ONE, send } from './applications.ts'
import { type AnyProgram, declareAcls, runTrial } from './trial.ts'

const allow = (operation: RoleAcl['operation'], resourceType: RoleAcl['resourceType'], resourceName: string) =>
  ({ operation, resourceType, resourceName, patternType: 'LITERAL' }) as const

const lacks = (operation: string, resourceType: string, resourceName?: string) => ({
  reason: 'PERMISSION_MISSING',
  details: { operation, resourceType, resourceName }
})

async function runWith(acls: readonly RoleAcl[], run: AnyProgram['run']): Promise<void> {
  const program = { name: 'ann', grants: [], topics: { orders: ONE, 'visible-1': ONE, hidden: ONE }, run }
  assert.deepEqual(await runTrial(program, { user: declareAcls('ann', acls) }), { error: undefined, complaints: [] })
}

const READER = [
  allow('READ', 'TOPIC', 'orders'),
  allow('DESCRIBE', 'TOPIC', 'visible-1'),
  allow('READ', 'GROUP', 'own'),
  allow('DESCRIBE', 'GROUP', 'visible')
]

test('a direct commit reports the missing permission', async () => {
  await runWith(READER, async ({ kafka }) => {
    const commit = (groupId: string, ...topics: string[]) =>
      kafka.consumer({ groupId }).commitSync(topics.map((topic) => ({ topic, partition: 0, offset: 0 })))

    await commit('own', 'orders')
    for (const group of ['visible', 'hidden']) {
      const message = new RegExp(`needs the permission Read on the group ${group}\\.$`)
      const denial = { ...lacks('Read', 'group', group), code: 'GROUP_AUTHORIZATION_FAILED', message }
      await assert.rejects(commit(group, 'orders'), { ...denial, outcome: 'not-done' })
    }
    for (const topic of ['visible-1', 'hidden']) {
      await assert.rejects(commit('own', 'orders', topic), lacks('Read', 'topic', topic))
    }
  })
})

test('partitionsFor reports the missing permission', async () => {
  await runWith(READER, async ({ kafka }) => {
    assert.equal((await kafka.consumer().partitionsFor('visible-1')).length, 1)
    await assert.rejects(kafka.consumer().partitionsFor('hidden'), lacks('Describe', 'topic', 'hidden'))
    await assert.rejects(kafka.producer().partitionsFor('hidden'), lacks('Write', 'topic', 'hidden'))
  })
})

test('a denied partition and a denied producer id are reported as a permission on the topic', async () => {
  await runWith(READER, async ({ kafka }) => {
    const deletion = kafka.admin().deleteRecords([{ topic: 'visible-1', partition: 0, beforeOffset: 0 }])
    await assert.rejects(async () => await deletion, lacks('Delete', 'topic', 'visible-1'))
    await assert.rejects(send(kafka, 'orders', 'tea'), lacks('Write', 'topic', 'orders'))
  })
})

test('an admin call that is denied on the cluster reports the missing permission', async () => {
  await runWith(READER, async ({ kafka }) => {
    const admin = kafka.admin()
    const partition = { topic: 'orders', partition: 0 }
    const calls: [operation: string, call: () => PromiseLike<unknown>][] = [
      ['Describe', () => admin.describeAcls()],
      ['Describe', () => admin.listPartitionReassignments()],
      ['Describe', () => admin.describeMetadataQuorum()],
      ['Describe', () => admin.describeUserScramCredentials()],
      ['Describe', () => admin.describeLogDirs([1])],
      ['DescribeConfigs', () => admin.describeClientQuotas()],
      ['DescribeConfigs', () => admin.listConfigResources(['TOPIC'])],
      ['Alter', () => admin.alterPartitionReassignments([{ ...partition, targetReplicas: [1] }])],
      ['Alter', () => admin.electLeaders('PREFERRED')],
      ['Alter', () => admin.alterUserScramCredentials([{ user: 'bob', mechanism: 'SCRAM-SHA-512' }])]
    ]
    for (const [operation, call] of calls) {
      const message = new RegExp(`needs the permission ${operation} on the cluster\\.$`)
      await assert.rejects(async () => await call(), { ...lacks(operation, 'cluster'), message }, String(call))
      // The kafka-* commands print only the broker's message.
      assert.doesNotMatch(String(await call().then(undefined, messageOf)), /needs the permission/)
    }
  })
})
