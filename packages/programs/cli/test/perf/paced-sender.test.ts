// When a command that sends many records has to wait.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ProducerOptions } from '@odradek/client'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import { OPEN_RECORDS_MAX } from '../../src/tool/open-records.ts'
import { PacedSender } from '../../src/tool/paced-sender.ts'

function scenario(name: string, run: (cluster: SimulatedCluster) => Promise<void>): void {
  test(name, () => withCluster({ topics: { lines: 1 }, settings: { 'auto.create.topics.enable': 'false' } }, run))
}

function start(cluster: SimulatedCluster, options: ProducerOptions = {}, topic = 'lines') {
  const user = new AbortController()
  const producer = cluster.connect(cluster.machine('tool').world).producer(options)
  const sender = new PacedSender(producer, topic, user.signal)
  const results: (Error | null)[] = []
  const send = () => sender.send({ value: 'short' }, (error) => void results.push(error))

  /** Returns the number of records up to the first wait, and that wait. */
  const sendUntilWait = () => {
    for (let count = 1; count <= 2 * OPEN_RECORDS_MAX; count++) {
      const room = send()
      if (room !== undefined) return { count, room }
    }
    assert.fail('no record waits')
  }
  return { user, producer, results, send, sendUntilWait }
}

scenario('short records wait when very many are in flight, long before they fill the producer', async (cluster) => {
  const { producer, results, send, sendUntilWait } = start(cluster)
  await send()
  const { count, room } = sendUntilWait()
  assert.equal(1 + count, OPEN_RECORDS_MAX)
  assert.equal(producer.isFull, false)

  await room
  assert.ok(results.length >= OPEN_RECORDS_MAX / 2, 'half of them are acknowledged first')
  assert.equal(send(), undefined)
})

scenario("the user's interrupt ends the wait for a full producer", async (cluster) => {
  const { user, producer, send, sendUntilWait } = start(cluster, { bufferMemory: 4096, batchSize: 512 })
  await send()
  cluster.cutOff('tool')
  const { room } = sendUntilWait()
  void cluster.sleep(100).then(() => user.abort())

  await room
  assert.ok(user.signal.aborted && producer.isFull)
})

scenario('each record for an unknown topic fails alone, until the user interrupts', async (cluster) => {
  const { user, results, send } = start(cluster, { maxBlockMs: 500 }, 'unknown')
  await send()
  assert.ok(results[0] instanceof Error)

  user.abort()
  await assert.rejects(async () => send())
  assert.equal(results.length, 1)
})
