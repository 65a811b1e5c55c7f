import assert from 'node:assert/strict'
import { iterateBatches } from '@odradek/protocol'
import { parseProducerSnapshot, RECREATED_LOG_FILE } from '@odradek/storage'
import { assertFields } from '@odradek/testkit/assert-fields'
import { away, before, ID, INTERVAL_MS, type Replica, replicaTest, span } from './replica.ts'

const epochs = ({ log }: Replica): string =>
  log.leaderEpochs.map(({ epoch, startOffset }) => `${epoch}@${startOffset}`).join(' ')
const offsets = ({ log }: Replica): number[] => [log.logStartOffset, log.localLogStartOffset, log.logEndOffset]
const nowhere = async () => false

replicaTest('only a leader copies, and a closed partition has no tasks and no copies', 'ab|c', async (replica) => {
  const { partition, log } = replica
  const tiered = replica.start('follower')
  assert.equal(tiered.segments, undefined)
  for (const [isLeader, expected] of [
    [false, ''],
    [true, '0-1 2-3 4-4'],
    [false, '0-1 2-3 4-4']
  ] as const) {
    partition.isLeader = isLeader
    tiered.onRole()
    await replica.write('d|')
    await replica.sleep(2 * INTERVAL_MS)
    assert.equal(replica.listed, expected)
  }
  assert.equal(log.state.copiedEndOffset, 5)
  const refreshing = tiered.refresh()
  tiered.close()
  await assert.rejects(refreshing, /not tiered/)
  await replica.sleep(2 * INTERVAL_MS)
  assert.equal(log.remote, undefined)
  assert.equal(log.state.copiedEndOffset, 0)
  assert.deepEqual(replica.warnings, [])
})

for (const change of [0, 1])
  replicaTest(`a running copy ${change ? 'ends with' : 'goes on within'} its leader epoch`, 'ab|c', async (replica) => {
    const tiered = replica.start('leader')
    before(replica.storage, 'copySegment', () => {
      replica.partition.leaderEpoch += change
      tiered.onRole()
    })
    await replica.sleep()
    assert.equal(replica.listed, '0-1')
    assert.deepEqual(replica.store.calls.copySegment, 1 + change)
  })

replicaTest('a new leader first reads what its predecessor has just copied', 'ab|c', async (replica) => {
  await (await replica.peer('ab|')).copier.copyAll()
  replica.start('leader')
  await replica.sleep()
  assert.equal(replica.listed, '0-1')
})

replicaTest(
  'lost leader epochs come back from the batches and the store, even after failures',
  'a^b|^cd|e^f',
  async (replica) => {
    await replica.tier()
    replica.log.replaceEpochs([])
    before(replica.log, 'read', away)
    before(replica.storage, 'fetchIndex', away)
    replica.start('follower')
    await replica.sleep(5000)
    assert.equal(epochs(replica), '0@0 1@1 2@2 3@5')
    assert.deepEqual(offsets(replica), [0, 4, 6])
  }
)

replicaTest('lost leader epochs do not come from the copies of another history', 'a^b|c', async (replica) => {
  for (const text of ['ab|', 'a^^b|', 'a^b|']) await replica.copyFromPeer(text)
  await replica.dropLocal()
  replica.log.replaceEpochs([])
  await replica.start('follower').refresh()
  assert.equal(epochs(replica), '0@0 1@1')
})

replicaTest(
  'earlier copies stay when the leader epochs and the metadata of the last copy are lost',
  'a|^b|cd|^e',
  async (replica) => {
    for (const index of [0, 1]) await replica.copier.copy(replica.log.state.segments[index])
    await replica.dropLocal()
    replica.log.replaceEpochs([])
    const tiered = replica.start('leader')
    await replica.sleep()
    await tiered.scrub()
    assert.deepEqual(offsets(replica), [0, 4, 5])
    assert.equal(replica.listed, '0-0 1-1')
    assert.deepEqual(tiered.status.lost, [span(2, 4)])
  }
)

replicaTest('a start offset that is older than the leader epochs follows them', 'a|b|cd|e', async (replica) => {
  for (const index of [0, 2]) await replica.copier.copy(replica.log.state.segments[index])
  await replica.dropLocal()
  replica.log.replaceEpochs([{ epoch: 0, startOffset: 2 }])
  await replica.start('follower').refresh()
  assert.deepEqual(offsets(replica), [2, 4, 5])
})

replicaTest(
  'a new leader skips the expired copies, and reports the missing copy after them',
  'ab|cd|ef|g',
  async (replica) => {
    for (const index of [0, 2]) await replica.copier.copy(replica.log.state.segments[index])
    await replica.dropLocal()
    await replica.setState(0, 'DELETE_SEGMENT_STARTED')
    const tiered = replica.start('leader')
    await replica.sleep()
    await tiered.scrub()
    assert.deepEqual(offsets(replica), [2, 6, 7])
    assert.deepEqual(tiered.status.lost, [span(2, 4)])
  }
)

for (const [deleted, expected] of [
  [[0], 2],
  [[1], 0],
  [[0, 1, 2], 4]
] as const)
  replicaTest(
    `a follower starts at ${expected} after the deletion of the copies ${deleted}`,
    'ab|cd|ef|g',
    async (replica) => {
      await replica.tier(4)
      for (const index of deleted) await replica.setState(index, 'DELETE_SEGMENT_STARTED')
      replica.start('follower')
      await replica.sleep()
      assert.deepEqual(offsets(replica), [expected, 4, 7])
      assert.deepEqual(replica.partition.events, expected > 0 ? ['woken'] : [])
    }
  )

replicaTest(
  'expired copies wait for the permission to delete, and for a store that responds',
  'ab|cd|e',
  async (replica) => {
    await replica.tier()
    replica.configure({ retentionBytes: 3 * 69 })
    replica.storeCheck.mayDelete = async () => false
    const tiered = replica.start('leader')
    await replica.sleep()
    assert.deepEqual(offsets(replica), [2, 4, 5])
    assert.equal(replica.listed, '0-1 2-3')
    assertFields(tiered.status, {
      deleteLagSegments: 1,
      deleteLagBytes: 138,
      remoteBytes: 276,
      retentionPercent: 100
    })
    replica.storeCheck.mayDelete = async () => true
    replica.store.conditions.isAway = true
    await replica.sleep(INTERVAL_MS)
    assert.equal(replica.listed, '0-1~ 2-3')
    assert.match(tiered.status.heldUp?.reason ?? '', /away/)
    replica.store.conditions.isAway = false
    await replica.sleep(5000)
    assert.equal(replica.listed, '2-3')
    assert.equal(replica.store.segments.size, 1)
    assert.equal(tiered.status.deleteLagSegments, 0)
  }
)

replicaTest('a deposed leader deletes no copy', 'ab|c', async (replica) => {
  await replica.tier()
  replica.log.advanceLogStartOffset(2)
  const tiered = replica.start('leader')
  before(replica.storeCheck, 'mayDelete', () => tiered.close())
  await replica.sleep()
  assert.equal(replica.listed, '0-1')
})

replicaTest('segments that cannot be copied expire after one interval', 'ab|c', async (replica) => {
  replica.storeCheck.checkBeforeCopy = away
  replica.configure({ retentionBytes: 1 })
  const tiered = replica.start('leader')
  await replica.sleep()
  assert.equal(replica.log.logStartOffset, 0)
  assert.equal(tiered.status.copyLagBytes, 138)
  await replica.sleep(INTERVAL_MS + 100)
  assert.equal(replica.log.logStartOffset, 2)
})

for (const [what, expected] of Object.entries({
  'is replaced': '0-1',
  'has no readable replacement': '0-1? 0-1',
  'finishes during the check': '0-1 0-1'
}))
  replicaTest(`an unfinished copy of a former leader that ${what} leaves ${expected}`, 'ab|c', async (replica) => {
    const former = await replica.peer('ab|')
    before(former.metadata, 'publish', away, 1)
    await assert.rejects(former.copier.copyAll(), /away/)
    await replica.tier()
    if (what.startsWith('has')) replica.lose(1)
    if (what.startsWith('finishes'))
      before(replica.storage, 'fetchSegment', () => replica.setState(0, 'COPY_SEGMENT_FINISHED'))
    replica.start('leader')
    await replica.sleep(9 * INTERVAL_MS)
    assert.equal(replica.listed, '0-1? 0-1')
    await replica.sleep(2 * INTERVAL_MS)
    assert.equal(replica.listed, expected)
  })

replicaTest('a slow copy that replaces a lost one is not deleted as unfinished', 'ab|c', async (replica) => {
  await replica.copier.copyAll()
  const bringBack = replica.lose(0)
  before(replica.storage, 'copySegment', () => {
    bringBack()
    return replica.sleep(3 * INTERVAL_MS)
  })
  const tiered = replica.start('leader')
  await tiered.scrub()
  await replica.sleep(1000)
  await tiered.checks.review(replica.signal)
  await replica.sleep(2 * INTERVAL_MS)
  assert.equal(replica.listed, '0-1 0-1?')
})

replicaTest(
  'a copy that cannot be replaced is reported, and keeps no earlier segment on the disk',
  'a|b|cd|e',
  async (replica) => {
    await replica.copier.copyAll()
    replica.lose(2)
    replica.storeCheck.checkLost = away
    const tiered = replica.start('follower')
    await tiered.scrub()
    for (const offset of [2, 1]) replica.log.remote?.offload(offset)
    await replica.sleep(3000)
    assert.deepEqual(offsets(replica), [0, 2, 5])
    assert.equal(tiered.status.heldUp?.reason, 'away')
  }
)

for (const role of ['leader', 'follower'] as const)
  replicaTest(`a ${role} scrubs the copies that it serves or can replace`, 'ab|cd|ef|g', async (replica) => {
    await replica.tier(4)
    const bringBack = replica.lose(0)
    replica.flip(2, 5)
    const tiered = replica.start(role)
    await replica.sleep()
    await replica.log.remote?.scrub(async () => {})
    assert.deepEqual(tiered.status.lost, role === 'leader' ? [span(0, 2)] : [])
    await replica.sleep()
    assert.equal(replica.listed, '0-1 2-3 4-5')
    assert.equal(replica.store.calls.copySegment, 4)
    assert.deepEqual(tiered.checks.isDoubted(replica.copies[0]), role === 'leader')
    bringBack()
    await replica.sleep(INTERVAL_MS + 1000)
    assert.deepEqual(tiered.status.lost, [])
  })

replicaTest(
  'a leader gives up only lost offsets that are named in full and that no replica has',
  'ab|cd|e',
  async (replica) => {
    await replica.copier.copy(replica.log.state.segments[0])
    await replica.dropLocal()
    const tiered = replica.start('leader')
    await replica.sleep()
    tiered.onGap()
    await replica.sleep()
    assert.deepEqual(tiered.status.lost, [span(2, 4)])
    await tiered.giveUp([span(0, 3)], nowhere)
    await tiered.giveUp([span(2, 4)], async () => true)
    before(replica.storage, 'copySegment', away)
    await assert.rejects(tiered.giveUp([span(2, 4)], nowhere), /away/)
    assert.equal(replica.listed, '0-1')
    await tiered.giveUp([span(0, 4)], nowhere)
    assert.equal(replica.listed, '0-1 2-3')
    assert.deepEqual(tiered.status.lost, [])
  }
)

replicaTest('a follower that has the records to be given up copies them again', 'ab|c', async (replica) => {
  await replica.copier.copyAll()
  replica.flip(0, 1)
  await replica.start('follower').giveUp([span(0, 2)], nowhere)
  await replica.sleep()
  assert.deepEqual(
    iterateBatches(replica.parts(0).get('log')!).map((batch) => batch.isValid() && batch.count),
    [1, 1]
  )
})

for (const [part, aborted, batches] of [
  ['log', ['2: 0-4'], ['2-2 in 0', '3-3 in 1', 'marker in 1', '5-5 in 1']],
  ['transaction', ['2: 0-2', '1: 1-3'], ['marker in 0', 'marker in 1', '4-5 in 1']]
] as const)
  replicaTest(
    `offsets that are given up without their ${part} object show no aborted record`,
    'yx|a^!Yx|!',
    async (replica) => {
      await replica.tier()
      replica.lose(1, part)
      const tiered = replica.start('leader')
      await tiered.checks.findEvidence(span(2, 6), replica.signal)
      await tiered.giveUp([span(2, 6)], nowhere)
      const parts = replica.parts(replica.copies.length - 1)
      const txns = await replica.log.remote?.abortedTransactions(0, 2)
      assert.deepEqual(
        txns?.map((txn) => `${txn.producerId}: ${txn.firstOffset}-${txn.lastOffset}`),
        aborted
      )
      assert.deepEqual(
        iterateBatches(parts.get('log')!).map(
          (each) =>
            `${each.isControl ? 'marker' : `${each.baseOffset}-${each.lastOffset}`} in ${each.partitionLeaderEpoch}`
        ),
        batches
      )
      assert.ok(
        parseProducerSnapshot(parts.get('producerSnapshot')!)?.some((entry) => entry.currentTxnFirstOffset === 5)
      )
      assert.equal(String(parts.get('leaderEpoch')), '0\n2\n0 0\n1 3\n')
      assert.equal(replica.copies.at(-1)?.maxTimestampMs, 1005)
    }
  )

for (const [role, text, expected] of [
  ['follower', 'a_^cd|^e', '0@0 1@1 2@4'],
  ['leader', 'a_^cd|^e', '0@0 1@2 2@4'],
  ['follower', 'a_^c^d|e', '0@0 1@2 2@3'],
  ['follower', 'abcd|^^e', '0@0 2@4']
] as const)
  replicaTest(`the ${role} of ${text} has the epochs ${expected} beside a copy of a^bcd`, text, async (replica) => {
    await replica.copyFromPeer('a^bcd|')
    replica.configure({}, { isCopying: false })
    before(replica.storage, 'fetchIndex', away)
    replica.start(role)
    await replica.sleep(2000)
    assert.equal(epochs(replica), expected)
  })

for (const [deleted, expected] of [
  [[], [0, 4, 4]],
  [[0], [2, 4, 4]],
  [
    [0, 1],
    [4, 4, 4]
  ]
])
  replicaTest(
    `an empty leader continues after the copies, of which ${deleted.length} have expired`,
    '',
    async (replica) => {
      await replica.copyFromPeer('ab|^cx|')
      for (const index of deleted) await replica.setState(index, 'DELETE_SEGMENT_STARTED')
      before(replica.partition, 'truncateFullyAndStartAt', away)
      const tiered = replica.start('elected')
      await replica.sleep(300)
      assert.equal(tiered.resumedEpoch, -1)
      assert.deepEqual(replica.partition.events, [])
      assert.equal(tiered.status.isLeader, true)
      await replica.sleep(1000)
      assert.deepEqual(offsets(replica), expected)
      assert.equal(tiered.resumedEpoch, 5)
      assert.deepEqual(replica.partition.events, ['leads'])
      assert.equal(replica.log.lastStableOffset, deleted.length < 2 ? 3 : 4)
    }
  )

const obstacles: Record<string, (replica: Replica, close: () => void) => unknown> = {
  'a later leader has copied': ({ partition }) => Object.assign(partition, { leaderEpoch: 1 }),
  'the producer snapshot is damaged': (replica) => replica.parts(0).get('producerSnapshot')?.fill(1),
  'the stored epochs are others': (replica) => replica.parts(0).set('leaderEpoch', Buffer.from('0\n1\n0 0\n')),
  'its epoch ends': ({ storage }, close) => before(storage, 'fetchIndex', close),
  'its log is torn': ({ log }) => {
    log.damage.permits = () => false
  }
}
for (const [what, cause] of Object.entries(obstacles))
  replicaTest(`an empty replica does not lead when ${what}`, '', async (replica) => {
    await replica.copyFromPeer('a^b|')
    const tiered = replica.start('elected')
    cause(replica, () => tiered.close())
    await replica.sleep()
    assert.deepEqual(offsets(replica), [0, 0, 0])
    assert.deepEqual(replica.partition.events, [])
  })

for (const [what, expected] of Object.entries({ kept: [0, 0, 1], truncated: [0, 2, 2] }))
  replicaTest(`an elected replica whose records are ${what} ends at ${expected[2]}`, 'a', async (replica) => {
    await replica.copyFromPeer('ab|')
    if (what === 'truncated') void replica.log.truncateTo(0)
    replica.start('elected')
    await replica.sleep(300)
    assert.deepEqual(offsets(replica), expected)
    assert.deepEqual(replica.partition.events, ['leads'])
  })

replicaTest(
  'a recreated log finds copies that the metadata has lost, and keeps its marker until then',
  '',
  async (replica) => {
    const { disk } = replica.world
    const marker = `${replica.log.path}/${RECREATED_LOG_FILE}`
    await (await replica.peer('ab|cd|')).copier.copyAll()
    replica.topic.batches.length = 2
    await disk.writeFileAtomic(marker, Buffer.alloc(0))
    before(replica.storage, 'findSegments', away)
    before(replica.topic, 'append', away)
    replica.start('elected')
    await replica.sleep(5000)
    await replica.metadata.catchUp(ID)
    assert.deepEqual([offsets(replica), replica.topic.end, await disk.exists(marker)], [[0, 4, 4], 4, false])
  }
)

replicaTest(
  'an empty leader continues after the last copy of the latest epoch, from its own start on',
  '',
  async (replica) => {
    for (const text of ['a^bc|', 'a^b|', 'abcd|']) await replica.copyFromPeer(text)
    for (const [offset, expected] of [
      [2, [2, 3, 3]],
      [4, [4, 4, 4]]
    ] as const) {
      await replica.log.truncateFullyAndStartAt(offset)
      const tiered = replica.start('elected')
      await replica.sleep()
      assert.deepEqual(offsets(replica), expected)
      tiered.close()
    }
  }
)

for (const [what, change, expected] of [
  ['its log is truncated', ({ log }: Replica) => log.truncateTo(3), '0@0 1@2'],
  ['its role ends', (_: Replica, close: () => void) => close(), '0@0 1@2'],
  [
    'they would hide its remote records',
    (replica: Replica) => replica.parts(1).set('leaderEpoch', Buffer.from('0\n1\n1 0\n')),
    '0@0 1@2'
  ],
  [
    'they begin after its own',
    (replica: Replica) => replica.parts(1).set('leaderEpoch', Buffer.from('0\n1\n1 1\n')),
    '0@0 1@1'
  ]
] as const)
  replicaTest(
    `a follower has ${expected} after reading the epochs of a copy when ${what}`,
    'a|_^cd',
    async (replica) => {
      await replica.copyFromPeer('a|^bcd|')
      await replica.dropLocal()
      const tiered = replica.start('follower')
      before(replica.storage, 'fetchIndex', () => change(replica, () => tiered.close()))
      await replica.sleep(2 * INTERVAL_MS)
      assert.deepEqual(epochs(replica), expected)
      assert.equal(replica.store.calls.fetchIndex, 1)
    }
  )

replicaTest(
  'epochs from the store are not put before a log that has changed, and come from finished copies',
  'a|^b|c',
  async (replica) => {
    await replica.copyFromPeer('a^^b|')
    await replica.setState(0, 'DELETE_SEGMENT_STARTED')
    await replica.tier()
    await replica.log.truncateTo(2)
    const tiered = replica.start('follower')
    await replica.sleep()
    replica.log.replaceEpochs([])
    before(replica.storage, 'fetchIndex', () => replica.log.state.filesMoved())
    await assert.rejects(tiered.refresh(), /has changed while/)
    before(replica.topic, 'endOffset', away)
    await assert.rejects(tiered.refresh(), /away/)
    await tiered.refresh()
    assert.equal(epochs(replica), '0@0 1@1')
  }
)

replicaTest(
  'a part of a copy is given up with its own markers, and not while the store is away',
  'xXxXxX|a',
  async (replica) => {
    await replica.tier()
    replica.flip(0, 3)
    const tiered = replica.start('leader')
    await replica.sleep()
    await tiered.checks.findEvidence(span(0, 6), replica.signal)
    before(replica.chunks, 'abortedTxns', away)
    await assert.rejects(tiered.giveUp([span(3, 4)], nowhere), /away/)
    await tiered.giveUp([span(3, 4)], nowhere)
    assert.equal(replica.listed, '0-5 3-3')
    assert.equal(replica.parts(1).get('transaction')?.length, 34)
    assert.ok(await tiered.checks.findEvidence(span(3, 4), replica.signal))
  }
)

replicaTest('the local retention wakes its task, which reports a failure and tries again', 'ab|c', async (replica) => {
  replica.log.advanceLogStartOffset(1)
  const tiered = replica.start('leader')
  await replica.sleep()
  before(replica.storage, 'fetchSegment', away)
  tiered.offload(2)
  await replica.sleep(200)
  assert.equal(tiered.status.heldUp?.reason, 'away')
  await replica.sleep(1000)
  assert.deepEqual(offsets(replica), [1, 2, 3])
})
