// A transaction log whose last record has the producer's previous epoch, in a tagged field.
import assert from 'node:assert/strict'
import { TRANSACTION_STATE_TOPIC } from '@odradek/base'
import { transactionRecordSerde } from '../../../packages/node/coordinator/src/transaction/records.ts'
import { archived } from './archive.ts'
import { startNode, type TestNode } from './test-node.ts'

export const producerEpochs = archived({
  name: 'producer-epochs',
  title: "the transaction log keeps a producer's previous epoch, and its transactional id commits again",

  async record() {
    await using node = await startNode({ dataDir: 'data', topics: ['orders'] })
    await commit(node, 'before')
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    const { key, value } = (await node.read(TRANSACTION_STATE_TOPIC)).at(-1) ?? assert.fail()
    const { metadata } = transactionRecordSerde.decode(key ?? assert.fail(), value) ?? assert.fail()
    assert.deepEqual([metadata?.lastProducerEpoch, metadata?.producerEpoch], [0, 1])

    await commit(node, 'after')
  }
})

async function commit({ kafka }: TestNode, value: string): Promise<void> {
  await using producer = kafka.producer({ transactionalId: 'shop' })
  await producer.initTransactions()
  producer.beginTransaction()
  await producer.send('orders', { value })
  await producer.commitTransaction()
}
