// What the cleaner does when its log, its disk or its node changes during a pass.
import assert from 'node:assert/strict'
import { Cleaner } from '../../src/cleaner/cleaner.ts'
import { compareGaps } from '../../src/index.ts'
import { COMPACT, copyOf, diskError, pathAt, type Replica, replicaTest } from '../damage/replica.ts'

const UNMERGED = { ...COMPACT, segmentBytes: 150, minCleanableDirtyRatio: 0 }
const fail = (code: string, path?: string) => () => Promise.reject(diskError(code, path))
const clean = (replica: Replica) => new Cleaner(replica.manager).runOnce().then(() => replica.read())

const events: Record<
  string,
  [cause: (replica: Replica, cleaner: Cleaner) => unknown, directory: string, uncleanable: number]
> = {
  'a stop': [(replica, cleaner) => replica.sleep(100).then(() => cleaner.stop()), 'online', 0],
  'a truncation': [({ log }) => log.truncateTo(3).then(fail('EBADF')), 'online', 0],
  'the deletion of the log': [
    ({ log, manager }) => manager.delete(log.topicPartition).then(fail('EBADF')),
    'online',
    0
  ],
  'a lower high watermark': [({ log }) => log.updateHighWatermark(3), 'online', 0],
  'a suspicion': [({ log, segments }) => log.damage.suspect(segments[1]), 'online', 1],
  'an unreadable segment': [fail('EIO', pathAt(2)), 'online', 1],
  'an error of the records': [fail('CORRUPT_MESSAGE'), 'online', 1],
  'a full disk': [fail('ENOSPC'), 'readOnly', 1],
  'a failed disk': [fail('EROFS'), 'offline', 0]
}
for (const [what, [cause, directory, uncleanable]] of Object.entries(events))
  for (const swaps of [0, 1])
    replicaTest(
      `${what} ends a pass after ${swaps} swaps, and leaves the directory ${directory}`,
      'aa|bb|c',
      async (replica) => {
        const { log } = replica
        const cleaner = new Cleaner(replica.manager)
        // The first read of a segment collects its keys, and the second one cleans it.
        replica.before({ operation: 'read', path: swaps === 0 ? /0\.log$/ : /2\.log$/, skip: 1 }, () =>
          cause(replica, cleaner)
        )
        await cleaner.runOnce()
        assert.equal(log.directory.state, directory)
        assert.equal(cleaner.stats.uncleanable().length, uncleanable)
        assert.equal(log.state.cleanedOffset, 0, 'the next pass begins at the start again')
        assert.deepEqual(replica.files(/topic-0\/.*(cleaned|swap)/), [])
        assert.equal(replica.segments[0].size, swaps === 0 ? 140 : 70)
      },
      UNMERGED
    )

async function damageAndRepair(replica: Replica): Promise<void> {
  replica.flip(1)
  await replica.inspect()
  await replica.repair(['aab'])
}

for (const [what, code, cure] of [
  ['a repair', 'CORRUPT_MESSAGE', damageAndRepair],
  ['five minutes', 'ENOSPC', (replica: Replica) => replica.sleep(301_000)],
  ['more room', 'ENOSPC', ({ log }: Replica) => log.directory.setRoom(2000)]
] as const)
  replicaTest(
    `a pass that failed with ${code} is repeated only after ${what}`,
    'aa|b',
    async (replica) => {
      const cleaner = new Cleaner(replica.manager)
      replica.log.directory.setRoom(1000)
      replica.before({ operation: 'open', path: /cleaned$/ }, fail(code))
      for (let rounds = 0; rounds < 2; rounds++) await cleaner.runOnce()
      assert.equal(await replica.read(), 'aab')
      assert.deepEqual(cleaner.stats.uncleanable(), [{ directory: '/data', dirtyBytes: 140 }])
      await cure(replica)
      await cleaner.runOnce()
      assert.equal(await replica.read(), '_ab')
      assert.deepEqual(cleaner.stats.uncleanable(), [])
    },
    COMPACT
  )

replicaTest(
  'a segment without room keeps the later tombstones of its keys',
  'ab|dC|e',
  async (replica) => {
    const { log } = replica
    await clean(replica)
    await replica.write('e|f')
    log.directory.setRoom(139)
    log.updateConfig({ ...log.config, segmentBytes: 1 })
    await clean(replica)
    assert.equal(await replica.read(), 'abdC_ef')
    assert.equal(log.state.cleanedOffset, 4)
    assert.deepEqual(replica.files(/cleaned|4.log.deleted/), [])
    assert.equal(log.isWritable, true)
    log.directory.setRoom(Infinity)
    assert.equal(await clean(replica), 'abd__ef')
  },
  { ...UNMERGED, deleteRetentionMs: 0 }
)

for (const [what, harm] of Object.entries<(replica: Replica) => void>({
  key: (replica) => replica.flip(1, { byte: 66 }),
  'low offset': (replica) => replica.flip(1, { byte: 7 }),
  'high offset': (replica) => replica.flip(4, { byte: 7 }),
  'transaction index': ({ node }) => node.storage.flipBit(pathAt(0, '.txnindex'), 9)
}))
  replicaTest(
    `a segment with a damaged ${what} is suspected and not cleaned`,
    'aax~b|c',
    async (replica) => {
      const [segment] = replica.segments
      harm(replica)
      await new Cleaner(replica.manager).runOnce()
      assert.equal(segment.isSuspect, true)
      assert.equal(segment.isRemoved, false)
    },
    COMPACT
  )

for (const [text, expected] of Object.entries({
  'x!x~|a': 'x!-~a',
  'ab|xa|b': 'abxab',
  'aa|ba': '_aba',
  'ba|a|c': 'b_ac'
}))
  replicaTest(
    `${text} is cleaned to ${expected}, which a start does not take for damage`,
    text,
    async (replica) => {
      replica.log.updateConfig({ ...replica.config, segmentBytes: 1 })
      assert.equal(await clean(replica), expected)
      await replica.restart()
      assert.deepEqual(await replica.read(), expected)
      assert.equal(replica.isReported, false)
      assert.equal(replica.log.damage.hasUnverifiedGaps, false)
    },
    COMPACT
  )

replicaTest('a log is cleaned only with its policy, a running cleaner and no move', 'aa|b', async (replica) => {
  const { log, manager } = replica
  const { cleaner } = manager.settings
  assert.equal(await clean(replica), 'aab')
  log.updateConfig({ ...log.config, ...COMPACT })
  manager.updateSettings({ cleaner: { ...cleaner, isEnabled: false } })
  assert.equal(await clean(replica), 'aab')
  manager.updateSettings({ cleaner })
  manager.isMoving = () => true
  assert.equal(await clean(replica), 'aab')
  manager.isMoving = () => false
  log.state.cleaned(9)
  assert.equal(await clean(replica), '_ab')
})

for (const [ms, state] of [
  [5000, 'online'],
  [20_000, 'offline']
] as const)
  replicaTest(
    `a disk that is too full for the last rename for ${ms} ms is ${state}`,
    'aa|b',
    async (replica) => {
      const { files, world } = replica.log.node
      const rename = files.rename.bind(files)
      const untilMs = world.clock.monotonicMs() + ms
      files.rename = (from, to) =>
        to === pathAt(0) && world.clock.monotonicMs() < untilMs ? fail('ENOSPC')() : rename(from, to)
      await new Cleaner(replica.manager).runOnce()
      assert.deepEqual(replica.log.directory.state, state)
      assert.deepEqual(replica.files(/log.deleted/), [])
      await replica.restart()
      assert.equal(await replica.read(), '_ab')
    },
    COMPACT
  )

replicaTest(
  'without a transaction to check, a damaged key or offset still stops the cleaner',
  'bca|d',
  async (replica) => {
    const [segment] = replica.segments
    for (const position of [70 + 66, 70 + 7, 140 + 7]) {
      replica.node.storage.flipBit(pathAt(0), position)
      await new Cleaner(replica.manager).runOnce()
      assert.equal(segment.isSuspect, true)
      assert.equal(segment.isRemoved, false)
      assert.equal(replica.log.state.cleanedOffset, 0)
      replica.node.storage.flipBit(pathAt(0), position)
      await replica.inspect()
    }
  },
  COMPACT
)

replicaTest(
  'keys that were read before a truncation remove no value',
  'a|a|c',
  async (replica) => {
    const { file } = replica.segments[1]
    const read = file.read.bind(file)
    file.read = (...range) => read(...range).finally(() => replica.log.truncateTo(1).then(() => replica.write('b|c')))
    assert.equal(await clean(replica), 'abc')
  },
  COMPACT
)

replicaTest(
  'a key map for one key removes no tombstone before the value that it deletes',
  'abcdBD|e',
  async (replica) => {
    const { manager, log } = replica
    manager.updateSettings({ cleaner: { ...manager.settings.cleaner, dedupeBufferBytes: 40 } })
    assert.match(await clean(replica), /^a_c_[_B][_D-]e$/)
    assert.equal(log.state.cleanedOffset, 6)
  },
  { ...UNMERGED, segmentBytes: 1000, deleteRetentionMs: 0 }
)

replicaTest(
  'a pass ends after its last marker, and is postponed when it lacks room',
  'x~y!|a',
  async (replica) => {
    const { log } = replica
    const cleaner = new Cleaner(replica.manager)
    for (const [roomBytes, cleanedOffset] of [
      [10, 0],
      [1000, 4]
    ]) {
      log.directory.setRoom(roomBytes)
      await cleaner.runOnce()
      assert.deepEqual(log.state.cleanedOffset, cleanedOffset)
      assert.equal(cleaner.stats.uncleanable().length, Number(cleanedOffset === 0))
    }
  },
  COMPACT
)

for (const moment of ['before', 'during'])
  replicaTest(
    `a pass ${moment} the comparison with other replicas does not hide an inherited hole`,
    'a|bc|dd|e',
    async (replica) => {
      replica.isInherited = true
      await replica.restart('clean', () => replica.remove(1))
      let cleaned = moment === 'before' ? await clean(replica) : undefined
      await compareGaps(replica.log, [
        async (offset) => {
          cleaned ??= await clean(replica)
          return copyOf('abcdde')(offset)
        }
      ])
      await replica.restart()
      assert.equal(cleaned, 'a___de')
      assert.equal(await replica.read(), 'a??_de')
    },
    COMPACT
  )
