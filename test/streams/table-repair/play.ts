// An application misses tombstones during a stop, and repairs its tables while transactions write to them, compaction
// runs and instances come and go. Its committed output must equal a computation from the topic's final contents.
import assert from 'node:assert/strict'
import type { Prng } from '@odradek/base'
import type { Kafka } from '@odradek/client'
import { KafkaStreams, StreamsBuilder, type StreamsOptions } from '@odradek/streams'
import { QUICK_COMPACTION, text } from './directory.ts'

export interface Stage {
  readonly kafka: Kafka
  readonly prng: Prng
  readonly keyCount: number
  sleep(ms: number): Promise<void>
  createMachine(): { readonly options: StreamsOptions; kill(streams: KafkaStreams): unknown }
  /** Called for each delete that reaches the topology. */
  onDelete(): Promise<void> | undefined
}

const PARTITIONS = [0, 1]
const GROUPS = ['g0', 'g1', 'g2']
const WAIT_MS = 60_000
const POLL_MS = 200

function buildTopology(onDelete: Stage['onDelete']) {
  const builder = new StreamsBuilder()
  const users = builder.table('users', { ...text, store: 'users' })
  users
    .toStream({ tombstones: 'keep' })
    .peek((_, group) => (group === null ? onDelete() : undefined))
    .to('out', text)
  users
    .groupBy((_, group) => [group, group], text)
    .count()
    .toStream()
    .mapValues((_, count) => String(count))
    .to('out', text)
  return builder.build()
}

export async function play(stage: Stage): Promise<void> {
  const { kafka, prng, sleep, keyCount } = stage
  await kafka.admin().createTopics([
    { name: 'users', numPartitions: PARTITIONS.length, configs: QUICK_COMPACTION },
    { name: 'out', numPartitions: 1 }
  ])
  await using writer = kafka.producer({ transactionalId: 'writer' })
  await using consumer = kafka.consumer({ isolationLevel: 'read_committed', autoOffsetReset: 'earliest' })
  consumer.assign([{ topic: 'out', partition: 0 }])

  const rows = new Map<string, string>()
  const erased = new Set<string>()
  const write = async (keys: readonly string[], { isDelete = false, isAborted = false } = {}): Promise<void> => {
    const records = keys.map((key) => ({ key, value: isDelete ? null : GROUPS[prng.below(GROUPS.length)] }))
    const sending = writer.transaction(async (tx) => {
      await Promise.all(records.map((record) => tx.send('users', record)))
      if (isAborted) throw new Error('aborted')
    })
    if (isAborted) return assert.rejects(sending, /aborted/)
    await sending
    for (const { key, value } of records) {
      if (value === null) rows.delete(key)
      else rows.set(key, value)
    }
  }

  const output = new Map<string, string>()
  const deleted = new Set<string>()
  const running: { streams: KafkaStreams; kill(): unknown }[] = []
  const readOutput = async (): Promise<void> => {
    for (const { rawKey, rawValue } of await consumer.poll(POLL_MS)) {
      const key = String(rawKey)
      if (rawValue !== null) output.set(key, String(rawValue))
      else {
        assert.ok(erased.has(key), `the live key ${key} was deleted`)
        assert.ok(!deleted.has(key), `${key} was deleted twice`)
        deleted.add(key)
        output.delete(key)
      }
    }
  }
  const awaitOutput = async (): Promise<void> => {
    const counts = GROUPS.map((group) => [group, String([...rows.values()].filter((each) => each === group).length)])
    const expected = new Map([...rows, ...(counts as [string, string][])])
    const differences = () =>
      [...new Set([...expected.keys(), ...output.keys()])].filter((key) => output.get(key) !== expected.get(key))
    for (let leftMs = WAIT_MS; leftMs > 0 && differences().length > 0; leftMs -= POLL_MS) {
      for (const { streams } of running) assert.ifError(streams.error)
      await Promise.all([readOutput(), sleep(POLL_MS)])
    }
    assert.deepEqual(differences(), [])
  }

  let deleteCount = 0
  const start = (): void => {
    const { options, kill } = stage.createMachine()
    const topology = buildTopology(() => {
      deleteCount++
      return stage.onDelete()
    })
    const streams = new KafkaStreams(topology, { applicationId: 'app', statestoreCacheMaxBytes: 0, ...options })
    running.push({ streams, kill: () => kill(streams) })
    // `awaitOutput` reads `error`.
    for (const settled of [streams.closed, streams.start()]) settled.catch(() => {})
  }
  const stop = () => Promise.all(running.splice(0).map(({ streams }) => streams.close()))

  try {
    const keys = Array.from({ length: keyCount }, (_, index) => `k${index}`)
    await write(keys)
    start()
    await awaitOutput()
    await stop()

    for (const key of keys.filter(() => prng.chance(0.5))) erased.add(key)
    const live = keys.filter((key) => !erased.has(key))
    const pick = (from: readonly string[], count: number) =>
      Array.from({ length: count }, () => from[prng.below(from.length)])
    await write([...erased], { isDelete: true })
    for (let round = 0; await hasAnyRecord(kafka, erased); round++) {
      assert.ok(round < 100, 'compaction removes the tombstones')
      await write(pick(live, 10))
      await sleep(400)
    }

    start()
    for (let round = 0, faultCount = 0; round < 200 && faultCount < 2; round++) {
      await write(pick(live, 5))
      await write(pick(keys, 3), { isDelete: prng.chance(0.5), isAborted: true })
      await sleep(100)
      if (deleteCount <= (faultCount * erased.size) / 3) continue

      faultCount++
      const action = prng.below(3)
      const leaving = action === 0 ? undefined : running.shift()
      await (action === 1 ? leaving?.kill() : leaving?.streams.close())
      start()
    }
    await awaitOutput()
    // A repeated delete would show here.
    await write(live)
    await awaitOutput()
  } finally {
    await stop()
  }
}

async function hasAnyRecord(kafka: Kafka, keys: ReadonlySet<string>): Promise<boolean> {
  await using consumer = kafka.consumer({ autoOffsetReset: 'earliest' })
  const partitions = PARTITIONS.map((partition) => ({ topic: 'users', partition }))
  const ends = [...(await consumer.endOffsets(partitions))]
  for (const each of partitions) {
    consumer.assign([each])
    const [, end] = ends.find(([key]) => key === `users-${each.partition}`) ?? assert.fail()
    while ((await consumer.position(each)) < end) {
      for (const { rawKey } of await consumer.poll(50)) if (keys.has(String(rawKey))) return true
    }
  }
  return false
}
