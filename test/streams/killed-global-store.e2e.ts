// A global store on disk has the effect of each record once, although its process is killed in the middle of its work.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text as textOf } from 'node:stream/consumers'
import { after, describe, test } from 'node:test'
import { brokerOfSuite, withoutKafka } from '../client/broker-of-suite.ts'

const stateDir = mkdtempSync(join(tmpdir(), 'odradek-killed-'))
after(() => rmSync(stateDir, { recursive: true, force: true }))

const SUMS = 3000
/**
 * Adds the numbers of a topic in a global store, and kills itself in the middle of its `lastCall`. Large entries make
 * it write often.
 */
const summer = (brokers: string, lastCall: number): string => `
  import { KafkaStreams, keyValueStore, StreamsBuilder } from '@odradek/streams'
  import { text } from '../../packages/libraries/streams/test/support/word-count.ts'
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
  const own = brokerOfSuite()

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
})
