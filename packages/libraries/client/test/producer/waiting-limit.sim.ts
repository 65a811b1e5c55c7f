// The bound on sends that wait for buffer.memory or for their topic.
import assert from 'node:assert/strict'
import { ProduceResponse } from '@odradek/protocol'
import { scenariosOn } from '../support/application.ts'

const scenario = scenariosOn({ topics: { t: 1, other: 1 } })
const SMALL = { bufferMemory: 100_000 }
const records = (count: number) => Array.from({ length: count }, () => ({ value: 'x'.repeat(1000) }))
const isRefusal = (error: Error) => /exceed buffer.memory/.test(error.message) && Object(error).outcome === 'not-done'

scenario('a burst of many times buffer.memory is delivered', async ({ kafka }) => {
  const producer = kafka.producer(SMALL)
  const sent = await Promise.all(records(3000).map((record) => producer.send('t', record)))
  assert.equal(sent.at(-1)?.offset, 2999)
})

scenario('sends are accepted while a slow broker works through a backlog', async ({ cluster, kafka }) => {
  await cluster.admin.alterClientQuotas([{ entity: { 'client-id': 'slow' }, ops: { producer_byte_rate: 50_000 } }])
  const producer = kafka.producer({ ...SMALL, clientId: 'slow' })
  const sends = records(1500).map((record) => producer.send('t', record))
  for (let second = 0; second < 15; second++) {
    await cluster.sleep(1000)
    assert.ok(producer.isFull)
    sends.push(producer.send('t', { value: 'late' }))
  }
  await Promise.all(sends)
})

for (const call of ['send', 'sendBatch'] as const) {
  scenario(
    `${call} is refused while too many records wait in vain, and no accepted one is lost`,
    async (application) => {
      const { cluster, kafka, wire } = application
      const producer = kafka.producer(SMALL)
      await producer.send('t', { value: 'first' })

      const outage = wire.rewrite(ProduceResponse, () => 'hang up')
      const refusedRounds: number[] = []
      const sends: Promise<unknown>[] = []
      for (let round = 0; round < 20; round++) {
        const sent =
          call === 'send'
            ? Promise.all(records(100).map((each) => producer.send('t', each)))
            : producer.sendBatch('t', records(100))
        sends.push(sent.catch((error) => (isRefusal(error) ? refusedRounds.push(round) : assert.fail(error))))
        await cluster.sleep(1000)
      }
      outage.remove()
      await Promise.all(sends)

      const [accepted] = refusedRounds
      assert.ok(accepted >= 6 && accepted <= 9, `${accepted} rounds were accepted`)
      assert.equal(accepted + refusedRounds.length, 20)
      assert.equal((await producer.send('t', { value: 'last' })).offset, 1 + 100 * accepted)
    }
  )
}

scenario(
  'records that wait for a missing partition do not get those of another topic refused',
  async ({ cluster, kafka }) => {
    const producer = kafka.producer(SMALL)
    const missing = { value: 'x'.repeat(1000), partition: 7 }
    for (let count = 0; count < 110; count++) producer.send('t', missing).catch(() => {})
    await cluster.sleep(7000)

    await assert.rejects(producer.send('t', missing), isRefusal)
    await Promise.all(records(300).map((record) => producer.send('other', record)))
    await producer.close({ timeoutMs: 0 })
  }
)

scenario('small records are not refused while the producer is not full', async ({ cluster, kafka }) => {
  const producer = kafka.producer(SMALL)
  const sends: Promise<unknown>[] = []
  for (let second = 0; second < 10; second++) {
    for (let count = 0; count < 200; count++) sends.push(producer.send('t', { value: 'x', partition: 1 }))
    assert.ok(!producer.isFull)
    await cluster.sleep(1000)
  }

  await cluster.admin.createPartitions({ t: 2 })
  await Promise.all(sends)
})
