// A location with a full and an incremental backup, and the data directory of the cluster that they were taken from.
import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { assertFields } from '@odradek/testkit/assert-fields'
import { archived } from './archive.ts'
import { readJson, writeJson } from './format.ts'
import { startNode, type TestNode } from './test-node.ts'

const config = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS'
}
const ACL = { resourceType: 'TOPIC', resourceName: 'orders', principal: 'User:ann', operation: 'READ' } as const

interface Expected {
  readonly first: string[]
  readonly asOfMs: number
  readonly asOf: string[]
  readonly second: string[]
}

export const backups = archived({
  name: 'backups',
  title: 'each backup and a time between them restore, and the next backup is incremental',

  async record() {
    const topics = [{ name: 'orders', partitions: 2, config: { 'max.message.bytes': 2_000_000 } }]
    await using node = await startNode({ dataDir: 'data', config, topics })
    await node.admin.createAcls([ACL])
    await node.producer.sendBatch('orders', [...toOrders('deleted'), ...toOrders('first')])
    await node.admin.deleteRecords([{ topic: 'orders', partition: 0, beforeOffset: 1 }])
    await node.odradek('backup backups')
    const first = await readOrders(node)

    const producer = node.kafka.producer({ transactionalId: 'shop' })
    const aborted = producer.transaction(async (transaction) => {
      await transaction.sendBatch('orders', toOrders('aborted'))
      throw new RangeError('out of stock')
    })
    await assert.rejects(aborted, RangeError)
    await producer.transaction((transaction) => transaction.sendBatch('orders', toOrders('committed')))

    // The pauses separate the time from the timestamps on both sides.
    await setTimeout(1000)
    const [asOfMs, asOf] = [Date.now(), await readOrders(node)]
    await setTimeout(1000)

    await node.producer.sendBatch('orders', [...toOrders('second'), ...toOrders(null)])
    await node.admin.alterConsumerGroupOffsets('billing', [{ topic: 'orders', partition: 1, offset: 2 }])
    await node.odradek('backup backups')
    writeJson('expected.json', { first, asOfMs, asOf, second: await readOrders(node) } satisfies Expected)
  },

  async verify() {
    await verifyRestores(readJson('expected.json'))
    await verifyNextBackup()
  }
})

async function verifyRestores({ first, asOfMs, asOf, second }: Expected): Promise<void> {
  await using node = await startNode({ config })
  await node.odradek('backup backups --verify')
  await node.odradek('restore backups')
  assert.deepEqual(await readOrders(node), second)

  const [{ offsets }] = (await node.admin.listConsumerGroupOffsets(['billing'])).values()
  const [{ entries }] = (await node.admin.describeConfigs([{ type: 'TOPIC', name: 'orders' }])).values()
  assertFields([...offsets], [['orders-1', { offset: 2 }]])
  assert.equal(entries.get('max.message.bytes')?.value, '2000000')
  assertFields(await node.admin.describeAcls({}), [ACL])

  await node.odradek('restore backups --topic orders --as first --backup 1')
  assert.deepEqual(await readOrders(node, 'first'), first)
  await node.odradek(`restore backups --topic orders --as between --as-of ${asOfMs}`)
  assert.deepEqual(await readOrders(node, 'between'), asOf)
}

async function verifyNextBackup(): Promise<void> {
  await using node = await startNode({ dataDir: 'data', config })
  const released = globSync('backups/topics/**')
  await node.producer.sendBatch('orders', toOrders('third'))
  await node.odradek('backup backups --keep 1')

  // If the run had copied the records again, pruning would have removed the chunks of the release.
  const remaining = globSync('backups/topics/**')
  assert.equal(globSync('backups/backups/*.done').length, 1)
  assert.deepEqual(
    released.filter((path) => !remaining.includes(path)),
    []
  )

  await node.odradek('restore backups --topic orders --as third')
  assert.deepEqual(await readOrders(node, 'third'), await readOrders(node))
}

function toOrders(value: string | null) {
  return [0, 1].map((partition) => ({ partition, key: `order-${partition}`, value, headers: { shop: 'tea' } }))
}

async function readOrders(node: TestNode, topic = 'orders'): Promise<string[]> {
  const records = [...(await node.read(topic, 0)), ...(await node.read(topic, 1))]
  return records.map(
    ({ partition, offset, timestamp, key, value, headers }) =>
      `${partition}/${offset} ${timestamp} ${key}=${value} ${headers.map(({ key, value }) => `${key}=${value}`)}`
  )
}
