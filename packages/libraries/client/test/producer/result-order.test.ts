// The results of a partition's records are reported in the order of the sends, whichever way each record has taken.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ApiKey, ErrorCode } from '@odradek/protocol'
import type { Producer } from '../../src/index.ts'
import { withProducer } from '../support/producing.ts'

type Observe = (producer: Producer, value: string, note: () => void) => void

const observers: Record<string, Observe> = {
  callbacks: (producer, value, note) => void producer.send('t', { value }, note),
  'handlers of promises': (producer, value, note) => void producer.send('t', { value }).then(note, note)
}

for (const [kind, observe] of Object.entries(observers)) {
  const watch = (producer: Producer) => {
    const reported: string[] = []
    const send = (name: string, bytes = 0): void => observe(producer, name.padEnd(bytes), () => reported.push(name))
    return { reported, send }
  }

  test(`${kind} keep their order when the first record has waited for its topic`, () =>
    withProducer({ lingerMs: 5000 }, async (producer) => {
      const { reported, send } = watch(producer)
      send('a')
      await producer.partitionsFor('t')
      send('b')

      await producer.flush()
      assert.deepEqual(reported, ['a', 'b'])
    }))

  test(`${kind} keep their order when a record has waited for memory`, () =>
    withProducer({ lingerMs: 5000, batchSize: 1000, bufferMemory: 1500 }, async (producer) => {
      const { reported, send } = watch(producer)
      await producer.partitionsFor('t')
      send('a', 800)
      send('b', 300)
      await producer.ready()
      send('c')

      await producer.flush()
      assert.deepEqual(reported, ['a', 'b', 'c'])
    }))

  test(`${kind} keep their order when a later batch is acknowledged before the retry of an earlier one`, () =>
    withProducer({ batchSize: 100 }, async (producer, cluster) => {
      const { reported, send } = watch(producer)
      await producer.send('t', { value: 'first' })
      let requestCount = 0
      cluster.intercept = (request, handle) => {
        if (request.apiKey !== ApiKey.PRODUCE || ++requestCount > 1) return handle()
        void handle()
        return request.fail(ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND)
      }
      send('a', 100)
      send('b', 100)

      await producer.flush()
      assert.equal(requestCount, 3)
      assert.deepEqual(reported, ['a', 'b'])
    }))
}

for (const last of [[], ['c']]) {
  test(`${last.length > 0 ? 'a later send' : 'a flush'} does not overtake a sendBatch that waits for memory`, () =>
    withProducer({ batchSize: 1000, bufferMemory: 1500 }, async (producer, cluster) => {
      const batches = ['a', 'b'].map((prefix) => Array.from({ length: 6 }, (_, at) => `${prefix}${at}`.padEnd(800)))
      for (const values of batches)
        void producer.sendBatch(
          't',
          values.map((value) => ({ value }))
        )
      for (const value of last) void producer.send('t', { value })

      await producer.flush()
      assert.deepEqual(await cluster.values('t'), [...batches.flat(), ...last])
    }))
}
