import assert from 'node:assert/strict'
import { deleteOldSegments, repairLog, scrubSegment } from '../../../src/index.ts'
import { COMPACT, copyOf, diskError, interruptedCopy, pathAt, type Replica, replicaTest, span } from '../replica.ts'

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
    await replica.restart('power-loss')
    assert.equal(await replica.read(), 'abcdef')
  }
)

replicaTest(
  'a batch of another size is not written over the damage, so its repair needs room',
  'abc',
  async (replica) => {
    replica.flip(1)
    await replica.inspect()
    replica.log.directory.setRoom(0)

    await assert.rejects(replica.repair(['aBc']))
    assert.equal(await replica.read(), 'a?c')
  }
)

replicaTest('a patch is not written over records that have replaced the damaged ones', 'abc', async (replica) => {
  replica.flip(1)
  await replica.inspect()
  const replaceRecords = () => replica.log.truncateTo(1).then(() => replica.write('de'))

  await repairLog(replica.log, { copies: [interruptedCopy('abc', replaceRecords)], givenUp: [] })
  assert.equal(await replica.read(), 'ade')
})

replicaTest('a truncation during one patch voids the next patch of that segment too', 'abcde', async (replica) => {
  for (const offset of [1, 3]) replica.flip(offset)
  await replica.inspect()
  const replaceRecords = () => replica.log.truncateTo(1).then(() => replica.write('fghi'))

  await repairLog(replica.log, { copies: [interruptedCopy('abcde', replaceRecords)], givenUp: [] })
  assert.equal(await replica.read(), 'afghi')
})

replicaTest('a repair fails when its patch cannot be synced', 'abc|d', async (replica) => {
  replica.flip(1)
  await replica.inspect()
  replica.node.storage.failNext({ operation: 'sync', path: /0\.log$/ })

  await assert.rejects(replica.repair(['abcd']), { code: 'EIO' })
})

replicaTest(
  'a hole is filled with segments of the usual size and their transaction indexes',
  'ax|b~|y~|c',
  async (replica) => {
    await replica.restart('clean', () => replica.remove(2).then(() => replica.remove(4)))
    await assert.rejects(replica.aborted(), /at offset 1 is in a missing segment/)

    for (const incomplete of ['axb_y~c', 'axb~?~c']) await replica.repair([incomplete])
    assert.equal(await replica.read(), 'ax????c')
    assert.deepEqual(replica.files(/repair/), [])

    await replica.repair(['axb~y~c'])
    await replica.restart('power-loss')
    assert.deepEqual(
      replica.files(/log$/).sort(),
      [0, 2, 4, 6].map((offset) => pathAt(offset))
    )
    assert.equal(await replica.read(), 'axb~y~c')
    assert.equal(await replica.aborted(), '1-3 4-5')
    assert.equal(replica.isReported, false)

    replica.node.storage.truncate(pathAt(0), 70)
    await replica.restart()
    assert.equal(replica.isReported, true, 'new damage of the repaired segment is reported again')
  },
  { segmentBytes: 150 }
)

replicaTest('offsets are given up only where they are named and no copy has them', 'xa~^bcd', async (replica) => {
  for (const offset of [1, 2, 3, 4]) replica.flip(offset)
  const bytes = Buffer.from(replica.node.storage.peek(pathAt(0)).subarray(70, -70))
  await replica.inspect()
  await replica.repair([], [span(1, 4)])
  assert.equal(await replica.read(), 'x????d')
  assert.deepEqual(replica.files(/damaged/), [])
  await replica.repair(['xa?^?cd'], [span(1, 4), span(1, 9)])
  assert.equal(await replica.read(), 'xa--cd')
  assert.equal(await replica.aborted(), '0-2')
  assert.deepEqual(
    replica.files(/damaged/).map((path) => replica.node.storage.peek(path)),
    [bytes]
  )
  assert.deepEqual(await replica.scrub(), [], 'the empty batches have the right leader epochs')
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
        assert.equal(replica.segments[0].isSuspect, true)
        assert.deepEqual(replica.files(/repair/), [])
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
  assert.deepEqual(replica.files(/repair/), [])
  assert.equal(replica.log.isWritable, true)
  replica.log.directory.setRoom(Infinity)
  await replica.repair(['abc'])
  assert.equal(await replica.read(), 'abc')
})

for (const when of ['begins', 'reads', 'swaps'])
  replicaTest(`a truncation while a repair ${when} keeps the new records`, 'ab|c|d', async (replica) => {
    await lose(replica, 2)
    const { log } = replica
    const truncate = () => log.truncateTo(1).then(() => replica.write('ef|g'))
    const copy =
      when === 'swaps' ? copyOf('abcd') : interruptedCopy('abcd', truncate, { skip: when === 'reads' ? 1 : 0 })
    if (when === 'swaps') replica.before({ operation: 'rename', path: /repair/ }, truncate)

    await assert.rejects(repairLog(log, { copies: [copy], givenUp: [] }), /log has changed/)
    assert.equal(await replica.read(), 'aefg')
    assert.deepEqual(replica.files(/repair|cleaned|swap/), [])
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
      assert.equal(await replica.read(), expected)
      assert.equal(count, refusals, 'copies that were refused for a hole')

      await replica.restart('power-loss')
      assert.equal(await replica.read(), expected)
      const isRepaired = !expected.includes('?')
      assert.equal(replica.log.state.cleanedOffset, isRepaired ? 1 : 0, 'a copied log is cleaned from its start')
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
        const { storage } = replica.node
        const path = pathAt(0, suffix)
        const intact = Buffer.from(storage.peek(path))
        await replica.scrub()
        assert.equal(replica.suspicions, 0)

        if (typeof harm === 'number') storage.flipBit(path, harm)
        else if (harm === 'empty') storage.truncate(path, 0)
        else await replica.disk.unlink(path)
        for (let passes = 0; passes < 2; passes++) await replica.scrub()
        assert.equal(replica.suspicions, 1)

        await replica.inspect()
        assert.equal(replica.log.damage.health, 'suspect', 'no record is missing')
        await replica.repair([])
        assert.deepEqual(storage.peek(path), intact)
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
    replica.findNoCopy()
    await replica.inspect()
    assert.ok(damage.hasNoCopy, 'the same damage keeps its verdict')

    await replica.disk.writeFileAtomic(pathAt(0), intact)
    await replica.inspect()
    assert.equal(await replica.read(), 'abc')

    replica.flip(1)
    await replica.inspect()
    assert.equal(damage.hasNoCopy, false, 'the replicas are asked for new damage')
  }
)

replicaTest(
  'the scrubber names batches of another epoch, unless the log is truncated meanwhile',
  'abc',
  async (replica) => {
    replica.flip(1, { byte: 15 })
    assert.deepEqual(await replica.scrub(), [{ ...span(1, 2), position: 70, endPosition: 140 }])

    assert.deepEqual(await replica.scrub(0, () => replica.log.truncateTo(2)), [])
    assert.equal(replica.suspicions, 0)
  }
)

replicaTest('an inspection that a truncation overtakes records nothing', 'abc', async (replica) => {
  replica.before({ operation: 'read', path: /log$/ }, () => replica.log.truncateTo(1))
  await replica.inspect()

  assert.deepEqual(replica.log.damage.ranges, [])
  assert.deepEqual(replica.log.damage.segments, [replica.segments[0]], 'it is inspected again')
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

for (const { code, path, isDamage } of [
  { code: 'EIO', path: pathAt(0), isDamage: true },
  { code: 'ENOENT', path: pathAt(0, '.index'), isDamage: true },
  { code: 'EIO', path: pathAt(0, '.index'), isDamage: false },
  { code: 'EACCES', path: pathAt(0), isDamage: false },
  { code: 'ENOENT', path: pathAt(7), isDamage: false }
])
  replicaTest(`${code} at ${path} is ${isDamage ? '' : 'not '}the damage of one log`, 'a|b', async (replica) => {
    assert.equal(replica.log.damage.suspectSegmentOf(diskError(code, path)), isDamage)
    assert.equal(replica.suspicions, isDamage ? 1 : 0)
  })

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
    await replica.inspect()
    await replica.repair(['abcde'])
    assert.equal(await replica.read(), 'abcde')
    assert.deepEqual(
      replica.files(/log$/).sort(),
      [0, 2, 3, 4].map((offset) => pathAt(offset))
    )
    assert.equal(replica.log.damage.isCompacted, false)
  }
)

replicaTest('a replay stops a follower, and is repeated after a truncation', 'x~ab|c', async (replica) => {
  replica.flip(1)
  await replica.restart('recover', () => replica.disk.unlink(pathAt(4, '.snapshot')).then(() => replica.remove(5)))
  await replica.repair([])
  replica.findNoCopy()
  await replica.write('d')

  replica.before({ operation: 'open', path: /repair/ }, async () => {
    assert.throws(() => replica.append('e'))
    await replica.log.truncateTo(5)
  })
  await assert.rejects(replica.repair(['x~abcd']), /log has changed/)
  await assert.rejects(replica.aborted(), /unknown until its repair/)

  await replica.inspect()
  await replica.repair([])
  assert.equal(await replica.aborted(), '0-1')
  assert.equal(await replica.read(), 'x~abc')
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
