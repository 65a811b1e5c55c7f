// Exactly once, through processes that are killed in the middle of their work: every count of every word is there,
// once, and in order, and a global store on disk has the effect of each record once.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text as textOf } from 'node:stream/consumers'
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
  import { wordCount } from '../../packages/streams/test/support/word-count.ts'
  let count = 0
  const topology = wordCount(() => {
    if (++count === ${lastCount}) process.kill(process.pid, 'SIGKILL')
  })
  const options = { stateDir: ${JSON.stringify(stateDir)}, consumer: { sessionTimeoutMs: 2000, heartbeatIntervalMs: 500 }, producer: { transactionTimeoutMs: 2000 } }
  const streams = new KafkaStreams(topology, { applicationId: 'killed', brokers: '${brokers}', processingGuarantee: 'exactly_once_v2', statestoreCacheMaxBytes: 0, ...options })
  await streams.start()`

const SUMS = 3000
/**
 * Adds the numbers of a topic in a global store, and kills itself in the middle of its `lastCall`. Large entries make
 * it write often.
 */
const summer = (brokers: string, lastCall: number): string => `
  import { KafkaStreams, keyValueStore, StreamsBuilder } from '@odradek/streams'
  import { text } from '../../packages/streams/test/support/word-count.ts'
  let calls = 0
  let store
  const builder = new StreamsBuilder()
  const sum = () => ({
    init: (context) => void (store = context.getStateStore('sums')),
    process({ key, value }) {
      store.put('sum', String(Number(store.get('sum') ?? 0) + Number(value)))
      if (++calls === ${lastCall}) process.kill(process.pid, 'SIGKILL')
      store.put(key, value.padEnd(20_000))
    }
  })
  builder.addGlobalStore(keyValueStore('sums', text), 'numbers', sum, text)
  const options = { applicationId: 'sums', brokers: '${brokers}', stateDir: ${JSON.stringify(stateDir)}, maxPollRecords: 100 }
  const streams = new KafkaStreams(builder.build(), options)
  await streams.start()
  console.log(JSON.stringify({ calls, sum: Number(store.get('sum')), entries: [...store.all()].length }))
  process.kill(process.pid, 'SIGKILL')`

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

  test('a global store on disk continues at its last write, and has each record once', async () => {
    await own.kafka.admin().createTopics([{ name: 'numbers', numPartitions: 3, replicationFactor: 1 }])
    const numbers = Array.from({ length: SUMS }, (_, at) => ({
      key: `k${at}`,
      value: String(at + 1),
      partition: at % 3
    }))
    await own.kafka.producer().sendBatch('numbers', numbers)
    const run = async (lastCall: number): Promise<{ calls: number; sum: number; entries: number } | undefined> => {
      const args = ['--input-type=module', '-e', summer(own.broker.bootstrapServers, lastCall)]
      const child = spawn(process.execPath, args, { cwd: import.meta.dirname, stdio: ['ignore', 'pipe', 'inherit'] })
      const [output, [, signal]] = await Promise.all([textOf(child.stdout), once(child, 'exit')])
      assert.equal(signal, 'SIGKILL')
      return output === '' ? undefined : JSON.parse(output)
    }
    for (const lastCall of [1050, 730]) assert.equal(await run(lastCall), undefined)
    const whole = { sum: (SUMS * (SUMS + 1)) / 2, entries: SUMS + 1 }
    const { calls = SUMS, ...found } = (await run(0)) ?? {}
    assert.deepEqual(found, whole)
    assert.ok(calls < SUMS - 1000, `${calls} records were read again`)
    assert.deepEqual(await run(0), { ...whole, calls: 0 })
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
      for (let left = RECORDS, idle = 0; left > 0 || idle < 3; ) {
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
