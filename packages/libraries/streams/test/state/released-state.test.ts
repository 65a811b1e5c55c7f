// The folder, the changelogs and the committed offset that a released version has left give the results that it gave
// itself after a restart.
import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { string } from '@odradek/client'
import { createNodeWorld } from '@odradek/world/node'
import * as streams from '../../src/index.ts'
import { DiskStorage, STORES_FILE } from '../../src/state/disk/disk-storage.ts'
import { MemoryStorage, type TaskStorage } from '../../src/state/task-storage.ts'
import { decodeOffsetMetadata } from '../../src/thread/offset-metadata.ts'
import { TaskRun } from '../task-run.ts'
import { releasedProgram } from './released-program.ts'

/** Bytes are base64. */
interface Released {
  readonly storesFile: string
  readonly changelogs: Record<string, [key: string, value: string | null, time: number, headers: [string, string][]][]>
  readonly offsetMetadata: string
  readonly laterInput: [key: string, value: string, timestamp: number][]
  readonly laterOutput: string[]
}

const released: Released = JSON.parse(
  String(gunzipSync(readFileSync(join(import.meta.dirname, 'released-state.json.gz'))))
)
const bytes = (text: string): Buffer => Buffer.from(text, 'base64')
/** Each result begins with its operator's name. Only the results of one operator have a defined order. */
const byOperator = (results: readonly string[]) => Map.groupBy(results, (result) => result.split(' ')[0])

/** Returns the number of records that were read from changelogs. */
async function continueWith(storage: TaskStorage): Promise<number> {
  const run = new TaskRun(releasedProgram(streams, string()), {}, storage)
  let restoredCount = 0
  for (const [name, store] of run.task.stores())
    for (const [key, value, timestamp, headers] of released.changelogs[name].slice(storage.storeOffset(name))) {
      const decoded = headers.map(([key, value]) => ({ key, value: bytes(value) }))
      store.restore({ key: bytes(key), value: value === null ? null : bytes(value), timestamp, headers: decoded })
      restoredCount++
    }
  const { partitionTime, processors } = decodeOffsetMetadata(released.offsetMetadata)
  run.task.queues.open('in', 0, partitionTime)
  for (const [name, value] of processors) run.task.metadata.set(name, value)
  run.task.start()
  for (const record of released.laterInput) run.add('in', ...record)
  await run.commit()
  const output = run.sent.filter(({ topic }) => topic === 'out')
  assert.deepEqual(
    byOperator(output.map(({ key, value, timestamp }) => `${key}=${value}@${timestamp}`)),
    byOperator(released.laterOutput)
  )
  return restoredCount
}

test('the changelogs of a release restore every kind of store', async () => {
  assert.equal(await continueWith(new MemoryStorage()), Object.values(released.changelogs).flat().length)
})

test('the stores on disk of a release open whole', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-released-'))
  t.after(() => rmSync(folder, { recursive: true, force: true }))
  writeFileSync(join(folder, STORES_FILE), bytes(released.storesFile))
  const storage = await DiskStorage.open(createNodeWorld(), folder)
  const restoredCount = await continueWith(storage).finally(() => storage.close())
  // The release kept the buffer of `suppress` in memory.
  const [, ofBuffer] = Object.entries(released.changelogs).find(([name]) => name.includes('SUPPRESS')) ?? []
  assert.equal(restoredCount, ofBuffer?.length)
})
