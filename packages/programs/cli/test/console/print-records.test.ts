// Which records a console consumer accepts, when it cannot print them all.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import { type ConsumeTask, consumeAndPrint } from '../../src/console/print-records.ts'
import { memoryIo } from '../support/memory-io.ts'

function scenario(name: string, run: (cluster: SimulatedCluster) => Promise<void>): void {
  test(name, () =>
    withCluster({ topics: { t: 1 } }, async (cluster) => {
      await cluster.kafka.producer().sendBatch('t', Array(4).fill({ value: 'v' }))
      await run(cluster)
    })
  )
}

/** Reads up to three records, and checks that the consumer is closed afterwards. The lists have offsets. */
async function consume(cluster: SimulatedCluster, more: Partial<ConsumeTask>, io = memoryIo()) {
  const machine = cluster.machine('console')
  const consumer = cluster.connect(machine.world).consumer()
  const outcome = { accepted: [] as number[], rejected: [] as number[], fails: false }
  const task: ConsumeTask = {
    topic: 't',
    include: undefined,
    partition: 0,
    from: 'earliest',
    timeoutMs: undefined,
    maxMessages: 3,
    skipsErrors: false,
    logger: 'test',
    formatter: ({ offset }) => assert.notEqual(offset, 1),
    settle: ({ offset }, isPrinted) => (isPrinted ? outcome.accepted : outcome.rejected).push(offset),
    ...more
  }
  await consumeAndPrint(consumer, task, io).catch(() => (outcome.fails = true))

  await assert.rejects(consumer.poll(0), { code: 'CLIENT_CLOSED' })
  return outcome
}

scenario('a record that cannot be printed is never accepted, and each failure closes the consumer', async (cluster) => {
  assert.deepEqual(await consume(cluster, { skipsErrors: true }), { accepted: [0, 2], rejected: [1], fails: false })
  assert.deepEqual(await consume(cluster, {}), { accepted: [0], rejected: [], fails: true })

  const badPattern = { topic: undefined, include: '(' }
  assert.deepEqual(await consume(cluster, badPattern), { accepted: [], rejected: [], fails: true })

  const failsLate = { formatter: () => Promise.reject(new Error('late')) }
  assert.deepEqual(await consume(cluster, failsLate), { accepted: [], rejected: [], fails: true })
})

scenario('no further record is accepted after an interrupt or a closed output', async (cluster) => {
  const onlyFirst = { accepted: [0], rejected: [], fails: false }
  const user = new AbortController()
  const interrupted = memoryIo({ signal: user.signal })
  assert.deepEqual(await consume(cluster, { formatter: async () => user.abort() }, interrupted), onlyFirst)

  const fillOutput: ConsumeTask['formatter'] = (_, output) => output.text('x'.repeat(65_536))
  const closed = memoryIo({ drained: async () => false })
  assert.deepEqual(await consume(cluster, { formatter: fillOutput }, closed), { ...onlyFirst, accepted: [] })
})

scenario('a partition is read from its end, or from a given offset', async (cluster) => {
  const read = async (from: ConsumeTask['from']) => (await consume(cluster, { from, timeoutMs: 1000 })).accepted
  assert.deepEqual(await read('latest'), [])
  assert.deepEqual(await read(2), [2, 3])
})
