// The outcomes of offset commits, and of transactions whose sends are in doubt.
import assert from 'node:assert/strict'
import { FIRST, scenario } from './consumer-scene.ts'

scenario('a failed commitSync is not done only if every attempt was refused', async (scene) => {
  const { cluster } = scene
  const consumer = scene.consumer({ enableAutoCommit: false })
  consumer.assign([FIRST])
  const commit = (offset: number) => consumer.commitSync([{ ...FIRST, offset }], { timeoutMs: 1000 })
  await commit(1)

  for (const error of ['GROUP_AUTHORIZATION_FAILED', 'COORDINATOR_LOAD_IN_PROGRESS'] as const) {
    using _ = cluster.inject('OffsetCommit', { error })
    await assert.rejects(commit(2), { outcome: 'not-done' })
  }
  assert.equal(await scene.committed(), 1)

  {
    using _ = cluster.inject('OffsetCommit', { close: 'after' })
    await assert.rejects(commit(3), { outcome: 'unknown' })
  }
  assert.equal(await scene.committed(), 3)

  await consumer.close()
  await assert.rejects(commit(4), { code: 'CLIENT_CLOSED', outcome: 'not-done' })
})

scenario('a transaction whose send times out is not done, unless the send is from another producer', async (scene) => {
  const { cluster, kafka } = scene
  const producer = kafka.producer({ transactionalId: 'x', deliveryTimeoutMs: 3000 })
  const other = kafka.producer({ deliveryTimeoutMs: 3000 })
  using _ = cluster.inject('Produce', { close: 'after' })

  const own = producer.transaction((tx) => tx.send('out', { value: 'own' }))
  await assert.rejects(own, { code: 'REQUEST_TIMED_OUT', outcome: 'not-done' })
  const foreign = producer.transaction(() => other.send('out', { value: 'foreign' }))
  await assert.rejects(foreign, { code: 'REQUEST_TIMED_OUT', outcome: 'unknown' })
})
