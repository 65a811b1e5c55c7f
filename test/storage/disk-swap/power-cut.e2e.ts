// Odradek and Apache Kafka take turns on one log directory. Odradek is killed while records are only in its journal, and
// the bytes that it has not synced are then discarded.
import assert from 'node:assert/strict'
import { globSync, readFileSync, realpathSync, rmSync, statSync, truncateSync } from 'node:fs'
import { test } from 'node:test'
import { Kafka } from '@odradek/client'
import { type BrokerKind, freePort, shortBrokerSessions, startBroker, temporaryDir } from '../../support/brokers.ts'
import { kafkaClassPath, toolchain } from '../../support/toolchains.ts'

const PARTITIONS = [0, 1, 2, 3]

/** Returns the number of discarded bytes. */
function discardUnsynced(dataDir: string, syncsFile: string): number {
  const lines = readFileSync(syncsFile, 'utf8').trim().split('\n')
  const synced = new Map<string, number>(lines.map((line) => JSON.parse(line)))
  let discarded = 0
  for (const path of globSync(`${dataDir}/orders-*/*.log`)) {
    discarded += statSync(path).size - (synced.get(path) ?? 0)
    truncateSync(path, synced.get(path) ?? 0)
  }
  return discarded
}

test('a power cut loses nothing if Odradek starts first, and a journal that Apache Kafka has outdated is only reported', {
  timeout: 300_000,
  skip: process.platform !== 'linux' && 'needs /proc'
}, async (t) => {
  const classPath = toolchain(t, 'Java with Maven', kafkaClassPath)
  if (classPath === undefined) return
  const dataDir = realpathSync(temporaryDir('power-cut'))
  t.after(() => rmSync(dataDir, { recursive: true, force: true }))
  const port = await freePort()
  const env = { SYNCS_FILE: `${dataDir}/syncs`, NODE_OPTIONS: `--import ${import.meta.resolve('./record-syncs.ts')}` }

  /** Starts a broker, reads the topic, and writes one record to each partition for each value. */
  const takeTurn = async (kind: BrokerKind, values: string, end: 'stop' | 'kill') => {
    const overrides = { ...shortBrokerSessions, 'odradek.durability': 'sync' }
    await using broker = await startBroker({ kind, dataDir, port, classPath, overrides, env })
    const found = PARTITIONS.map(() => '')
    {
      await using kafka = new Kafka({ brokers: broker.bootstrapServers })
      await kafka.admin().createTopics([{ name: 'orders', numPartitions: PARTITIONS.length }], { ifNotExists: true })
      const consumer = kafka.consumer({ autoOffsetReset: 'earliest', fetchMaxWaitMs: 10 })
      const assigned = PARTITIONS.map((partition) => ({ topic: 'orders', partition }))
      consumer.assign(assigned)
      const count = (await consumer.endOffsets(assigned)).values().reduce((sum, offset) => sum + offset, 0)
      while (found.join('').length < count) {
        for (const { partition, value } of await consumer.poll(100)) found[partition] += String(value)
      }

      const producer = kafka.producer()
      for (const value of values)
        await Promise.all(PARTITIONS.map((partition) => producer.send('orders', { partition, value })))
    }
    await broker[end]()
    return { found, output: broker.output() }
  }
  const inEach = (values: string): string[] => PARTITIONS.map(() => values)

  await takeTurn('odradek', 'abcdefgh', 'kill')
  assert.ok(discardUnsynced(dataDir, env.SYNCS_FILE) > 0, 'some records are only in the journal')
  assert.deepEqual((await takeTurn('odradek', '', 'stop')).found, inEach('abcdefgh'))
  assert.deepEqual((await takeTurn('apache', 'I', 'kill')).found, inEach('abcdefgh'))
  assert.deepEqual((await takeTurn('odradek', 'jklmnopq', 'kill')).found, inEach('abcdefghI'))

  discardUnsynced(dataDir, env.SYNCS_FILE)
  const { found: kept } = await takeTurn('apache', 'R', 'kill')
  const shortened = kept.filter((values) => values !== 'abcdefghIjklmnopq')
  assert.ok(shortened.length > 0 && kept.every((values) => 'abcdefghIjklmnopq'.startsWith(values)), kept.join())

  const { found, output } = await takeTurn('odradek', '', 'stop')
  assert.deepEqual(
    found,
    kept.map((values) => `${values}R`)
  )
  assert.equal(output.match(/orders-\d has a gap/g)?.length, shortened.length)
})
