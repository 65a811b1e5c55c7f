// The rule for reusing local state, and window and session stores that reopen with other options.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { string } from '@odradek/client'
import { FULL_COVERAGE, NO_COVERAGE } from '@odradek/client/internal'
import { partial } from '@odradek/testkit/partial'
import { createNodeWorld } from '@odradek/world/node'
import { Windowed } from '../../src/dsl/windows.ts'
import { CheckpointDetails, decideReuse, type ReuseEvidence } from '../../src/state/checkpoint.ts'
import { keyValueStore, sessionStore, windowStore } from '../../src/state/create-store.ts'
import { CustomStorage } from '../../src/state/custom-storage.ts'
import { DiskStorage } from '../../src/state/disk/disk-storage.ts'
import { MemoryStorage } from '../../src/state/task-storage.ts'
import { MapStore } from '../map-store.ts'

const root = mkdtempSync(join(tmpdir(), 'odradek-checkpoint-'))
after(() => rmSync(root, { recursive: true, force: true }))
const world = createNodeWorld({ logLevel: 'OFF' })
const [HOUR, TIME] = [3_600_000, 1_800_000_000_000]

test('local state is rebuilt only on evidence that it may differ from its changelog', () => {
  const at = (...offsets: number[]) => ({
    partitions: offsets.map((offset) => ({ offset, startOffset: 5, endOffset: 10 }))
  })
  const changed = { stored: 'a', current: 'b' }
  const missed = { partitions: [{ offset: 9, startOffset: 5, endOffset: 10, hasMissedRemovals: true }] }
  const table: [Partial<ReuseEvidence>, ReturnType<typeof decideReuse>][] = [
    [{ isUnreadable: true }, 'unreadable'],
    [{ layout: changed }, 'layout-changed'],
    [{ layout: changed, isUnreadable: true, hasChangelog: false }, 'reuse'],
    [{ topicId: changed, ...at(10) }, 'topic-changed'],
    [{ topicId: { stored: undefined, current: 'b' } }, 'reuse'],
    [{ topicId: { stored: 'a', current: undefined } }, 'reuse'],
    [{ localEntries: 'unlogged', topicId: changed, ...at(10) }, 'unlogged'],
    [{ localEntries: 'unlogged', hasChangelog: false }, 'reuse'],
    [{ localEntries: 'at-offset-zero', partitions: [{ offset: 0, startOffset: 0, endOffset: 0 }] }, 'unlogged'],
    [{ localEntries: 'at-offset-zero', ...at(0) }, 'no-checkpoint'],
    [at(5, 10), 'reuse'],
    [at(10, 4), 'out-of-range'],
    [at(11), 'out-of-range'],
    [{ partitions: [{ offset: 8, startOffset: 0, endOffset: 10, epochEndOffset: 7 }] }, 'truncated'],
    [{ partitions: [{ offset: 8, startOffset: 0, endOffset: 10, epochEndOffset: 8 }] }, 'reuse'],
    [{ ...at(4), isTransactional: true }, 'reuse'],
    [{ ...at(3), isTransactional: true }, 'out-of-range'],
    [{ ...at(3), mayLackEntries: true }, 'reuse'],
    [{ ...at(11), mayLackEntries: true }, 'out-of-range'],
    [{ ...missed, mayLackEntries: true }, 'reuse'],
    [missed, 'too-old']
  ]
  for (const [evidence, expected] of table)
    assert.equal(decideReuse({ hasChangelog: true, ...evidence }), expected, JSON.stringify(evidence))
})

test('details advance when an observed end offset is reached, and apply only to their own position', () => {
  const details = new CheckpointDetails()
  details.onEndOffsets([5, 5], 100)
  details.onEndOffsets([9, 9], 200)
  details.onPosition([9, 4])
  assert.equal(details.upToDateMs, undefined)
  details.onPosition([9, 5])
  assert.equal(CheckpointDetails.decode(details.encode('7'), '7').upToDateMs, 100)
  for (const text of [details.encode('6'), '{', 'null'])
    assert.equal(CheckpointDetails.decode(text, '7').upToDateMs, undefined)
})

test('details keep their leader epochs, and those of a release without epochs stay valid', () => {
  const details = CheckpointDetails.decode('{"position":"7","topicId":"a","upToDateMs":5}', '7')
  assert.deepEqual([details.topicId, details.upToDateMs, details.leaderEpochs], ['a', 5, []])
  details.onLeaderEpoch(3)
  details.onLeaderEpoch(2)
  assert.deepEqual(JSON.parse(details.encode('8') ?? ''), {
    position: '8',
    topicId: 'a',
    upToDateMs: 5,
    leaderEpochs: [3]
  })
  assert.deepEqual(CheckpointDetails.decode(details.encode('8'), '8').leaderEpochs, [3])
  assert.deepEqual(CheckpointDetails.decode(details.encode('8'), '9').leaderEpochs, [])
})

test('a checkpoint keeps the coverage of an unfinished load, but not that of an empty store', () => {
  const details = CheckpointDetails.decode('{"position":"7","upToDateMs":5}', '7')
  const loading = { id: 7, cleanedOffset: 50 }
  for (const [index, coverage] of [loading, undefined, FULL_COVERAGE].entries())
    details.freshness(index).coverage = coverage
  const opened = CheckpointDetails.decode(details.encode('8'), '8')
  assert.deepEqual(
    [0, 1, 2].map((index) => opened.freshness(index).coverage),
    [loading, undefined, NO_COVERAGE]
  )
})

test('only in-memory stores without uncommitted changes are handed over, isolated from their old task', () => {
  const [before, next] = [new MemoryStorage(), new MemoryStorage()]
  const [clean, dirty] = ['clean', 'dirty'].map((name) => before.open(keyValueStore(name)))
  for (const map of [clean, dirty]) map.set('k', Buffer.from('v'))
  before.commit(new Map(Object.entries({ clean: 1, dirty: 1 })))
  dirty.set('aborted', Buffer.from('v'))
  next.attach(before.detach(['clean', 'dirty']))
  clean.delete('k')
  const found = ['clean', 'dirty'].map((name) => `${next.open(keyValueStore(name)).size}@${next.storeOffset(name)}`)
  assert.deepEqual(found, ['1@1', '0@0'])
})

test('the folder keeps the details of built-in and custom stores, even if no entry has changed', async () => {
  const [folder, custom] = [mkdtempSync(join(root, 'task')), new MapStore()]
  const found = []
  for (const topicId of 'abc') {
    const storage = new CustomStorage('0_0', await DiskStorage.open(world, folder))
    for (const builder of [keyValueStore('s'), keyValueStore('t', { storeSupplier: () => custom })]) {
      storage.open(builder, undefined, true)
      found.push(storage.details(builder.name).topicId)
      storage.details(builder.name).topicId = topicId
    }
    storage.commit(new Map(Object.entries({ s: 7, t: 7 })))
    assert.deepEqual([storage.readCheckpoint('s'), custom.checkpoint()], ['7', '7'], 'earlier releases read these')
    await storage.close()
  }
  assert.deepEqual(found, [undefined, undefined, ...'aabb'])
})

async function openStores(folder: string, given: { retentionMs?: number; isByTime?: boolean; logging: boolean }) {
  const storage = await DiskStorage.open(world, folder)
  const options = { key: string(), value: string(), sizeMs: 1, retentionMs: HOUR, ...given }
  const builders = [windowStore('w', options), sessionStore('s', options)] as const
  const [windows, sessions] = [builders[0].build(), builders[1].build()]
  for (const [at, store] of [windows, sessions].entries()) {
    const open = (part?: string) => storage.open(builders[at], part)
    store.init({ serdes: {}, changelogTopic: 'c', record: () => partial({ timestamp: 0 }), log() {}, open })
  }
  return { storage, windows, sessions }
}

for (const logging of [true, false]) {
  for (const isRecorded of [true, false]) {
    test(`a change of ${isRecorded ? 'a recorded' : 'an unrecorded'} layout ${logging ? 'rebuilds a logged' : 'preserves an unlogged'} store`, async () => {
      for (const change of [undefined, { retentionMs: HOUR + 55_000 }, { isByTime: true }]) {
        const folder = mkdtempSync(join(root, 'task'))
        const first = await openStores(folder, { logging })
        first.windows.put('k', 'v', TIME)
        first.sessions.put(new Windowed('k', { start: TIME - HOUR, end: TIME }), 'v')
        for (const name of isRecorded ? '' : 'ws') first.storage.details(name).segments = undefined
        first.storage.commit(new Map(Object.entries({ w: 1, s: 1 })))
        await first.storage.close()

        for (const _restart of [1, 2]) {
          const { storage, windows, sessions } = await openStores(folder, { logging, ...change })
          const found = [
            windows.fetch('k', TIME, TIME),
            windows.all(),
            change?.isByTime ? sessions.endingWithin(TIME, TIME) : sessions.findSessions('k', TIME, TIME)
          ].map((entries) => [...entries].length)
          found.push(storage.storeOffset('w'), storage.storeOffset('s'))
          const isRebuildDeferred = storage.details('w').nextSegments !== undefined
          storage.commit(new Map())
          await storage.close()
          const isDeferred = logging && isRecorded && change?.retentionMs !== undefined
          assert.equal(isRebuildDeferred, isDeferred)
          assert.deepEqual(found, Array(5).fill(logging && change && !isDeferred ? 0 : 1), JSON.stringify(change))
        }
      }
    })
  }
}
