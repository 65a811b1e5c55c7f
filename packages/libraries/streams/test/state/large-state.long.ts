// Stores on disk hold ten times the heap of their process. One record then closes all windows and expires all versions.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { promisify } from 'node:util'
import { string } from '@odradek/client'
import { createNodeWorld } from '@odradek/world/node'
import { StreamsBuilder } from '../../src/dsl/streams-builder.ts'
import { JoinWindows, TimeWindows } from '../../src/dsl/windows.ts'
import { DiskStorage } from '../../src/state/disk/disk-storage.ts'
import type { SortedBytes } from '../../src/state/sorted-bytes.ts'
import { TaskRun } from '../task-run.ts'

const HEAP_MB = 64
/** Larger values would be kept outside of the heap. */
const VALUE_BYTES = 4000
/** Each value is in two stores. */
const KEYS = (10 * HEAP_MB * 1e6) / VALUE_BYTES / 2
const RELEASE_HEAP_MB = 48
const RELEASED_KEYS = (10 * RELEASE_HEAP_MB * 1e6) / (VALUE_BYTES + 1000)
const text = { key: string(), value: string() }

async function fillAndExpire(folder: string): Promise<void> {
  const builder = new StreamsBuilder()
  const stream = builder.stream('in', text)
  let resultCount = 0
  stream.toTable({ ...text, store: 'versions', historyMs: 1000 })
  stream
    .groupByKey()
    .windowedBy(new TimeWindows(1000, { graceMs: 0 }))
    .emitStrategy('onWindowClose')
    .reduce((first) => first)
    .toStream()
    .foreach(async () => resultCount++)
  const storage = await DiskStorage.open(createNodeWorld(), folder)
  const maps: SortedBytes[] = []
  const openStorage = (...args: Parameters<DiskStorage['open']>) => maps[maps.push(storage.open(...args)) - 1]
  const run = new TaskRun(builder.build(), { openStorage, send() {} }, storage)
  const commitWhenFull = async (): Promise<void> => {
    await run.work()
    if (storage.unwrittenBytes > 8e6) await run.commit()
  }
  run.task.start()
  for (const value of [Buffer.alloc(VALUE_BYTES, 'v'), null])
    for (let at = 0; at < KEYS; at++) {
      run.add('in', `k${100_000 + at}`, value, value === null ? 2 : 1)
      await commitWhenFull()
    }
  run.add('in', 'last', 'v', 1_000_000)
  do await commitWhenFull()
  while (run.task.removeExpired())
  await run.commit()
  console.log(resultCount, ...maps.map(({ size }) => size))
  await storage.close()
}

/** A long key makes each deletion that waits in memory as costly as an entry. */
const longKey = (at: number): string => String(100_000 + at).padEnd(1000, 'k')
const releases = {
  suppress: (builder: StreamsBuilder) =>
    builder
      .stream('in', text)
      .toTable({ ...text, store: 't', caching: false })
      .suppress({ untilTimeLimitMs: 1000 })
      .toStream(),
  unmatched: (builder: StreamsBuilder) =>
    builder.stream('in', text).leftJoin(builder.stream('other', text), String, new JoinWindows(1000, { graceMs: 0 })),
  partners: (builder: StreamsBuilder) =>
    builder.stream('in', text).join(builder.stream('other', text), String, new JoinWindows(10_000_000, { graceMs: 0 }))
}

/** The state is ten times a smaller heap, and its last record forwards all of it. */
async function fillAndRelease(folder: string, name: keyof typeof releases): Promise<void> {
  const builder = new StreamsBuilder()
  let resultCount = 0
  releases[name](builder).foreach(async () => resultCount++)
  const storage = await DiskStorage.open(createNodeWorld(), folder)
  const run = new TaskRun(builder.build(), { send() {} }, storage)
  const value = Buffer.alloc(VALUE_BYTES, 'v')
  run.task.start()
  for (let at = 0; at < RELEASED_KEYS; at++) {
    // Unmatched records are searched for each new stream time.
    run.add('in', longKey(name === 'partners' ? 0 : at), value, at === 0 ? 2 : 1)
    await run.work()
    if (storage.unwrittenBytes > 4e6) await run.commit()
  }
  run.add(name === 'partners' ? 'other' : 'in', longKey(name === 'partners' ? 0 : -1), 'v', 1_000_000)
  await run.commit()
  console.log(resultCount)
  await storage.close()
}

async function inSmallHeap(t: TestContext, heapMb: number, name: string): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-large-'))
  t.after(() => rmSync(folder, { recursive: true, force: true }))
  const flags = [`--max-old-space-size=${heapMb}`, import.meta.filename, name]
  return (await promisify(execFile)(process.execPath, flags, { env: { STATE_FOLDER: folder } })).stdout.trim()
}

const { STATE_FOLDER } = process.env
if (STATE_FOLDER === undefined) {
  test('state of ten times the heap is forwarded and forgotten', { timeout: 300_000 }, async (t) => {
    assert.equal(await inSmallHeap(t, HEAP_MB, 'windows'), `${KEYS} 1 1 1`)
  })
  for (const name of Object.keys(releases))
    test(`one record forwards ten times the heap: ${name}`, { timeout: 300_000 }, async (t) => {
      assert.equal(await inSmallHeap(t, RELEASE_HEAP_MB, name), String(RELEASED_KEYS))
    })
} else if (process.argv[2] === 'windows') await fillAndExpire(STATE_FOLDER)
else await fillAndRelease(STATE_FOLDER, process.argv[2] as keyof typeof releases)
