// What the start of a replicated log finds and reports.
import assert from 'node:assert/strict'
import { assertFields } from '@odradek/testkit/assert-fields'
import { compareGaps, deleteOldSegments, readSegmentNotes, repairWithoutTornTail } from '../../../src/index.ts'
import { COMPACT, copyOf, FOLDER, pathAt, type Replica, replicaTest, span, TIERED } from '../replica.ts'

const EPOCHS = `${FOLDER}/leader-epoch-checkpoint`
const NOTES = `${FOLDER}/odradek-segments`

const firstSegments: Record<
  string,
  [how: 'clean' | 'recover', change: (replica: Replica) => unknown, expected: string]
> = {
  'with the leader epochs left': ['recover', () => {}, '??cde'],
  'with the leader epochs': ['clean', ({ disk }) => disk.unlink(EPOCHS), '??cde'],
  'with an index left': ['recover', ({ disk }) => disk.rename(EPOCHS, pathAt(0, '.index')), '??cde'],
  'with the leader epochs, after a crash': ['recover', ({ disk }) => disk.unlink(EPOCHS), '??cde'],
  // A power loss after the retention leaves the same files.
  'with the content of the leader epochs, after a crash': [
    'recover',
    ({ node }) => node.storage.truncate(EPOCHS, 0),
    'cde'
  ],
  'with the leader epochs, after Apache Kafka': [
    'clean',
    (replica) => Object.assign(replica, { isInherited: true }).disk.unlink(EPOCHS),
    'cde'
  ],
  'with all checkpoints': [
    'clean',
    (replica) => Promise.all(replica.files(/checkpoint$/).map((path) => replica.disk.unlink(path))),
    'cde'
  ],
  'from the only replica': ['clean', (replica) => Object.assign(replica.owner, { replicaCount: 1 }), 'cde'],
  'in an interrupted retention': [
    'recover',
    ({ config, disk }) => {
      config.retentionBytes = 1
      return disk.writeFileAtomic(pathAt(0, '.log.deleted'), Buffer.alloc(0))
    },
    'cde'
  ],
  'without any retention': [
    'recover',
    ({ disk }) => disk.writeFileAtomic(pathAt(0, '.log.deleted'), Buffer.alloc(0)),
    '??cde'
  ]
}
for (const [what, [how, change, expected]] of Object.entries(firstSegments))
  replicaTest(`a first segment that is gone ${what} leaves ${expected}`, 'ab|cd|e', async (replica) => {
    await replica.restart(how, () => replica.remove(0).then(() => change(replica)))
    assert.deepEqual(await replica.read(), expected)
    assert.deepEqual(replica.isReported, expected !== 'cde')
    await replica.repair(['abcde'])
    assert.equal(await replica.read(), expected.replace('??', 'ab'))
  })

replicaTest('lost leader epochs make no hole of deleted records', 'ab|cd|e', async (replica) => {
  replica.log.advanceLogStartOffset(2)
  await replica.restart('clean', () => replica.remove(0).then(() => replica.disk.unlink(EPOCHS)))
  assert.equal(await replica.read(), 'cde')
  assert.equal(replica.isReported, false)
  await replica.restart('clean', () =>
    Promise.all([EPOCHS, '/data/log-start-offset-checkpoint'].map((path) => replica.disk.unlink(path)))
  )
  assert.equal(await replica.read(), 'cde')
  assert.equal(replica.isReported, false)
})

for (const [offset, bit] of [
  [0, 6],
  [1, 6],
  [2, 6],
  [4, 0],
  [5, 6]
])
  for (const hasFile of [true, false])
    replicaTest(
      `recovery ${hasFile ? 'with' : 'without'} saved epochs passes a damaged epoch at offset ${offset}`,
      'abc^def|g',
      async (replica) => {
        replica.flip(offset, { byte: 15, bit })
        await replica.restart('kill', () => hasFile || replica.disk.unlink(EPOCHS))
        assert.equal(replica.epochs, '0@0 1@3')
        const mismatches = await replica.scrub()
        // The others are left to a comparison with another replica.
        const isCorrected = offset <= 1 || offset === 5
        assert.deepEqual(
          mismatches.map(({ startOffset }) => startOffset),
          isCorrected ? [] : [offset]
        )
      }
    )

for (const { text, epochs } of [
  { text: 'a^bc', epochs: '0@0 1@1' },
  { text: 'ab^c', epochs: '0@0 1@2' }
])
  replicaTest(
    `recovery takes no higher epoch from the last batch of ${text} once it was synced`,
    text,
    async (replica) => {
      replica.flip(2, { byte: 15, bit: 6 })
      await replica.restart('recover')

      assert.equal(replica.epochs, epochs)
      assertFields(await replica.scrub(), [span(2, 3)])
    }
  )

replicaTest('recovery takes a higher epoch from a last batch that was not synced', 'ab', async (replica) => {
  await replica.restart()
  const saved = await replica.disk.readFile(EPOCHS)
  await replica.write('^c')
  await replica.restart('kill', () => replica.disk.writeFileAtomic(EPOCHS, saved))

  assert.equal(replica.epochs, '0@0 1@2')
})

for (const config of [{}, COMPACT])
  for (const [size, expected] of [
    [0, 'ab??e'],
    [70, 'abc?e'],
    [100, 'abc?e']
  ] as const)
    replicaTest(
      `a ${config === COMPACT ? 'compacted ' : ''}segment with ${size} of 140 bytes is reported once`,
      'ab|cd|e',
      async (replica) => {
        replica.node.storage.truncate(pathAt(2), size)
        for (const isReported of [true, false]) {
          await replica.restart()
          assert.equal(replica.isReported, isReported)
          assert.equal(replica.log.damage.health, 'damaged')
          assert.deepEqual(await replica.read(), expected)
        }
      },
      config
    )

replicaTest('damage within a segment is still known after a restart', 'abc|d', async (replica) => {
  replica.flip(0)
  await replica.inspect()
  await replica.restart()
  assert.equal(replica.isReported, false)
  assert.deepEqual(replica.log.damage.ranges, [{ ...span(0, 1), position: 0, endPosition: 70 }])
})

for (const [text, isHole] of Object.entries({
  'ab|cd_|ef|g': true,
  'ab|c_d_|ef|g': false,
  'a_b|cd_|ef|g': false,
  'ab|cd_|e_f|g': false
}))
  replicaTest(`the gap of ${text} is ${isHole ? 'a hole' : 'one of compaction'}`, '', async (replica) => {
    await replica.write(text)
    await replica.disk.unlink(NOTES).catch(() => undefined)
    for (const isReported of [isHole, false]) {
      await replica.restart()
      const { health, hasUnverifiedGaps, isCompacted } = replica.log.damage
      assert.equal(replica.isReported, isReported)
      assert.equal(health, isHole ? 'damaged' : 'intact')
      assert.equal(hasUnverifiedGaps, !isHole)
      assert.equal(isCompacted, !isHole)
    }
  })

const staleNotes: Record<string, (replica: Replica) => unknown> = {
  'are damaged': ({ node }) => node.storage.flipBit(NOTES, 17),
  'have the same damage in both copies': async ({ disk }) => {
    const text = String(await disk.readFile(NOTES))
    await disk.writeFileAtomic(NOTES, Buffer.from(text.replaceAll('"cleanedOffset":0', '"cleanedOffset":1')))
  },
  'are older than the last cleaning': ({ disk }) =>
    disk.writeFileAtomic('/data/cleaner-offset-checkpoint', Buffer.from('0\n1\ntopic 0 4\n')),
  'Apache Kafka has passed over': (replica) => Object.assign(replica, { isInherited: true })
}
for (const [what, change] of Object.entries(staleNotes))
  replicaTest(
    `notes that ${what} make no hole of a gap`,
    'ab|cd|e',
    async (replica) => {
      await replica.restart('clean', () => replica.remove(2).then(() => change(replica)))
      assert.equal(await replica.read(), 'ab__e')
      assert.deepEqual(replica.log.damage.gaps, [span(2, 4)])
      assert.deepEqual((await readSegmentNotes(replica.disk, FOLDER, 0))?.gaps, [span(2, 4)])
    },
    COMPACT
  )

for (const [isCompact, copies, expected] of [
  [false, ['a_cd_f', 'abcd_f'], 'a??d_f'],
  [false, ['a_cdef'], 'a__d?f'],
  [false, ['ax~d_f'], 'a??d_f'],
  [true, [], 'a__d_f'],
  [true, ['a_cdef', 'a__def'], 'a__d?f'],
  [true, ['adfdEf'], 'a__d_f'],
  [true, ['ab_dbf'], 'a__d?f'],
  [true, ['ax~d_f'], 'a__d_f'],
  [true, ['ax!d_f'], 'a??d_f']
] as const)
  replicaTest(
    `inherited gaps of a ${isCompact ? 'compacted' : 'plain'} log become ${expected} beside [${copies}]`,
    'a|bc|d|e|f',
    async (replica) => {
      replica.isInherited = true
      await replica.restart('clean', () => replica.remove(1).then(() => replica.remove(4)))
      await assert.rejects(compareGaps(replica.log, [() => Promise.reject(new Error('away'))]), /away/)
      assert.equal(replica.isReported, false)
      assert.equal(replica.log.damage.hasUnverifiedGaps, true)
      await compareGaps(replica.log, copies.map(copyOf))
      const needsReplay = String(copies).includes('x') && expected.includes('?')
      assert.equal(replica.suspicions, Number(expected.includes('?')))
      assert.equal(replica.files(/skipped/).length, Number(needsReplay))
      await replica.restart()
      assert.deepEqual(await replica.read(), expected)
      assert.equal(replica.log.damage.hasUnverifiedGaps, false)
    },
    { isCompact }
  )

replicaTest(
  'batches that recovery has skipped stop appends until they are repaired and replayed',
  'a|x~y!xb',
  async (replica) => {
    replica.flip(2)
    await replica.restart('recover')
    assert.equal(replica.isReported, true)
    assert.equal(replica.log.damage.tornOffset, undefined)
    await replica.repair([])
    await replica.restart()
    assert.equal(replica.isReported, false)
    assert.equal(await replica.read(), 'ax?y!xb')
    assert.throws(() => replica.append('c'))
    replica.findNoCopy()
    await replica.write('c')
    await replica.repair(['ax~y!xb'])
    for (let starts = 0; starts < 2; starts++) {
      const { damage, lastStableOffset } = replica.log
      assert.equal(await replica.aborted(), '1-2')
      assert.equal(lastStableOffset, 5)
      assert.equal(damage.health, 'intact')
      await replica.restart()
    }
  }
)

for (const [what, harm] of Object.entries<(replica: Replica) => unknown>({
  'a damaged marker': (replica) => replica.flip(1, { byte: 30 }),
  'a missing segment': (replica) => replica.remove(1)
}))
  replicaTest(`producers that are loaded across ${what} are replayed`, 'x|~a|y!|b', async (replica) => {
    await replica.restart('clean', async () => {
      await harm(replica)
      for (const path of replica.files(/snapshot$/)) await replica.disk.unlink(path)
    })
    assert.equal(replica.log.damage.health, 'skipped')
    await replica.repair(['x~ay!b'])
    assert.equal(await replica.aborted(), '0-1')
    assert.equal(replica.log.damage.health, 'intact')
  })

for (const [what, harm] of Object.entries<(replica: Replica) => unknown>({
  batch: (replica) => replica.flip(1),
  segment: ({ node }) => node.storage.truncate(pathAt(0), 70)
}))
  for (const hasCopy of [true, false])
    replicaTest(
      `a torn ${what} is ${hasCopy ? 'filled from a copy' : 'the end of a log without a copy'}`,
      'a^bc|de',
      async (replica) => {
        await replica.restart('kill', () => harm(replica))
        await replica.repair([], [span(0, 5)])
        assert.equal(replica.log.damage.tornOffset, 1)
        assert.equal(replica.isReported, false)
        await (hasCopy ? replica.repair(['a^bcde']) : repairWithoutTornTail(replica.log))
        await replica.inspect()
        await replica.repair([])
        await replica.write('f')
        assert.deepEqual(await replica.read(), hasCopy ? 'abcdef' : 'af')
        assert.deepEqual(replica.files(/damaged|skipped/), [])
        replica.flip(0)
        await replica.inspect()
        assert.equal(replica.log.damage.tornOffset, undefined)
      }
    )

replicaTest(
  'lost start offsets make no hole of a log whose records have all expired',
  'ab',
  async (replica) => {
    await deleteOldSegments(replica.log)
    await replica.restart()
    await replica.restart('clean', () =>
      Promise.all(replica.files(/log-start/).map((path) => replica.disk.unlink(path)))
    )
    assert.equal(replica.log.logStartOffset, 2)
    assert.equal(replica.isReported, false)
  },
  { retentionBytes: 0 }
)

replicaTest(
  'a first segment is missed at a later start too, when its leader epochs came from the batches',
  'a|b|c',
  async (replica) => {
    await replica.restart('clean', () => replica.disk.unlink(EPOCHS))
    await replica.restart('clean', () => replica.remove(0))
    assert.equal(await replica.read(), '?bc')
    assert.equal(replica.isReported, true)
  }
)

for (const [how, config, offset, expected] of [
  ['recover', { retentionMs: 1 }, 0, 'bc'],
  ['recover', { retentionMs: 1 }, 1, '?bc'],
  ['clean', { retentionMs: 1 }, 0, '?bc']
] as const)
  replicaTest(
    `a deleted file of offset ${offset} leaves ${expected} of a log without its first segment (${how})`,
    'a|b|c',
    async (replica) => {
      await replica.restart(how, async () => {
        await replica.remove(0)
        for (const at of [offset, 2]) await replica.disk.writeFileAtomic(pathAt(at, '.log.deleted'), Buffer.alloc(0))
      })
      assert.equal(await replica.read(), expected)
    },
    config
  )

for (const [what, lost, expected] of [
  ['its producers', [], 2],
  ['only the indexes of an earlier segment', ['.snapshot'], 1]
] as const)
  replicaTest(
    `the local part of a tiered log that has ${what} begins at ${expected}`,
    'a|b|c',
    async (replica) => {
      await replica.restart('clean', () =>
        Promise.all([replica.remove(0), replica.remove(1, ['.log']), replica.remove(2, [...lost])])
      )
      assert.deepEqual(replica.log.localLogStartOffset, expected)
      assert.deepEqual(replica.isReported, expected === 1)
    },
    TIERED
  )

replicaTest(
  'several inherited gaps stay known, and hide no damaged offset before them',
  'a_|b_|c|d',
  async (replica) => {
    replica.isInherited = true
    await replica.restart()
    await replica.restart('power-loss')
    await replica.restart('clean', () => replica.flip(0, { byte: 6 }))
    assert.equal(await replica.read(), '??b_cd')
    assert.equal(replica.isReported, true)
  },
  COMPACT
)
