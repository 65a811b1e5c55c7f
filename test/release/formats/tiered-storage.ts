// A tiered topic whose records exist only in the remote store, with the store and the remote log metadata.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { eventually } from '@odradek/testkit'
import { archived } from './archive.ts'
import { startNode, type TestNode } from './test-node.ts'

const NODE = {
  dataDir: 'data',
  tier: 'store',
  config: {
    'remote.log.manager.task.interval.ms': 200,
    'log.retention.check.interval.ms': 200,
    'log.initial.task.delay.ms': 0,
    'rlmm.config.remote.log.metadata.topic.num.partitions': 1
  }
}
const LEDGER = { topic: 'ledger', partition: 0 }
const RECORDED = ['0 tea', '1 milk', '4 cocoa']

export const tieredStorage = archived({
  name: 'tiered-storage',
  title: 'remote records are found by offset and time, aborted ones stay hidden, and uploads continue',

  async record() {
    await fillLedger()
    // The broker notes its path. To the code that opens the fixture, it has moved in any case.
    const marks = 'data/odradek-remote-marks'
    writeFileSync(marks, readFileSync(marks, 'utf8').replace(process.cwd(), '/var/lib/odradek'))
  },

  async verify() {
    await using node = await startNode({ ...NODE, logLevel: 'ERROR' })
    assert.deepEqual(await readLedger(node), RECORDED)

    const [, milk] = await node.read('ledger')
    await using consumer = node.kafka.consumer()
    const [found] = (await consumer.offsetsForTimes([{ ...LEDGER, timestamp: milk.timestamp }])).values()
    assert.equal(found?.offset, 1)

    await node.producer.send('ledger', { value: 'mate' })
    await awaitOffload(node)
    assert.deepEqual(await readLedger(node), [...RECORDED, '5 mate'])
  }
})

async function fillLedger(): Promise<void> {
  const topics = [{ name: 'ledger', config: { 'local.retention.ms': 1, 'retention.ms': -1 } }]
  await using node = await startNode({ ...NODE, topics })
  for (const value of ['tea', 'milk']) {
    await node.producer.send('ledger', { value })
    await awaitOffload(node)
  }

  const aborted = node.kafka.producer({ transactionalId: 'till' }).transaction(async (transaction) => {
    await transaction.send('ledger', { value: 'aborted' })
    throw new Error('cancelled')
  })
  await assert.rejects(aborted, /cancelled/)
  await awaitOffload(node)
  await node.producer.send('ledger', { value: 'cocoa' })
  await awaitOffload(node)
  assert.deepEqual(await readLedger(node), RECORDED)
}

const readLedger = async (node: TestNode): Promise<string[]> =>
  (await node.read('ledger')).map(({ offset, value }) => `${offset} ${value}`)

async function awaitOffload(node: TestNode): Promise<void> {
  await eventually(async () => {
    const { localBytes } = JSON.parse(await node.odradek('topic describe ledger --output json'))
    assert.equal(localBytes, 0)
  }, 60_000)
}
