// Unexpected records, stores and clocks.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { json, string, topic } from '@odradek/client'
import { createNodeWorld } from '@odradek/world/node'
import { open } from 'lmdb'
import { StreamsBuilder } from '../src/dsl/streams-builder.ts'
import { SessionWindows, SlidingWindows, TimeWindows } from '../src/dsl/windows.ts'
import { processingFailed } from '../src/errors.ts'
import { readOptions } from '../src/runtime/options.ts'
import { keyValueStore, timestampedKeyValueStore } from '../src/state/create-store.ts'
import { DiskStorage } from '../src/state/disk/disk-storage.ts'
import { TopologyTestDriver } from '../src/testing/topology-test-driver.ts'
import { decideOnFailure } from '../src/thread/failed-records.ts'
import { SkippedRecords } from '../src/thread/skipped-records.ts'

const folder = mkdtempSync(join(tmpdir(), 'odradek-bad-'))
after(() => rmSync(folder, { recursive: true, force: true }))
const world = createNodeWorld({ logger: { isEnabled: () => false, log() {} }, onHalt: () => {} })

test('the error for an unreadable record names it and gives advice', () => {
  const builder = new StreamsBuilder()
  builder.stream(topic('in', { key: string(), value: json<{ total: number }>() })).to('out')
  using driver = new TopologyTestDriver(builder.build())
  const failure = (() => {
    try {
      driver.createInputTopic('in').pipeInput('k', '{"total":')
    } catch (error) {
      return error as ReturnType<typeof processingFailed>
    }
  })()
  assert.match(String(failure?.message), /^in-0 at offset 0 cannot be read/)
  const options = readOptions({ applicationId: 'a' })
  assert.throws(
    () => decideOnFailure(options, failure ?? processingFailed(''), { record: undefined, node: undefined }),
    {
      message: /in-0 at offset 0.*set onRecordFailure or errorsDeadLetterQueueTopicName/
    }
  )
})

test('the first skipped record is logged at once, later ones at intervals', () => {
  const told: string[] = []
  let now = 0
  const clock = { ...world.clock, monotonicMs: () => now }
  const logger = {
    isEnabled: () => true,
    log: (_level: string, _name: string, message: string) => void told.push(message)
  }
  const skipped = new SkippedRecords({ ...world, clock, logger } as typeof world, 'thread')
  const record = { topic: 'in', partition: 0, offset: 7, timestamp: 0, headers: [] }
  const late = 'its window from 0 to 10 is closed'
  for (now = 0; now <= 30_000; now += 10_000)
    skipped.add('COUNT', { kind: 'late', text: late }, record, Date.UTC(2031, 0))
  assert.deepEqual(told, [
    `thread: COUNT skips in-0 at offset 7: ${late}: the latest record had the time 2031-01-01T00:00:00.000Z`,
    `thread: COUNT skips in-0 at offset 7, as 2 others before it: ${late}: the latest record had the time 2031-01-01T00:00:00.000Z`
  ])
})

test('a time beyond the range of dates is logged as a number', () => {
  const told: string[] = []
  const logger = {
    isEnabled: () => true,
    log: (_level: string, _name: string, message: string) => void told.push(message)
  }
  const record = { topic: 'in', partition: 0, offset: 7, timestamp: 0, headers: [] }
  new SkippedRecords({ ...world, logger } as typeof world, 'thread').add(
    'COUNT',
    { kind: 'late', text: 'its window has ended' },
    record,
    1.7e18
  )
  assert.match(told[0], /had the time 1700000000000000000 ms$/)
})

test('a gap in the time of records loses no result of a closed window', () => {
  for (const windows of [
    new TimeWindows(10, { graceMs: 0 }),
    new SlidingWindows(9, { graceMs: 0 }),
    new SessionWindows(5, { graceMs: 0 })
  ]) {
    const builder = new StreamsBuilder()
    const grouped = builder.stream(topic('in', { key: string(), value: string() })).groupByKey()
    const counted = grouped
      .windowedBy(windows as TimeWindows)
      .emitStrategy('onWindowClose')
      .count()
    counted.toStream(({ key }) => key).to('out')
    using driver = new TopologyTestDriver(builder.build(), { statestoreCacheMaxBytes: 0 })
    const input = driver.createInputTopic<string, string>('in')
    for (const timestamp of [20, 1_000_000, 50_000_000, 900_000_000])
      input.pipeInput(`at ${timestamp}`, 'v', { timestamp })
    const found = driver.createOutputTopic('out', { key: string() }).readKeyValuesToMap()
    assert.deepEqual([...found.keys()], ['at 20', 'at 1000000', 'at 50000000'], windows.constructor.name)
  }
})

test('a store whose type has changed is emptied for a restore', async () => {
  const path = join(folder, 'formats')
  const first = await DiskStorage.open(world, path)
  first.open(keyValueStore('s'), undefined).set('k', Buffer.from('old'))
  first.commit(new Map([['s', 5]]))
  await first.close()
  const second = await DiskStorage.open(world, path)
  assert.equal(second.open(timestampedKeyValueStore('s'), undefined).get('k'), undefined)
  assert.equal(second.storeOffset('s'), 0)
  await second.close()
  const third = await DiskStorage.open(world, path)
  assert.throws(() => third.open(timestampedKeyValueStore('s', { logging: false }), undefined), {
    code: 'STATE_STORE_FAILED',
    message: /was a keyValue store and is a timestampedKeyValue store now.*give it another name, or delete the folder/
  })
  await third.close()
})

test('a folder of another version is refused, and stays as it is', async () => {
  const path = join(folder, 'layout')
  await (await DiskStorage.open(world, path)).close()
  const root = open({ path: join(path, 'stores.mdb'), noSubdir: true, maxDbs: 256 })
  root
    .openDB({ name: 'formats', keyEncoding: 'binary', encoding: 'binary' })
    .putSync(Buffer.from([0]), Buffer.from('2'))
  await root.close()
  for (let tries = 0; tries < 2; tries++)
    await assert.rejects(DiskStorage.open(world, path), {
      code: 'STATE_STORE_FAILED',
      message:
        /layout was written by another version \(its layout is 2, not 1\): use that version, or delete the folder/
    })
})

test('the error for a file that is not a store gives advice', async () => {
  mkdirSync(join(folder, 'foreign'))
  writeFileSync(join(folder, 'foreign/stores.mdb'), 'text'.repeat(5000))
  const message = /stores.mdb cannot be opened \(.+\): if it is damaged or of another version, delete the folder/
  await assert.rejects(DiskStorage.open(world, join(folder, 'foreign')), { code: 'STATE_STORE_FAILED', message })
})

test('the error for a full disk gives advice', { skip: process.platform === 'win32' }, () => {
  const program = `
    import { createNodeWorld } from '@odradek/world/node'
    import { DiskStorage } from '${new URL('../src/state/disk/disk-storage.ts', import.meta.url)}'
    import { keyValueStore } from '${new URL('../src/state/create-store.ts', import.meta.url)}'
    const world = createNodeWorld({ logger: { isEnabled: () => false, log() {} }, onHalt: () => {} })
    const storage = await DiskStorage.open(world, process.argv[1])
    const map = storage.open(keyValueStore('s'), undefined)
    try {
      for (let at = 0; at < 100; at++) {
        map.set(String(at), Buffer.alloc(100_000, at))
        storage.commit(new Map())
      }
    } catch (error) {
      console.log(error.code, error.message)
    }
    process.exit()`
  // A limit for the file size simulates a full disk.
  const script = `trap '' XFSZ; ulimit -f 2000; exec "$0" --input-type=module -e "$1" "$2"`
  const args = ['-c', script, process.execPath, program, join(folder, 'full')]
  const { stdout, stderr } = spawnSync('sh', args, { encoding: 'utf8', cwd: import.meta.dirname })
  assert.match(
    stdout,
    /^STATE_STORE_FAILED The stores in .*full cannot be written \(.*make room there, then start the application again/,
    stderr
  )
})
