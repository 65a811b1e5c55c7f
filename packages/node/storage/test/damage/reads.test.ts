// Reads and searches of a log that is damaged, or that changes under them.
import assert from 'node:assert/strict'
import { ErrorCode } from '@odradek/protocol'
import { deleteOldSegments } from '../../src/index.ts'
import { diskError, encode, pathAt, type Replica, replicaTest } from './replica.ts'

const { NONE, CORRUPT_MESSAGE, KAFKA_STORAGE_ERROR, OFFSET_OUT_OF_RANGE } = ErrorCode
const read = async ({ log }: Replica, offset: number) => {
  const { errorCode, nextOffset } = await log.read(offset, { maxBytes: 1000, minOneBatch: true })
  return { errorCode, nextOffset }
}

const harms: Record<string, (replica: Replica) => unknown> = {
  'a lower offset': (replica) => replica.flip(3, { byte: 7 }),
  'a higher offset': (replica) => replica.flip(3, { byte: 6 }),
  'a length beyond the file': (replica) => replica.flip(2, { byte: 10 }),
  'a file that ends early': ({ node }) => node.storage.truncate(pathAt(2), 30),
  'an unreadable sector': ({ node }) => node.storage.failNext({ operation: 'read', path: /log$/ })
}
for (const [what, harm] of Object.entries(harms))
  replicaTest(`${what} fails a read and raises a suspicion`, 'ab|cd|e', async (replica) => {
    harm(replica)
    assert.deepEqual(await read(replica, 2), { errorCode: CORRUPT_MESSAGE, nextOffset: 2 })
    assert.equal(replica.suspicions, 1)
    assert.ok(replica.log.isWritable)
  })

replicaTest('the CRCs are checked for a reader that asks for one offset a fourth time', 'abc', async (replica) => {
  replica.flip(2)
  const codes: number[] = []
  for (const offset of [0, 1, 2, 2, 2, 2]) codes.push((await read(replica, offset)).errorCode)
  assert.deepEqual(codes, [NONE, NONE, NONE, NONE, NONE, CORRUPT_MESSAGE])
})

replicaTest('an index entry that points past its offset skips no record', 'abcd|e', async (replica) => {
  await replica.restart('clean', () =>
    replica.disk.writeFileAtomic(pathAt(0, '.index'), Buffer.from([0, 0, 0, 1, 0, 0, 0, 140]))
  )
  assert.equal(await replica.read(), 'abcde')
})

for (const indexIntervalBytes of [1, 4096])
  replicaTest(
    `reads and searches stop at damage, with an index interval of ${indexIntervalBytes}`,
    'abcde|f',
    async (replica) => {
      const { log } = replica
      const first = replica.segments[0].firstTimestamp
      const search = async (offset: number) => (await log.offsetForTimestamp(first + offset))?.offset
      for (const offset of [3, 2]) replica.flip(offset, { byte: 10 })
      await replica.inspect()

      assert.deepEqual(await read(replica, 0), { errorCode: NONE, nextOffset: 2 })
      assert.deepEqual(await read(replica, 2), { errorCode: CORRUPT_MESSAGE, nextOffset: 2 })
      assert.deepEqual(await read(replica, 4), { errorCode: NONE, nextOffset: 5 })

      assert.equal(await search(1), 1)
      assert.equal(await search(3), 2, 'the record may be anywhere in the damaged range')
      assert.equal(await search(5), 5)
      for (const offset of [3, 4]) {
        log.advanceLogStartOffset(offset)
        assert.equal(await search(0), offset)
      }
    },
    { indexIntervalBytes }
  )

replicaTest(
  'the outcome of a transaction is not guessed across a hole or before a replay',
  'x!x|~|a',
  async (replica) => {
    await replica.restart('clean', () => replica.remove(3))
    const { log } = replica
    assert.deepEqual(await log.abortedTransactions(0, 2), [], 'before the open transaction')
    assert.deepEqual(await log.abortedTransactions(4, 5), [], 'after the hole')
    await assert.rejects(replica.aborted(), /at offset 2 is in a missing segment/)

    await replica.restart('clean', () => replica.remove(4, ['.snapshot']).then(() => replica.remove(5, ['.snapshot'])))
    await assert.rejects(async () => replica.log.abortedTransactions(4, 5), /unknown until its repair/)
  }
)

replicaTest(
  'a transaction index that vanishes is built again, and one that cannot be read is an error',
  'x~|a',
  async (replica) => {
    await replica.restart()
    replica.node.storage.failNext({ operation: 'read', path: /txnindex/ })
    await assert.rejects(replica.aborted(), { code: 'EIO' })
    await replica.remove(0, ['.txnindex'])
    assert.equal(await replica.aborted(), '0-1')
  }
)

for (const [what, change, [errorCode, nextOffset]] of [
  ['a truncation before it', ({ log }: Replica) => log.truncateTo(0), [OFFSET_OUT_OF_RANGE, 1]],
  ['a truncation to it', ({ log }: Replica) => log.truncateTo(1), [NONE, 1]],
  ['a truncation after it', ({ log }: Replica) => log.truncateTo(2), [NONE, 2]],
  ['the retention', ({ log }: Replica) => deleteOldSegments(log), [OFFSET_OUT_OF_RANGE, 1]],
  ['the end of its log', ({ log }: Replica) => log.abandon(), [KAFKA_STORAGE_ERROR, 1]],
  ['a failed disk', () => {}, [KAFKA_STORAGE_ERROR, 1]]
] as const)
  replicaTest(
    `a read that fails during ${what} has the result of a later one`,
    'abc|d',
    async (replica) => {
      replica.before({ operation: 'read', path: /log$/ }, async () => {
        await change(replica)
        throw diskError('EBADF')
      })

      assert.deepEqual(await read(replica, 1), { errorCode, nextOffset }, 'the read that fails')
      assert.deepEqual(await read(replica, 1), { errorCode, nextOffset }, 'a later read')
      assert.equal(replica.halts, what === 'a failed disk' ? 1 : 0)
      assert.equal(replica.suspicions, 0)
    },
    { retentionBytes: 1 }
  )

replicaTest(
  'searches by time see unwritten records, and segments whose indexes are not loaded or lost',
  'ab|cd|',
  async (replica) => {
    const first = replica.segments[0].firstTimestamp
    await replica.segments[2].file.create()
    await replica.restart('clean', () => replica.remove(2, ['.timeindex']))
    assert.equal((await replica.log.offsetOfMaxTimestamp())?.offset, 3)
    await replica.restart()
    assert.equal((await replica.log.offsetForTimestamp(first + 1))?.offset, 1)
    await replica.log.offsetOfMaxTimestamp()
    replica.append('e')
    const found = await Promise.all([replica.log.offsetForTimestamp(first + 4), replica.log.offsetOfMaxTimestamp()])
    assert.deepEqual(
      found.map((each) => each?.offset),
      [4, 4]
    )
  }
)

replicaTest(
  'aborted transactions across segments are known after all indexes were removed',
  'x|~y|~',
  async (replica) => {
    await replica.restart('clean', () => Promise.all(replica.files(/index$/).map((path) => replica.disk.unlink(path))))
    assert.equal(await replica.aborted(), '0-1 2-3')
  }
)

replicaTest(
  'a crash right after a roll keeps the indexes of a segment that was synced before',
  'ax~',
  async (replica) => {
    // The checkpoint is at the end of the segment, whose indexes the recovery keeps in memory.
    await replica.restart('recover')
    await replica.restart('kill', async () => {
      await replica.disk.writeFileAtomic(pathAt(0, '.index'), Buffer.alloc(0))
      await replica.disk.writeFileAtomic(pathAt(0, '.timeindex'), Buffer.alloc(0))
      await replica.remove(0, ['.txnindex'])
      await replica.disk.writeFileAtomic(pathAt(3), encode('___b')[0])
    })
    assert.deepEqual([await replica.read(), await replica.aborted()], ['ax~b', '1-2'])
    const { maxTimestamp } = replica.segments[1]
    assert.equal((await replica.log.offsetForTimestamp(maxTimestamp - 3))?.offset, 0)
  }
)

for (const crash of ['kill', 'power-loss'] as const)
  replicaTest(`a ${crash} leaves no damage in a segment that ends at the recovery point`, 'ax~', async (replica) => {
    await replica.restart('recover')
    await replica.restart(crash, () => replica.disk.writeFileAtomic(pathAt(3), Buffer.alloc(0)))
    // The next startup trusts the files that this one has left.
    await replica.write('b')
    await replica.restart('clean')
    await replica.inspect()
    assert.deepEqual(replica.segments[0].damage, [])
    assert.deepEqual([await replica.read(), await replica.aborted()], ['ax~b', '1-2'])

    await replica.restart('recover', () => replica.remove(0, ['.timeindex']))
    await replica.inspect()
    assert.equal(replica.segments[0].damage.length, 1)
  })

for (const [what, position] of Object.entries({ version: 0, 'first offset': 16 }))
  replicaTest(`a transaction index with a damaged ${what} is built again`, 'x~|a', async (replica) => {
    const { storage } = replica.node
    const intact = Buffer.from(storage.peek(pathAt(0, '.txnindex')))
    await replica.restart('clean', () => storage.flipBit(pathAt(0, '.txnindex'), position))
    assert.equal(await replica.aborted(), '0-1')
    assert.deepEqual(storage.peek(pathAt(0, '.txnindex')), intact)
  })

replicaTest('a truncation does not follow an index entry that points past its offset', 'abcd|e', async (replica) => {
  await replica.restart('clean', () =>
    replica.disk.writeFileAtomic(pathAt(0, '.index'), Buffer.from([0, 0, 0, 1, 0, 0, 0, 210]))
  )
  await replica.log.truncateTo(1)
  await replica.write('f')
  assert.equal(await replica.read(), 'af')
})

for (const path of [/0\.index$/, /0\.timeindex$/])
  for (const operation of ['write', 'sync'] as const)
    replicaTest(
      `reads go on when a full disk fails the ${operation} of a rebuilt ${path}`,
      'abc|d',
      async (replica) => {
        await replica.restart('clean', () => replica.remove(0, ['.index']))
        replica.node.storage.failNext({ operation, path, code: 'ENOSPC', times: 2 })
        assert.deepEqual(await read(replica, 2), { errorCode: NONE, nextOffset: 3 })
        assert.equal(replica.log.directory.isOffline, false)
        await assert.rejects(replica.write('e'), { code: 'ENOSPC' })
        assert.deepEqual(replica.files(path), [])
        await replica.restart('kill')
        assert.equal((await replica.log.offsetForTimestamp(1))?.offset, 0)
        assert.equal(await replica.read(), 'abcde')
      }
    )
