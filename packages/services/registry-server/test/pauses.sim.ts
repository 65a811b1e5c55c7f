// Registries after days in which they were suspended, or their cluster was stopped. Wall clocks jump, and the cleaner runs often.
import assert from 'node:assert/strict'
import type { SimulatedCluster } from '@odradek/testkit/cluster'
import type { SimNode } from '@odradek/world/sim'
import type { Registry } from '../src/index.ts'
import { scopeKey } from '../src/records.ts'
import { type SchemasTopic, scenario } from './simulated.ts'
import { call, expect } from './support.ts'

const DAY_MS = 86_400_000
const CLEANING = {
  settings: {
    'log.cleaner.backoff.ms': '200',
    'log.cleaner.min.cleanable.ratio': '0',
    'log.retention.check.interval.ms': '200',
    'log.initial.task.delay.ms': '0',
    'transaction.remove.expired.transaction.cleanup.interval.ms': '200'
  }
}

const register = (registry: Registry, subject: string, type: string) =>
  call(registry, `POST /subjects/${subject}/versions`, { schema: `"${type}"` })

async function pause({ sim }: SimulatedCluster, days: number): Promise<void> {
  sim.jumpWallClocks(days * DAY_MS)
  await new Promise<void>((resolve) => void sim.at(600, 'pause', resolve))
}

/** Each write rolls the segment. The cleaner first marks the tombstones, and removes them a day later. */
async function compactTombstones(topic: SchemasTopic, write: (round: number) => Promise<unknown>): Promise<void> {
  for (let round = 0; round < 3; round++) {
    await pause(topic.cluster, 13)
    await write(round)
    await topic.cluster.sleep(600)
  }
  const records = await topic.cluster.read(topic.name)
  assert.ok(!records.some(({ rawValue }) => rawValue === null), 'the tombstones are gone')
}

/** A registry on a machine of its own, which can be suspended. */
function openLaptop(topic: SchemasTopic) {
  const node = topic.cluster.sim.node('laptop')
  return { node, registry: topic.open({ world: node.world, kafka: topic.cluster.connect(node.world) }) }
}

/** Lets the last fetch of the process time out, so that its response has no tombstone. */
async function suspend(node: SimNode, { cluster }: SchemasTopic): Promise<void> {
  node.suspend()
  await cluster.sleep(600)
}

scenario(
  'an instance that was suspended for 40 days knows the deletions whose tombstones are gone',
  async (newTopic) => {
    const topic = newTopic()
    const busy = topic.open()
    const { node, registry: idle } = openLaptop(topic)
    await register(busy, 'gone', 'int')
    await call(busy, 'PUT /config', { compatibility: 'NONE' })
    await expect(idle, [['GET /subjects', ['gone']]])

    await suspend(node, topic)
    await register(busy, 'kept', 'long')
    for (const path of ['/subjects/gone', '/subjects/gone?permanent=true', '/config'])
      await call(busy, `DELETE ${path}`)
    await compactTombstones(topic, (round) => register(busy, `later${round}`, 'long'))
    node.resume()

    await expect(idle, [
      ['GET /subjects?deleted=true', ['kept', 'later0', 'later1', 'later2']],
      ['GET /config', { compatibilityLevel: 'BACKWARD' }],
      ['POST /subjects/gone/versions', { id: 3, version: 1 }, { schema: '"string"' }]
    ])
  },
  CLEANING
)

scenario(
  'a single missing offset after a record without a transaction may have been a tombstone',
  async (newTopic) => {
    const topic = newTopic()
    const setLevel = (subject: string, value: object | null = { compatibilityLevel: 'NONE' }) =>
      topic.append({ key: scopeKey('CONFIG', subject), value })
    await setLevel('gone')
    const { node, registry: idle } = openLaptop(topic)
    await idle.load()

    await suspend(node, topic)
    await setLevel('gone', null)
    await compactTombstones(topic, (round) => setLevel(`later${round}`))
    node.resume()
    await expect(idle, [['GET /config/gone', 40408]])
  },
  CLEANING
)

scenario(
  'an instance warns of reloads that repeat within an hour, but not of daily ones',
  async (newTopic, cluster) => {
    const topic = newTopic()
    const setLevel = (subject: string) =>
      topic.append({ key: scopeKey('CONFIG', subject), value: { compatibilityLevel: 'NONE' } })
    await setLevel('first')
    const ops = [
      { op: 'SET', name: 'segment.ms', value: '500' },
      { op: 'SET', name: 'delete.retention.ms', value: '100' }
    ] as const
    await cluster.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: topic.name, ops }])
    const { world, warnings } = cluster.machine('laptop')
    const registry = topic.open({ world, kafka: cluster.connect(world) })
    await registry.load()

    const node = cluster.sim.node('laptop')
    const warningCounts: number[] = []
    for (const days of [0, 1, 0]) {
      await suspend(node, topic)
      await pause(cluster, days)
      await topic.append({ key: scopeKey('CONFIG', 'gone'), value: null })
      for (const subject of 'aaab') await setLevel(subject).then(() => cluster.sleep(1000))
      node.resume()
      await expect(registry, [['GET /subjects', []]])
      await cluster.sleep(2000)
      warningCounts.push(warnings.filter((each) => each.includes('is rebuilt again')).length)
    }
    assert.deepEqual(warningCounts, [0, 0, 1])
  },
  CLEANING
)

scenario('markers and aborted records do not make an instance read its topic again', async (newTopic, cluster) => {
  const topic = newTopic()
  // Each read of this record logs a warning.
  await topic.append({ key: { keytype: 'UNKNOWN' }, value: {} })
  const [writer, reader] = [topic.open(), topic.open()]
  await register(writer, 'a', 'int')
  await reader.load()

  cluster.inject('EndTxn', { error: 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED', times: 1 })
  await register(writer, 'aborted', 'long')
  await register(writer, 'b', 'string')
  await pause(cluster, 3)
  await expect(reader, [['GET /subjects', ['a', 'b']]])
  assert.equal(topic.machine.warnings.filter((line) => line.includes('is skipped')).length, 2)
})

scenario(
  'schemas and their ids outlast a cluster that was stopped for 40 days',
  async (newTopic, cluster) => {
    const topic = newTopic()
    const running = topic.open()
    await register(running, 'a', 'int')
    await cluster.stopBroker(1)
    await pause(cluster, 40)
    await cluster.restartBroker(1)
    await cluster.until(async () => (await cluster.admin.listTransactions()).length === 0)

    await expect(running, [['POST /subjects/b/versions', { id: 2 }, { schema: '"long"' }]])
    await expect(topic.open(), [['GET /schemas/ids/1', { schema: '"int"' }]])
  },
  CLEANING
)
