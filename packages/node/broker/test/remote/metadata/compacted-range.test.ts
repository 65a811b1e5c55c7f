// Replicas that have compacted different parts of a log before it was tiered (O4).
import assert from 'node:assert/strict'
import { addSuccessors, NO_SUCCESSORS } from '@odradek/storage'
import { away, before, ID, offsetsIn, type Replica, replicaTest } from '../replica.ts'

/** Records that the log is compacted below `endOffset`, and lacks tombstones or markers below `removedOffset`. */
function compact(
  replica: Replica,
  { endOffset, removedOffset = 0 }: { endOffset: number; removedOffset?: number }
): Replica {
  const { state } = replica.log
  state.setSuccessors(addSuccessors(NO_SUCCESSORS, endOffset, state.epochs))
  state.setRemovals({ endOffset: removedOffset, id: 1 })
  return replica
}

async function upload(replica: Replica): Promise<string> {
  await replica.metadata.catchUp(ID)
  await replica.copier.copyAll()
  return replica.listed
}

async function deleteLocal(replica: Replica, wantedOffset: number): Promise<number> {
  replica.configure({}, { isCopying: false })
  await upload(replica)
  replica.configure({})
  replica.offload.wantedOffset = wantedOffset
  await replica.offload.deleteWanted()
  return replica.log.localLogStartOffset
}

/** The offsets of the batches that the replica serves, and the aborted transactions that it lists for them. */
async function serve(replica: Replica): Promise<{ offsets: number[]; aborted: string[] }> {
  const tiered = replica.start('follower')
  const remote = replica.log.remote ?? assert.fail()
  const offsets: number[] = []
  for (let offset = 0; offset < replica.log.localLogStartOffset;) {
    const read = await remote.read(offset, { maxBytes: 1, minOneBatch: true })
    offsets.push(...offsetsIn(read))
    offset = read.nextOffset
  }
  const txns = await remote.abortedTransactions(0, replica.log.localLogStartOffset)
  tiered.close()
  return { offsets, aborted: txns.map(({ firstOffset, lastOffset }) => `${firstOffset}-${lastOffset}`) }
}

replicaTest('a replica does not upload records that the uploader has compacted away', 'ax|Xb|c', async (replica) => {
  await upload(compact(await replica.peer('a_|Xb|c'), { endOffset: 4 }))
  assert.equal(await deleteLocal(replica, 4), 4)
  assert.equal(replica.listed, '0-1 2-3')
  assert.deepEqual(await serve(replica), { offsets: [0, 2, 3], aborted: [] })
})

replicaTest('an unclean leader keeps a value whose successor it lacks', 'kb|^c|d', async (replica) => {
  await upload(compact(await replica.peer('k_|b'), { endOffset: 3 }))
  await upload(replica)
  assert.equal(await deleteLocal(replica, 2), 2)
  assert.deepEqual((await serve(replica)).offsets, [0, 1])
})

for (const [what, own, other, removedOffset] of [
  ['a tombstone', 'a_|b|_c|d', 'av|b|t', 4],
  ['a transaction and its marker', 'a_|b|_c|d', 'ax|bX|c', 4],
  ['an aborted record', 'a_|b|Xc|d', 'ax|b|X', 0]
] as const)
  replicaTest(`a leader that has removed ${what} does not continue the copies of another`, own, async (replica) => {
    const peer = await replica.peer(other)
    // The other broker's clock is ahead.
    peer.node.clockOffsetMs += 3_600_000
    await upload(peer)
    compact(replica, { endOffset: Math.max(2, removedOffset), removedOffset })
    if (!other.includes('X|')) assert.equal(await deleteLocal(replica, 3), 0)

    await upload(replica)
    assert.equal(await deleteLocal(replica, 5), 5)
    assert.deepEqual(await serve(replica), { offsets: removedOffset > 0 ? [0, 2, 4] : [0, 2, 3, 4], aborted: [] })
  })

replicaTest('a leader uploads its own compacted segments once', 'a_|b|_c|d', async (replica) => {
  assert.equal(await upload(compact(replica, { endOffset: 5, removedOffset: 4 })), '0-1 2-2 3-4')
})

replicaTest(
  'the segments before a removed tombstone are deleted together with its own',
  'a_|_b|c|d',
  async (replica) => {
    await replica.copyFromPeer('av|tb|c|')
    compact(replica, { endOffset: 4, removedOffset: 3 })
    assert.equal(await deleteLocal(replica, 2), 0)
    assert.equal(await deleteLocal(replica, 4), 4)
  }
)

replicaTest(
  'the store gives the outcome of a remote record that the replica has compacted away',
  'a_|b|X|c',
  async (replica) => {
    await replica.copyFromPeer('ax|b|X|')
    compact(replica, { endOffset: 2 })
    await replica.dropLocal(2)
    assert.deepEqual(await serve(replica), { offsets: [0, 1], aborted: ['1-3'] })
  }
)

replicaTest('a replica that replaces a lost copy uploads its tombstones too', 'av|tb|c', async (replica) => {
  await upload(compact(await replica.peer('a_|_b|c'), { endOffset: 4, removedOffset: 3 }))
  await replica.metadata.catchUp(ID)
  replica.lose(0)
  assert.equal(await deleteLocal(replica, 4), 4)
  assert.deepEqual((await serve(replica)).offsets, [0, 1, 2, 3])
})

replicaTest('readers ignore a second upload that has not passed the first', 'a_|b|_c|d', async (replica) => {
  await upload(compact(replica, { endOffset: 4, removedOffset: 4 }))
  const peer = await replica.peer('av|b|tc|d')
  await peer.copier.supersede(3)
  assert.equal(await deleteLocal(replica, 5), 5)
  assert.deepEqual((await serve(replica)).offsets, [0, 2, 4])
})

replicaTest('a replica that ends before the tombstones does not replace a lost copy', 'av|b|', async (replica) => {
  await upload(compact(await replica.peer('a_|b|_c|d'), { endOffset: 4, removedOffset: 4 }))
  await replica.metadata.catchUp(ID)
  replica.lose(0)
  await assert.rejects(replica.offload.secureAll(0), /may have deleted keys or aborted records/)
  assert.equal(replica.listed, '0-1 2-2 3-4')
})

replicaTest('a lost copy is replaced only after the later tombstones are uploaded', 'av|b|tc|d', async (replica) => {
  await upload(compact(await replica.peer('a_|b|_c|d'), { endOffset: 4, removedOffset: 4 }))
  await replica.metadata.catchUp(ID)
  replica.lose(0)
  before(replica.storage, 'copySegment', away, 1)
  await assert.rejects(deleteLocal(replica, 5), /away/)
  assert.equal(await deleteLocal(replica, 5), 5)
  assert.deepEqual((await serve(replica)).offsets, [0, 1, 2, 3, 4])
})

replicaTest('an older copy does not stand in for a lost one that was compacted', 'a_|b|_c|d', async (replica) => {
  await replica.copyFromPeer('av|')
  await upload(compact(replica, { endOffset: 4, removedOffset: 4 }))
  replica.lose(replica.copies.findIndex(({ compaction }) => compaction !== undefined))
  // The first round replaces the lost copy.
  assert.equal(await deleteLocal(replica, 5), 0)
  assert.equal(await deleteLocal(replica, 5), 5)
  assert.deepEqual((await serve(replica)).offsets, [0, 2, 4])
})

replicaTest('a reader lists no aborted transaction whose marker it does not send', 'a_|_b|c|d', async (replica) => {
  await upload(compact(replica, { endOffset: 5, removedOffset: 5 }))
  await (await replica.peer('ax|Xb|c|d')).copier.supersede(4)
  assert.equal(await deleteLocal(replica, 5), 5)
  assert.deepEqual(await serve(replica), { offsets: [0, 3, 4], aborted: [] })
})
