// odradek cluster balance: a broker without partitions gets its share, and one that leaves is emptied.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Admin, Kafka } from '@odradek/client'
import { CONFIG_RESOURCE_TOPIC } from '@odradek/metadata'
import { TestCluster } from '../../../packages/node/broker/test/support/test-cluster.ts'
import type { CommandIo } from '../../../packages/programs/odradek/src/commands/support/io.ts'
import { main } from '../../../packages/programs/odradek/src/main.ts'
import { eventually } from '../../client/eventually.ts'

const THROTTLED = 'leader.replication.throttled.replicas'

test('partitions move to a broker that has none, and away from one that leaves', { timeout: 120_000 }, async () => {
  await using cluster = await TestCluster.start(['controller', 'broker', 'broker', 'broker'])
  const brokers = `localhost:${cluster.nodes.get(2)?.server.listeners[0].port}`
  const run = async (...args: string[]): Promise<{ exitCode: number; text: string }> => {
    let text = ''
    const io: CommandIo = {
      out: (data) => {
        text += String(data)
      },
      err: (data) => {
        text += data
      },
      drained: async () => true,
      input: (async function* () {})(),
      signal: new AbortController().signal,
      cwd: '/',
      env: {},
      isOutputTerminal: false,
      isErrorTerminal: false,
      isInputTerminal: false
    }
    const exitCode = await main(['cluster', 'balance', '-b', brokers, '--measure', '0', ...args], io)
    return { exitCode, text }
  }
  const balance = async (...args: string[]): Promise<string> => {
    const { exitCode, text } = await run(...args)
    assert.equal(exitCode, 0, text)
    return text
  }
  await using kafka = new Kafka({ brokers })
  const admin = kafka.admin()
  const replicasAssignments = Object.fromEntries(
    Array.from({ length: 6 }, (_, partition) => [partition, partition % 2 ? [2, 3] : [3, 2]])
  )
  await admin.createTopics([{ name: 'spread', replicasAssignments }])
  const producer = kafka.producer()
  for (let sent = 0; sent < 60; sent++) await producer.send({ topic: 'spread', partition: sent % 6, value: `${sent}` })

  assert.match(
    await balance('--dry-run', '-o', 'table'),
    /^4 partitions would change replicas, .* to copy\nTOPIC +PARTITION +FROM +TO +BYTES +REASON\n/
  )
  assert.deepEqual(await countsOf(admin), { 2: 6, 3: 6 })
  const throttledTargets = new Set<string | undefined>()
  cluster.nodes.get(2)?.server.metadata.addPublisher({
    name: 'test',
    onImage: (_, image) =>
      void throttledTargets.add(
        image.configs(CONFIG_RESOURCE_TOPIC, 'spread').get('follower.replication.throttled.replicas')
      )
  })
  assert.match(await balance('--throttle', '10000000'), /The cluster is balanced\.\n$/)
  assert.match([...throttledTargets].find(Boolean) ?? '', /^(\d:4,){3}\d:4$/, 'only the new replicas are throttled')
  await eventually(async () => assert.deepEqual(await countsOf(admin), { 2: 4, 3: 4, 4: 4 }))
  // An interrupted run leaves its throttle behind, although its last moves complete.
  const spread = { type: 'TOPIC', name: 'spread' } as const
  const throttled = async () => [...(await admin.describeConfigs([spread])).values()][0].entries.get(THROTTLED)?.value
  await admin.incrementalAlterConfigs([{ ...spread, ops: [{ name: THROTTLED, value: '0:2' }] }])
  await eventually(() =>
    assert.ok(
      [2, 3, 4].every((id) =>
        cluster.nodes.get(id)?.server.image.configs(CONFIG_RESOURCE_TOPIC, 'spread').has(THROTTLED)
      )
    )
  )
  assert.match(await balance('--throttle', '10000000'), /nothing moves/)
  await eventually(async () => assert.equal(await throttled(), ''))
  const mistyped = await run('--without', '22')
  assert.notEqual(mistyped.exitCode, 0)
  assert.match(mistyped.text, /no such broker, only 2, 3, 4/)
  await balance('--without', '2')
  await eventually(async () => assert.deepEqual(await countsOf(admin), { 3: 6, 4: 6 }))
  const offsets = await admin.listOffsets(
    [0, 1, 2, 3, 4, 5].map((partition) => ({ topic: 'spread', partition, spec: 'latest' }))
  )
  assert.deepEqual(
    [...offsets.values()].map(({ offset }) => offset),
    [10, 10, 10, 10, 10, 10]
  )
  const rate = () => cluster.nodes.get(3)?.server.config.get('leader.replication.throttled.rate')
  await eventually(() => assert.equal(rate(), 2 ** 63, 'the throttle is gone'))
})

async function countsOf(admin: Admin): Promise<Record<number, number>> {
  const { partitions } = (await admin.describeTopics(['spread'])).get('spread') ?? assert.fail('no topic')
  const counts: Record<number, number> = {}
  for (const { replicas } of partitions) for (const { id } of replicas) counts[id] = (counts[id] ?? 0) + 1
  return counts
}
