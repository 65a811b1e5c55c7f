// Events during the disk write of a commit. LMDB cannot run in virtual time, so this uses a broker in the test's process.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, type TestContext, test } from 'node:test'
import { Kafka, string } from '@odradek/client'
import { KafkaStreams, type KeyValueStore, keyValueStore, StreamsBuilder } from '@odradek/streams'
import { eventually } from '@odradek/testkit'
import { startKafka } from 'odradek'
import { DiskBytes } from '../../src/state/disk/disk-bytes.ts'
import { LmdbMap } from '../../src/state/disk/lmdb-map.ts'
import { TimeSlices } from '../../src/thread/time-slices.ts'
import { countingInstance, type Instance } from './counting-instance.ts'

const folder = mkdtempSync(join(tmpdir(), 'odradek-writes-'))
const broker = await startKafka({ config: { 'group.min.session.timeout.ms': '1000' } })
const brokers = broker.bootstrapServers
const kafka = new Kafka({ brokers })
after(async () => {
  await kafka.close()
  await broker.close()
  rmSync(folder, { recursive: true, force: true })
})

const KEYS = Array.from({ length: 1000 }, (_, at) => `key${at}`)

async function createApplication(name: string, processingGuarantee: Instance['processingGuarantee']) {
  const applicationId = `${name}-${processingGuarantee}`
  await kafka.admin().createTopics([{ name: applicationId, numPartitions: 2 }])
  const records = KEYS.map((key) => ({ key, value: 'v' }))
  return {
    instance: (host: string) => ({ applicationId, brokers, processingGuarantee, stateDir: join(folder, host) }),
    sendKeys: () => kafka.producer().sendBatch(applicationId, records)
  }
}

/** Each key is in exactly one of the instances, with this count. */
function assertCounts(instances: readonly KafkaStreams[], count: number): void {
  const entries = instances.flatMap((streams) => [...streams.keyValueStore<string, number>('counts').all()])
  assert.deepEqual(entries.map(([key, value]) => `${key}=${value}`).sort(), KEYS.map((key) => `${key}=${count}`).sort())
}

/** Stops the next write of a store after its first step, until `resume` is called. */
function holdNextWrite(t: TestContext): { held: Promise<void>; resume: () => void } {
  const [held, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const { run } = TimeSlices.prototype
  async function hold(this: TimeSlices, steps: Iterator<unknown>): Promise<unknown> {
    steps.next()
    held.resolve()
    await resumed.promise
    return run.call(this, steps)
  }
  t.mock.method(TimeSlices.prototype, 'run', hold, { times: 1 })
  return { held: held.promise, resume: resumed.resolve }
}

for (const guarantee of ['at_least_once', 'exactly_once_v2'] as const) {
  test(`a process that is killed during a write leaves the entries of its checkpoint: ${guarantee}`, async () => {
    const { instance, sendKeys } = await createApplication('killed', guarantee)
    await sendKeys()
    {
      await using streams = countingInstance(instance('a'))
      await streams.start()
      await eventually(() => assertCounts([streams], 1))
    }

    await sendKeys()
    const program = `
      import { DiskBytes } from '${import.meta.resolve('../../src/state/disk/disk-bytes.ts')}'
      import { countingInstance } from '${import.meta.resolve('./counting-instance.ts')}'
      const { commitInBatch } = DiskBytes.prototype
      DiskBytes.prototype.commitInBatch = function () {
        commitInBatch.call(this)
        process.kill(process.pid, 'SIGKILL')
      }
      await countingInstance(JSON.parse(process.argv[1])).start()`
    const args = ['--input-type=module', '--eval', program, JSON.stringify(instance('a'))]
    assert.deepEqual(await once(spawn(process.execPath, args, { stdio: 'inherit' }), 'exit'), [null, 'SIGKILL'])

    // The write follows the commit of the offsets, so no record counts twice under either guarantee.
    await sendKeys()
    const starts: number[] = []
    const stateRestoreListener = { onRestoreStart: (_: unknown, _store: string, from: number) => starts.push(from) }
    await using streams = countingInstance({ ...instance('a'), stateRestoreListener })
    await streams.start()
    await eventually(() => assertCounts([streams], 3))
    assert.ok(starts.length > 0 && !starts.includes(0), `the stores resume at their checkpoints: ${starts}`)
  })

  test(`a rebalance waits for a write, and queries see its entries meanwhile: ${guarantee}`, async (t) => {
    const { instance, sendKeys } = await createApplication('rebalanced', guarantee)
    await sendKeys()
    const write = holdNextWrite(t)
    await using first = countingInstance(instance('a'))
    await using second = countingInstance(instance('b'))
    await first.start()
    await write.held
    const readAll = () => [...first.keyValueStore('counts').all()]
    const committed = readAll()
    assert.ok(committed.length > 0)

    await sendKeys()
    const started = second.start()
    const { applicationId } = instance('a')
    await eventually(async () => {
      const groups = await kafka.admin().describeClassicGroups([applicationId])
      assert.equal(groups.get(applicationId)?.members.length, 2)
    })
    assert.deepEqual(readAll(), committed)
    write.resume()
    await started
    for (const streams of [first, second])
      await eventually(() => assert.equal(streams.threads()[0].activeTasks.length, 1))
    await eventually(() => assertCounts([first, second], 2))
    await first.close()
    await second.close()

    await using again = countingInstance(instance('a'))
    await again.start()
    await eventually(() => assertCounts([again], 2))
  })
}

test('a close waits for a write, so that a restart restores nothing', async (t) => {
  const { instance, sendKeys } = await createApplication('closed', 'at_least_once')
  await sendKeys()
  const write = holdNextWrite(t)
  await using streams = countingInstance(instance('a'))
  await streams.start()
  await write.held
  const closed = streams.close()
  await kafka.admin().listTopics()
  assert.equal(streams.state, 'PENDING_SHUTDOWN')
  await assert.rejects(streams.cleanUp())
  write.resume()
  await closed

  const onRestoreStart = t.mock.fn()
  await using again = countingInstance({ ...instance('a'), stateRestoreListener: { onRestoreStart } })
  await again.start()
  await eventually(() => assertCounts([again], 1))
  assert.equal(onRestoreStart.mock.callCount(), 0)
})

test('no turn passes much more than 60,000 changes to LMDB, however small they are', async (t) => {
  const applicationId = 'many-changes'
  await kafka.admin().createTopics([{ name: applicationId, numPartitions: 1 }])
  const records = Array.from({ length: 65 }, (_, at) => ({ key: `${at}`, value: 'v' }))
  await kafka.producer().sendBatch(applicationId, records)

  // A mock would record every call, which is slow.
  const turns = [0]
  const { put } = LmdbMap.prototype
  t.after(() => Object.assign(LmdbMap.prototype, { put }))
  LmdbMap.prototype.put = function (key, value) {
    if (turns[0]++ === 0) setImmediate(() => turns.unshift(0))
    put.call(this, key, value)
  }

  const text = { key: string(), value: string() }
  const builder = new StreamsBuilder()
  builder.addStateStore(keyValueStore('rows', text))
  let rows: KeyValueStore<string, string>
  let seen = 0
  builder.stream(applicationId, text).process(
    () => ({
      init(context) {
        rows = context.getStateStore('rows')
      },
      process({ key }) {
        for (const row of KEYS) rows.put(`${key} ${row}`, 'v')
        seen++
      }
    }),
    'rows'
  )
  await using streams = new KafkaStreams(builder.build(), {
    applicationId,
    brokers,
    stateDir: join(folder, 'a'),
    processingGuarantee: 'at_least_once',
    consumer: { maxPollRecords: 1 }
  })
  await streams.start()
  await eventually(() => assert.equal(seen, records.length))
  await streams.close()

  const total = turns.reduce((sum, count) => sum + count)
  assert.equal(total, 65_000)
  assert.ok(Math.max(...turns) <= 61_000, `changes in each turn: ${turns}`)
})

test('a failed write stops the application, and the changelog restores its entries', async (t) => {
  const { instance, sendKeys } = await createApplication('failed', 'exactly_once_v2')
  await sendKeys()
  const commit = t.mock.method(DiskBytes.prototype, 'commitInBatch')
  t.mock.method(LmdbMap.prototype, 'put', () => assert.fail('full'), { times: 1 })
  {
    await using streams = countingInstance(instance('a'))
    await streams.start().catch(() => {})
    await assert.rejects(streams.closed, /cannot be written/)
    assert.equal(commit.mock.callCount(), 1, 'no write follows the failed one')
  }
  await using streams = countingInstance(instance('a'))
  await streams.start()
  await eventually(() => assertCounts([streams], 1))
})
