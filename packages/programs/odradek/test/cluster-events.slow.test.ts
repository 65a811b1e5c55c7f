// An incident can be reconstructed from the controller's log, and from the metadata log by `odradek cluster events`.
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { formatAddress } from '@odradek/base'
import { replayAtController } from '@odradek/server/metadata-log'
import { eventually } from '@odradek/testkit'
import { createNodeWorld } from '@odradek/world/node'
import { Kafka, startKafka } from '../src/index.ts'
import { runCommand } from './support/run-command.ts'

async function events(...args: string[]): Promise<string[]> {
  const { code, text } = await runCommand(['cluster', 'events', ...args])
  assert.equal(code, 0, text)
  return text.split('\n').flatMap((line) => (line === '' ? [] : JSON.parse(line).message.replace(/ \([\w-]{22}\)/, '')))
}

test('topics, settings and reassignments are listed in order, without secrets', async () => {
  await using cluster = await startKafka({ brokers: 2 })
  await using kafka = new Kafka({ brokers: cluster.bootstrapServers })
  const admin = kafka.admin()
  await admin.createTopics([{ name: 'orders', replicasAssignments: { 0: [1] } }])
  await admin.incrementalAlterConfigs([
    { type: 'TOPIC', name: 'orders', ops: [{ op: 'SET', name: 'retention.ms', value: '7' }] },
    { type: 'BROKER', name: '1', ops: [{ op: 'SET', name: 'plugin.password', value: 'sesame' }] }
  ])
  await admin.alterPartitionReassignments([{ topic: 'orders', partition: 0, targetReplicas: [2] }])
  await eventually(async () => assert.equal((await admin.listPartitionReassignments()).size, 0))
  await admin.deleteTopics(['orders'])

  const all = await events('-b', cluster.bootstrapServers)
  assert.deepEqual(
    all.filter((message) => message.includes('orders')),
    [
      'Topic orders was created with 1 partition of 1 replica',
      'Settings of topic orders: retention.ms=7',
      'Reassignment from brokers 1 to 2 started: orders-0',
      'Reassignment to brokers 2 completed: orders-0',
      'Broker 2 leads instead of broker 1, because of a reassignment: orders-0',
      'Topic orders was deleted with its 1 partition'
    ]
  )
  assert.ok(all.includes('Settings of broker 1: plugin.password=[hidden]'))
  assert.equal(all[0], 'Controller 1 leads the quorum in epoch 1')
  assert.deepEqual(await events('-b', cluster.bootstrapServers, '--warnings'), [])
  assert.deepEqual(await events('-b', cluster.bootstrapServers, '--since', '2200-01-01'), [])
  assert.equal((await admin.describeMetadataQuorum()).observers.length, 1)

  // A history is not cut short by a controller that has been elected meanwhile.
  const quorum = await admin.describeMetadataQuorum()
  const access = {
    address: formatAddress(quorum.nodes[0].listeners[0]),
    settings: {},
    logger: createNodeWorld({ logLevel: 'OFF' }).logger
  }
  const outdated = replayAtController({ ...access, quorum: { ...quorum, leaderEpoch: 0 } })
  await assert.rejects(Array.fromAsync(outdated), { code: 'METADATA_LOG_UNREADABLE', message: /FENCED_LEADER_EPOCH/ })
})

test('a log whose beginning is deleted is listed from its oldest snapshot on, over the network and from the disk', async (t) => {
  const dataDir = mkdtempSync(join(tmpdir(), 'odradek-events-'))
  t.after(() => rmSync(dataDir, { recursive: true }))
  const config = {
    'internal.metadata.log.segment.bytes': 2000,
    'metadata.log.max.record.bytes.between.snapshots': 3000,
    'metadata.max.retention.bytes': 60_000
  }
  await using cluster = await startKafka({ dataDir, config })
  await using kafka = new Kafka({ brokers: cluster.bootstrapServers })
  for (let index = 0; index < 100; index++) await kafka.admin().createTopics([{ name: `t${index}` }])
  const told = await eventually(async () => {
    const [remote, local] = [await events('-b', cluster.bootstrapServers), await events('--dir', dataDir)]
    assert.ok(!remote.includes('Controller 1 leads the quorum in epoch 1'))
    assert.ok(remote.length > 10, 'more than the newest snapshot')
    assert.deepEqual(local.slice(-remote.length), remote)
    return remote
  })
  assert.equal(told.at(-1), 'Topic t99 was created with 1 partition of 1 replica')

  const copy = join(dataDir, 'copy', '__cluster_metadata-0')
  mkdirSync(copy, { recursive: true })
  writeFileSync(join(copy, '00000000000000000002.log'), '')
  assert.match((await runCommand(['cluster', 'events', '--dir', copy])).text, /has no snapshot/)
})
