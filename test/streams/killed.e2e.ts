// Exactly once, through processes that are killed in the middle of their work: every count of every word is there,
// once, and in order.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { number, string, topic } from '@odradek/client'
import { brokerOfSuite, withoutKafka } from '../client/broker-of-suite.ts'

const WORDS = 5
const RECORDS = 100_000
const stateDir = mkdtempSync(join(tmpdir(), 'odradek-killed-'))
after(() => rmSync(stateDir, { recursive: true, force: true }))
const counts = topic('counts', { key: string(), value: number('long') })

/** The worker kills itself when it has counted `lastCount` words since its start, committed or not. */
const worker = (brokers: string, lastCount: number): string => `
  import { KafkaStreams } from '@odradek/streams'
  import { wordCount } from '../../packages/libraries/streams/test/support/word-count.ts'
  let count = 0
  const topology = wordCount(() => {
    if (++count === ${lastCount}) process.kill(process.pid, 'SIGKILL')
  })
  const options = { stateDir: ${JSON.stringify(stateDir)}, consumer: { sessionTimeoutMs: 2000, heartbeatIntervalMs: 500 }, producer: { transactionTimeoutMs: 2000 } }
  const streams = new KafkaStreams(topology, { applicationId: 'killed', brokers: '${brokers}', processingGuarantee: 'exactly_once_v2', statestoreCacheMaxBytes: 0, ...options })
  await streams.start()`

describe('a killed application', { skip: withoutKafka(), timeout: 300_000 }, () => {
  const own = brokerOfSuite({
    overrides: {
      'group.min.session.timeout.ms': '1000',
      'transaction.abort.timed.out.transaction.cleanup.interval.ms': '500'
    }
  })

  before(async () => {
    await own.kafka
      .admin()
      .createTopics(['lines', 'counts'].map((name) => ({ name, numPartitions: 2, replicationFactor: 1 })))
    const values = Array.from({ length: RECORDS }, (_, at) => ({ value: `word${at % WORDS}`, partition: at % 2 }))
    await own.kafka.producer().sendBatch('lines', values)
  })

  test('counts exactly once', async () => {
    const startWorker = (lastCount: number) =>
      spawn(process.execPath, ['--input-type=module', '-e', worker(own.broker.bootstrapServers, lastCount)], {
        cwd: import.meta.dirname,
        stdio: ['ignore', 'ignore', 'inherit']
      })
    for (const lastCount of [8000, 12_000])
      assert.deepEqual(await once(startWorker(lastCount), 'exit'), [null, 'SIGKILL'])
    const last = startWorker(0)
    try {
      const found = new Map<string, number[]>()
      const consumer = own.kafka.consumer({ isolationLevel: 'read_committed' })
      consumer.assign([0, 1].map((partition) => ({ topic: 'counts', partition })))
      consumer.seekToBeginning()
      for (let left = RECORDS, idle = 0; left > 0 || idle < 3;) {
        const records = await consumer.poll({ timeoutMs: 500 })
        idle = records.isEmpty ? idle + 1 : 0
        assert.ok(idle < 180, `${left} of ${RECORDS} counts are missing`)
        for (const { rawKey, rawValue } of records) {
          const word = counts.key.deserialize(rawKey as Buffer, 'counts')
          const value = counts.value.deserialize(rawValue as Buffer, 'counts')
          const values = found.get(word)
          if (values === undefined) found.set(word, [value])
          else values.push(value)
          left--
        }
      }
      assert.equal(found.size, WORDS)
      for (const [word, values] of found)
        assert.deepEqual(
          values,
          Array.from({ length: RECORDS / WORDS }, (_, at) => at + 1),
          `the counts of ${word}`
        )
    } finally {
      last.kill('SIGKILL')
    }
  })
})
