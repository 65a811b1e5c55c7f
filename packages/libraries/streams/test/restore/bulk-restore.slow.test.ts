// Active tasks, standbys and global tables that restore random keys from a real broker into LMDB.
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka } from '@odradek/client'
import { KafkaStreams, StreamsBuilder, type StreamsOptions } from '@odradek/streams'
import { startKafka } from 'odradek'
import { Staging } from '../../src/state/disk/staging.ts'
import { quickGroups } from '../support/streams-groups.ts'
import { text } from '../support/word-count.ts'

const CHANGELOG = 'app-s-changelog'

test('every kind of task bulk loads overwrites and tombstones with one merge', { timeout: 300_000 }, async (t) => {
  const root = mkdtempSync(join(tmpdir(), 'odradek-bulk-'))
  t.after(() => rmSync(root, { recursive: true, force: true }))
  await using broker = await startKafka({ config: quickGroups })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  await kafka.admin().createTopics(['in', CHANGELOG].map((name) => ({ name, numPartitions: 1 })))
  const records = Array.from({ length: 16_000 }, (_, at) => ({
    key: hash('md5', `${at % 12_000}`),
    value: at % 7 === 0 ? null : `${at}`.padEnd(1200)
  }))
  await kafka.producer().sendBatch(CHANGELOG, records)
  await kafka.admin().alterConsumerGroupOffsets('app', [{ topic: 'in', partition: 0, offset: 0 }])
  const model = new Map(
    [...new Map(records.map(({ key, value }) => [key, value]))].filter(([, value]) => value !== null)
  )

  let mergeCount = 0
  let gate: Promise<void> | undefined
  const { merge } = Staging.prototype
  t.mock.method(Staging.prototype, 'merge', async function* (this: Staging, ...args: Parameters<typeof merge>) {
    mergeCount++
    await gate
    yield* merge.apply(this, args)
  })
  const start = async (name: string, more: StreamsOptions = {}): Promise<KafkaStreams> => {
    const builder = new StreamsBuilder()
    if (name === 'global') builder.globalTable(CHANGELOG, { ...text, store: 's' })
    else builder.table('in', { ...text, store: 's' })
    const streams = new KafkaStreams(builder.build(), {
      applicationId: 'app',
      brokers: broker.bootstrapServers,
      stateDir: join(root, name),
      numStandbyReplicas: 2,
      consumer: { heartbeatIntervalMs: 100 },
      ...more
    })
    await streams.start()
    return streams
  }
  const until = async (isDone: () => unknown): Promise<void> => {
    while (!(await isDone())) await sleep(50, undefined, { signal: t.signal })
  }
  const check = (streams: KafkaStreams, expectedMerges: number): void => {
    assert.deepEqual(new Map(streams.keyValueStore('s', { staleStores: true }).all()), model)
    assert.equal(mergeCount, expectedMerges)
  }

  await using global = await start('global')
  check(global, 1)
  await using active = await start('active')
  check(active, 2)
  await using standby = await start('standby')
  await until(async () => (await standby.storeLags())[0]?.lag === 0)
  check(standby, 3)
  await standby.close()

  // A standby is promoted in the middle of its merge.
  const { promise, resolve } = Promise.withResolvers<void>()
  gate = promise
  await using promoted = await start('promoted', { standbyUpdateListener: { onUpdateSuspended: () => resolve() } })
  await until(() => mergeCount === 4)
  const [{ lag }] = await promoted.storeLags()
  await active.close()
  await until(() => promoted.threads()[0].activeTasks.length === 1 && promoted.state === 'RUNNING')
  assert.ok(lag > 0, 'staged records count as lag')
  check(promoted, 4)
})
