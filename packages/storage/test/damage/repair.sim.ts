import assert from 'node:assert/strict'
import { deleteOldSegments, patchRange, repairLog, scrubSegment } from '../../src/index.ts'
import { before, COMPACT, copyOf, diskError, pathAt, type Replica, replicaTest, span } from './replica.ts'

const lose = (replica: Replica, offset: number) => replica.restart('clean', () => replica.remove(offset))

replicaTest(
  'damaged batches are written over from whichever copy has them, without free space',
  'abc|def',
  async (replica) => {
    for (const offset of [0, 1, 4]) replica.flip(offset)
    await replica.inspect()
    replica.log.directory.setRoom(0)
    await replica.repair(['a??def'])
    assert.equal(await replica.read(), '??cdef')
    await replica.repair(['a??def', '?bcdef'])
    assert.deepEqual([replica.log.damage.segments.length, replica.log.damage.repairCount], [0, 2])
    await replica.restart('power-loss')
    assert.equal(await replica.read(), 'abcdef')
  }
)

replicaTest(
  'a patch is not written when its size differs, its sync fails or the log was truncated',
  'abc',
  async (replica) => {
    const { log } = replica
    const copies = { read: copyOf('abc') }
    const patch = (read = copies.read) =>
      patchRange(log, replica.segments[0], { ...span(1, 2), position: 70, endPosition: 140 }, [read])
    for (const text of ['aBc', 'a~c']) assert.equal(await patch(copyOf(text)), false)
    before(copies, 'read', () => log.truncateTo(1).then(() => replica.write('de')))
    assert.deepEqual([await patch(), await replica.read()], [false, 'ade'])
    replica.node.storage.failNext({ operation: 'sync', path: /log$/ })
    await assert.rejects(patch(), { code: 'EIO' })
  }
)

replicaTest(
  'a hole is filled with segments of the usual size and their transaction indexes',
  'ax|b~|y~|c',
  async (replica) => {
    await replica.restart('clean', () => replica.remove(2).then(() => replica.remove(4)))
    assert.equal(replica.segments[0].undecidedOffset, 1)
    for (const text of ['axb_y~c', 'axb~?~c']) await replica.repair([text])
    assert.deepEqual(
      [await replica.read(), replica.files(/repair/), replica.segments[0].isSuspect],
      ['ax????c', [], false]
    )
    await replica.repair(['axb~y~c'])
    assert.deepEqual(
      [replica.segments.map(({ baseOffset }) => baseOffset), replica.log.damage.repairCount],
      [[0, 2, 4, 6], 1]
    )
    await replica.restart('power-loss')
    assert.deepEqual([await replica.read(), await replica.aborted(), replica.isReported], ['axb~y~c', '1-3 4-5', false])
    replica.node.storage.truncate(pathAt(0), 70)
    await replica.restart()
    assert.equal(replica.isReported, true)
  },
  { segmentBytes: 150 }
)

replicaTest('offsets are given up only where they are named and no copy has them', 'xa~^bcd', async (replica) => {
  for (const offset of [1, 2, 3, 4]) replica.flip(offset)
  const bytes = Buffer.from(replica.node.storage.peek(pathAt(0)).subarray(70, -70))
  await replica.inspect()
  await replica.repair([], [span(1, 4)])
  assert.deepEqual([await replica.read(), replica.files(/damaged/)], ['x????d', []])
  await replica.repair(['xa?^?cd'], [span(1, 4), span(1, 9)])
  assert.deepEqual([await replica.read(), await replica.aborted()], ['xa--cd', '0-2'])
  assert.deepEqual(
    replica.files(/damaged/).map((path) => replica.node.storage.peek(path)),
    [bytes]
  )
  assert.deepEqual(await scrubSegment(replica.log, replica.segments[0], async () => {}), [])
})

replicaTest('a repair needs no copy of deleted records', 'a|bc|d', async (replica) => {
  await lose(replica, 1)
  replica.log.advanceLogStartOffset(2)
  await replica.repair(['??cd'])
  assert.equal(await replica.read(), 'cd')
})

for (const config of [{}, COMPACT])
  for (const byte of config === COMPACT ? [62] : [62, 7])
    replicaTest(
      `further damage in byte ${byte} ends the repair of a ${config === COMPACT ? 'compacted' : 'plain'} log`,
      'ab|c|d',
      async (replica) => {
        await lose(replica, 2)
        replica.flip(1, { byte })
        await assert.rejects(replica.repair(['abcd']), /further damage/)
        assert.deepEqual([replica.segments[0].isSuspect, replica.files(/repair/)], [true, []])
        await replica.inspect()
        await replica.repair(['abcd'])
        assert.equal(await replica.read(), 'abcd')
      },
      config
    )

replicaTest('a repair without room changes nothing, and is repeated', 'a|b|c', async (replica) => {
  await lose(replica, 1)
  replica.log.directory.setRoom(10)
  await assert.rejects(replica.repair(['abc']))
  assert.deepEqual([replica.files(/repair/), replica.log.isWritable], [[], true])
  replica.log.directory.setRoom(Infinity)
  await replica.repair(['abc'])
  assert.equal(await replica.read(), 'abc')
})

for (const when of ['reads', 'swaps'])
  replicaTest(`a truncation while a repair ${when} keeps the new records`, 'ab|c|d', async (replica) => {
    await lose(replica, 2)
    const { log } = replica
    const copies = { read: copyOf('abcd') }
    const truncate = () => log.truncateTo(1).then(() => replica.write('ef|g'))
    if (when === 'reads') before(copies, 'read', truncate, 1)
    else before(log.node.files, 'rename', truncate)
    await assert.rejects(repairLog(log, { copies: [copies.read], givenUp: [] }), /log has changed/)
    assert.deepEqual([await replica.read(), replica.files(/repair|cleaned|swap/)], ['aefg', []])
  })

for (const [what, own, copies, expected, refusals] of [
  ['has applied a lost tombstone', 'ab|Ac|de|f', ['_b_cdef'], '_b_cdef', 0],
  ['is less compacted', '_b|ca|de|f', ['abcadef'], 'abcadef', 0],
  ['is damaged elsewhere', 'ab|cd|ef|g', ['?bcd?fg'], 'abcdefg', 0],
  ['is damaged at the same offset', 'ab|cd|ef|g', ['abc?efg'], 'ab??efg', 0],
  ['lacks a live key', 'ab|cd|ef|g', ['_bcdefg'], 'ab??efg', 1],
  ['lacks the last sealed key', 'ab|cd|ef|g', ['abcde_g'], 'ab??efg', 1],
  ['lacks more keys than tombstones', 'ab|cd|ef|g', ['___defg'], 'ab??efg', 1],
  ['lacks a key after the possible tombstone', 'ab|cd|ef|g', ['ab_d_fg'], 'ab??efg', 1],
  ['lacks a committed record', 'x!|cd|ef|g', ['_!cdefg'], 'x!??efg', 1],
  ['lacks an aborted record', 'x~|cd|ef|g', ['__cdefg'], '__cdefg', 0],
  ['lacks a record whose marker is lost', 'ax|~d|y!|g', ['a_~dy!g'], 'a_~dy!g', 0],
  ['lacks a key and its tombstone', 'ab|cd|Af|g', ['_bcd_fg'], '_bcd_fg', 0],
  ['has a newer value beyond this log', 'ab|cd|ef|g', ['_bcdefgha'], '_bcdefg', 0],
  ['may have had a tombstone beyond this log', 'ab|cd|ef|g', ['_bcdefg_h'], '_bcdefg', 0],
  ['needs an excuse, unlike the next', 'ab|cd|ef|g', ['_b_defg', 'abcdefg'], 'abcdefg', 0],
  ['needs an excuse, and the next is away', 'ab|cd|ef|g', ['_b_defg', ''], '_b_defg', 0]
] as const)
  replicaTest(
    `a compacted log becomes ${expected} when its copy ${what}`,
    own,
    async (replica) => {
      await lose(replica, 2)
      replica.log.state.cleaned(2)
      let count = 0
      await repairLog(replica.log, { copies: copies.map(copyOf), givenUp: [], onHoleInCopy: () => count++ })
      assert.deepEqual([await replica.read(), count], [expected, refusals])
      await replica.restart('power-loss')
      assert.deepEqual(
        [await replica.read(), replica.log.state.cleanedOffset],
        [expected, expected.includes('?') ? 0 : 1]
      )
    },
    COMPACT
  )

replicaTest(
  'lost offsets that were cleaned excuse no missing key, and can be given up',
  'ab|cd|e',
  async (replica) => {
    await lose(replica, 2)
    replica.log.state.cleaned(4)
    await replica.repair(['_b_de'])
    assert.equal(await replica.read(), 'ab??e')
    await replica.repair([], [span(2, 4)])
    assert.equal(await replica.read(), 'ab--e')
  },
  COMPACT
)

for (const [suffix, positions] of Object.entries({
  '.index': [3, 7],
  '.timeindex': [7, 11],
  '.txnindex': [1, 9, 17, 25, 34 + 17]
}))
  for (const harm of [...positions, 'missing', 'empty'].filter((each) => each !== 'empty' || suffix !== '.index'))
    replicaTest(
      `the scrubber has a ${suffix} written again that is ${typeof harm === 'number' ? `wrong in byte ${harm}` : harm}`,
      'xx~y~x!~|a',
      async (replica) => {
        const { log, node } = replica
        const path = pathAt(0, suffix)
        const intact = Buffer.from(node.storage.peek(path))
        const scrub = () => scrubSegment(log, replica.segments[0], async () => {}).then(() => replica.suspicions)
        assert.equal(await scrub(), 0)
        if (typeof harm === 'number') node.storage.flipBit(path, harm)
        else if (harm === 'empty') node.storage.truncate(path, 0)
        else await replica.disk.unlink(path)
        assert.deepEqual([await scrub(), await scrub()], [1, 1])
        await replica.inspect()
        assert.equal(log.damage.awaitsRepair, false)
        await replica.repair([])
        assert.deepEqual(node.storage.peek(path), intact)
      }
    )

replicaTest('a deleted file that is still open is written again', 'ab|c', async (replica) => {
  await replica.read()
  await replica.disk.unlink(pathAt(0))
  await replica.inspect()
  await replica.repair([])
  await replica.restart()
  assert.equal(await replica.read(), 'abc')
})

replicaTest(
  'an inspection sees a file that was replaced, and forgets whom it has asked only for new damage',
  'ab|c',
  async (replica) => {
    const { damage } = replica.log
    const intact = Buffer.from(replica.node.storage.peek(pathAt(0)))
    replica.flip(0)
    await replica.inspect()
    Object.assign(damage, { hasNoCopy: true, askedReplicas: [2] })
    await replica.inspect()
    assert.deepEqual([damage.awaitsRepair, damage.askedReplicas], [false, [2]])
    await replica.disk.writeFileAtomic(pathAt(0), intact)
    await replica.inspect()
    assert.deepEqual([await replica.read(), damage.hasNoCopy, damage.askedReplicas], ['abc', false, []])
  }
)

replicaTest(
  'the scrubber names batches of another epoch, unless the log is truncated meanwhile',
  'abc',
  async (replica) => {
    const { log } = replica
    replica.flip(1, { byte: 15 })
    assert.deepEqual(await scrubSegment(log, replica.segments[0], async () => {}), [
      { ...span(1, 2), position: 70, endPosition: 140 }
    ])
    assert.deepEqual(
      [await scrubSegment(log, replica.segments[0], () => log.truncateTo(2)), replica.suspicions],
      [[], 0]
    )
  }
)

replicaTest('an inspection that a truncation overtakes records nothing', 'abc', async (replica) => {
  const [segment] = replica.segments
  before(segment.file, 'read', () => replica.log.truncateTo(1))
  await replica.inspect()
  assert.deepEqual([segment.isSuspect, segment.damage], [true, []])
})

for (const [offset, expected] of [
  [1, 'af'],
  [2, 'af'],
  [3, 'abcf']
] as const)
  replicaTest(`a truncation to ${offset} behind a damaged length leaves ${expected}`, 'abcd', async (replica) => {
    replica.flip(1, { byte: 11, bit: 6 })
    await replica.log.truncateTo(offset)
    await replica.inspect()
    await replica.repair(['abcd'])
    await replica.write('f')
    assert.equal(await replica.read(), expected)
  })

replicaTest(
  'only a missing file or an unreadable segment is the damage of one log',
  'a|b',
  async ({ log, segments }) => {
    for (const [code, path, expected] of [
      ['EIO', pathAt(0), true],
      ['ENOENT', pathAt(0, '.index'), true],
      ['EIO', pathAt(0, '.index'), false],
      ['EACCES', pathAt(0), false],
      ['ENOENT', pathAt(7), false]
    ] as const) {
      segments[0].isSuspect = false
      assert.deepEqual([log.damage.explains(diskError(code, path)), segments[0].isSuspect], [expected, expected])
    }
    log.node.onSuspect = undefined
    log.damage.requireReplay(0)
    assert.deepEqual([log.damage.explains(diskError('EIO', pathAt(0))), log.damage.awaitsReplay], [false, false])
  }
)

replicaTest('a follower counts as compacted after its second gap', 'a_b', async (replica) => {
  assert.equal(replica.log.damage.isCompacted, false)
  await replica.write('_c|d')
  await replica.restart()
  assert.equal(replica.log.damage.isCompacted, true)
})

replicaTest(
  'a compacted log whose repair has stopped after its tombstones were replaced is repaired later',
  'ab|c|Ad|e',
  async (replica) => {
    await lose(replica, 2)
    replica.node.storage.failNext({ operation: 'rename', path: /0\.log\.cleaned/, code: 'ENOSPC' })
    await assert.rejects(replica.repair(['_bc_de']), { code: 'ENOSPC' })
    await replica.restart()
    await replica.repair(['_bc__e'])
    assert.equal(await replica.read(), 'ab?_de')
    await replica.repair(['_bc_de'])
    assert.equal(await replica.read(), '_bc_de')
  },
  COMPACT
)

replicaTest(
  'a hole that is half filled is inspected again, and no new segment overlaps the old one',
  'ab|cd|e',
  async (replica) => {
    replica.config.segmentBytes = 70
    await lose(replica, 2)
    replica.node.storage.failNext({ operation: 'rename', path: /2\.log\.cleaned/, code: 'ENOSPC' })
    await assert.rejects(replica.repair(['abcde']), { code: 'ENOSPC' })
    await replica.repair(['abcde'])
    assert.equal(replica.segments[0].isSuspect, true)
    await replica.inspect()
    await replica.repair(['abcde'])
    assert.deepEqual(
      [await replica.read(), replica.segments.map(({ baseOffset }) => baseOffset), replica.log.damage.isCompacted],
      ['abcde', [0, 2, 3, 4], false]
    )
  }
)

replicaTest('a replay stops a follower, and is repeated after a truncation', 'x~|a', async (replica) => {
  const { log } = replica
  for (const offset of [1, 0, 2]) log.damage.requireReplay(offset)
  await replica.inspect()
  assert.deepEqual([log.damage.skipped, log.damage.segments.length], [[0, 2], 1])
  log.damage.hasNoCopy = true
  const { runTask } = log
  log.runTask = async (task) => {
    await runTask.call(log, task)
    if (log.damage.repairCount === 0) return
    log.runTask = runTask
    assert.throws(() => replica.append('b'))
    await log.truncateTo(2)
  }
  await replica.repair([])
  assert.equal(log.damage.awaitsReplay, true)
  await replica.repair([])
  assert.deepEqual([log.damage.awaitsReplay, log.damage.repairCount, log.lastStableOffset], [false, 2, 2])
})

replicaTest(
  'the scrubber finds no damage in a segment that is still being written, or was deleted',
  'a',
  async (replica) => {
    const { log } = replica
    const [segment] = replica.segments
    replica.append('x~|b')
    await scrubSegment(log, segment, async () => {})
    await log.flush()
    await scrubSegment(log, replica.segments[1], async () => {})
    log.updateHighWatermark(4)
    await scrubSegment(log, segment, async () => void (await deleteOldSegments(log)))
    assert.equal(replica.suspicions, 0)
  },
  { retentionBytes: 1 }
)
