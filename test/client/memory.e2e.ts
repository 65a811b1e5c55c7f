// A consumer that stops reading under full load stays near the memory that it has when idle.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { type BrokerProcess, startBroker } from '../support/brokers.ts'
import { type Mode, measure } from './consumer/stopped-consumer.ts'

const LIMIT_MEGABYTES = 100
const SECONDS = 3

describe('a consumer that stops reading under full load', { timeout: 300_000 }, () => {
  let broker: BrokerProcess
  before(async () => {
    broker = await startBroker({
      overrides: { 'log.retention.check.interval.ms': '500', 'log.segment.delete.delay.ms': '500' }
    })
  })
  after(async () => {
    await broker?.[Symbol.asyncDispose]()
  })

  for (const mode of ['poll', 'stream', 'run', 'kafkajs'] as const satisfies Mode[]) {
    test(`(${mode}) uses at most ${LIMIT_MEGABYTES} MB more than when it is idle, and continues afterwards`, async () => {
      const result = await measure({
        brokers: broker.bootstrapServers,
        topic: `stopped-${mode}`,
        mode,
        seconds: SECONDS,
        megabytesMin: 20
      })
      assert.ok(result.producedMegabytes > 20, JSON.stringify(result))
      // Up to 64 MB of buffers that were read can still wait for the collector, so the figures are those after a
      // collection.
      assert.ok(result.heldMegabytes <= LIMIT_MEGABYTES, JSON.stringify(result))
      // The process keeps the freed memory of decompressed batches: for compressed records only the memory in use shows
      // the consumer's share.
      if (mode !== 'kafkajs')
        assert.ok(result.collectedMegabytes - result.idleMegabytes <= LIMIT_MEGABYTES, JSON.stringify(result))
    })
  }

  test('would use more with larger limits', async () => {
    const settings = { prefetchBytes: 1_000_000_000, maxPartitionFetchBytes: 200_000_000, fetchMaxBytes: 1_000_000_000 }
    const result = await measure({
      brokers: broker.bootstrapServers,
      topic: 'unbounded',
      mode: 'poll',
      seconds: SECONDS,
      megabytesMin: 2 * LIMIT_MEGABYTES,
      settings
    })
    assert.ok(result.heldMegabytes > LIMIT_MEGABYTES, JSON.stringify(result))
    assert.ok(result.collectedMegabytes - result.idleMegabytes > LIMIT_MEGABYTES, JSON.stringify(result))
  })
})
