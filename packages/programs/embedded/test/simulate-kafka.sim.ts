import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulateKafka } from '../src/simulate-kafka.ts'

for (const fault of [undefined, 'kill', 'pause', 'partition', 'slow'] as const)
  test(`a broker is silent and comes back, again and again, only with a fault: ${fault}`, () =>
    simulateKafka({ brokers: 1, faults: fault && [fault] }, async ({ kafka, sleep }) => {
      const admin = kafka().admin()
      let seen = ''
      while (seen.length < 80 && !/(-+\++){2}/.test(seen)) {
        seen += await admin.listTopics({ timeoutMs: 500 }).then(
          () => '+',
          () => '-'
        )
        await sleep(500)
      }
      assert.match(seen, fault === undefined ? /^\++$/ : /(-+\++){2}/)
    }))

test('a share group works with a single broker', () =>
  simulateKafka(
    {
      brokers: 1,
      topics: ['jobs'],
      config: { 'offsets.topic.num.partitions': 1, 'share.coordinator.state.topic.num.partitions': 1 }
    },
    async ({ kafka }) => {
      const client = kafka()
      const [producer, consumer] = [client.producer(), client.shareConsumer({ groupId: 'g' })]
      consumer.subscribe(['jobs'])
      for (let sent = 0; (await consumer.poll(1000)).isEmpty; sent++) {
        assert.ok(sent < 60, 'no record arrives')
        await producer.send('jobs', { value: 'a' })
      }
    }
  ))
