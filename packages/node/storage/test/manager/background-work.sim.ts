// Scheduled jobs and moves beside disks that fail, fill up or hang.
import assert from 'node:assert/strict'
import { deleteOldSegments } from '../../src/index.ts'
import { BEFORE_SWAP, COMPACT, diskError, pathAt, type Replica, replicaTest, span } from '../damage/replica.ts'
import { createLog } from '../support.ts'

const fail = (code: string, path?: string) => () => Promise.reject(diskError(code, path))
const states = ({ manager }: Replica) =>
  manager
    .directories()
    .map(({ isOffline }) => (isOffline ? 'offline' : 'online'))
    .join()

for (const [what, cause, state] of [
  ['a failed disk', fail('EROFS'), 'offline'],
  ['a full disk', fail('ENOSPC'), 'readOnly'],
  ['a missing segment', fail('ENOENT', pathAt(0)), 'online'],
  ['a truncation', ({ log }: Replica) => log.truncateFullyAndStartAt(9).then(fail('EBADF')), 'online'],
  ['a deletion', ({ log }: Replica) => log.abandon().then(fail('EBADF')), 'online']
] as const)
  replicaTest(
    `a check of the retention that fails by ${what} leaves the directory ${state}`,
    'ab|c',
    async (replica) => {
      // Without its time index, the age of the first segment must be read from its batches.
      await replica.restart('clean', () => replica.remove(0, ['.timeindex']))
      const failure = Promise.withResolvers<void>()
      replica.before({ operation: 'read', path: /0\.log$/ }, () => cause(replica).finally(failure.resolve))
      replica.manager.start()
      await failure.promise
      await replica.sleep(1)

      assert.equal(replica.log.directory.state, state)
      assert.equal(replica.halts, state === 'offline' ? 1 : 0, 'a node halts with its last directory')
    },
    { retentionMs: 1e15 }
  )

replicaTest('high watermarks that a full disk has refused are written when it has room', 'ab', async (replica) => {
  replica.node.storage.failNext({ operation: 'write', path: /replication/, code: 'ENOSPC' })
  replica.manager.start()
  await replica.sleep(16_000)
  await replica.restart('kill')
  assert.equal(replica.log.highWatermark, 2)
})

replicaTest(
  'a full directory accepts records again with a margin, and after a write has worked',
  '',
  async (replica) => {
    const { manager, log, node } = replica
    manager.start()
    node.storage.failNext({ operation: 'write', path: /probe/, code: 'EDQUOT' })
    const seen: boolean[] = []
    for (const freeBytes of [1000, 999, 1100, 1100, 1101, 1101]) {
      manager.space = async () => ({ freeBytes, totalBytes: 20_000 })
      await replica.sleep(seen.length === 0 ? 2000 : 5000)
      seen.push(log.isWritable)
    }
    assert.deepEqual(seen, [true, false, false, false, false, true])
    assert.deepEqual(replica.files(/probe/), [])
  }
)

replicaTest(
  'a hanging directory holds up the retention of no other, which needs no cleaner',
  'a',
  async (replica) => {
    await replica.addDirectory()
    const { manager, log, node } = replica
    replica.log = await createLog(manager, replica.config, 'second')
    node.storage.stall(100_000, '/data')
    manager.updateSettings({ retentionCheckMs: 1000, cleaner: { ...manager.settings.cleaner, isEnabled: false } })
    manager.start()
    for (const expected of [1, 2]) {
      await replica.write('b')
      await replica.sleep(2000)
      log.directory.setStalled(true)
      await replica.sleep(500)
      assert.equal(replica.log.logStartOffset, expected)
    }
  },
  { ...COMPACT, retentionBytes: 0 }
)

replicaTest(
  'a stop waits for running jobs and begins none, and a job that rejects halts the node',
  '',
  async (replica) => {
    const { jobs } = replica.manager.node
    const ran: number[] = []
    const add = (ms: number) => jobs.after(ms, () => replica.sleep(1000).then(() => void ran.push(ms)))
    jobs.after(0, fail('bug'))
    for (const ms of [0, 50]) add(ms)
    await replica.sleep(10)
    await replica.manager.shutdown({ clean: false })
    assert.deepEqual(ran, [0])
    add(1)
    await replica.sleep(2000)
    assert.deepEqual(ran, [0])
    assert.equal(replica.halts, 1)
  }
)

replicaTest(
  'a stop does not wait for a throttled cleaner',
  'aaaaaaaa|b',
  async (replica) => {
    const { manager } = replica
    manager.updateSettings({ cleaner: { ...manager.settings.cleaner, backoffMs: 10, maxBytesPerSecond: 100 } })
    manager.start()
    await replica.sleep(8000)
    await replica.restart()
    assert.equal(await replica.read(), 'aaaaaaaab')
  },
  COMPACT
)

replicaTest('a deleted folder keeps its files until its new name is synced', 'a', async (replica) => {
  await replica.manager.delete(replica.log.topicPartition)
  replica.node.storage.failNext({ operation: 'syncDir', path: /^.data$/ })
  await replica.sleep(61_000)
  assert.equal(replica.files(/-delete\/.*log$/).length, 1)
  assert.equal(states(replica), 'offline')
})

const obstacles: Record<string, (replica: Replica) => unknown> = {
  'a damaged batch': (replica) => replica.flip(1),
  'too little room': ({ manager }) => manager.liveDirectories[1].setRoom(100),
  'a full disk': ({ node }) => node.storage.failNext({ operation: 'write', path: /future.*log$/, code: 'ENOSPC' }),
  'no room for its folder': ({ node }) =>
    node.storage.failNext({ operation: 'write', path: /future.*metadata/, code: 'ENOSPC' }),
  'no room for its start offset': ({ node }) =>
    node.storage.failNext({ operation: 'write', path: /other.log-start/, code: 'ENOSPC' }),
  'a disk that fills before its last records': (replica) =>
    replica.before(BEFORE_SWAP, () => {
      replica.append('d')
      replica.manager.liveDirectories[1].setReadOnly('it is full')
    })
}
for (const [what, cause] of Object.entries(obstacles))
  replicaTest(`a move that meets ${what} leaves the log where it is, and no copy`, 'abc', async (replica) => {
    await replica.addDirectory()
    const { log, manager } = replica
    log.advanceLogStartOffset(1)
    await log.whenIdle()
    cause(replica)
    await replica.move().catch(({ code }) => assert.equal(code, 'ENOSPC'))
    const left = manager.liveDirectories.map(({ logs, inTransit }) => logs.size + inTransit.size)
    assert.equal(log.directory.path, '/data')
    assert.equal(log.isWritable, true)
    assert.deepEqual(left, [1, 0])
    assert.deepEqual(replica.files(/future|-delete/), [])
  })

for (const [what, change, expected] of [
  ['grows', (replica: Replica) => replica.append('d'), 'abcd'],
  ['grows beyond its tail', (replica: Replica) => replica.write('d'), 'abcd'],
  ['replaces records', (replica: Replica) => replica.log.truncateTo(2).then(() => replica.write('ef')), 'aef'],
  ['starts anew', (replica: Replica) => replica.log.truncateFullyAndStartAt(9).then(() => replica.write('g')), 'g']
] as const)
  replicaTest(`a log that ${what} just before the end of its move arrives as ${expected}`, 'zabc', async (replica) => {
    await replica.addDirectory()
    replica.log.advanceLogStartOffset(1)
    replica.before(BEFORE_SWAP, () => change(replica))
    await replica.move()
    await replica.sleep(61_000)
    assert.deepEqual(replica.files(/data.topic/), [])
    await replica.restart('power-loss')
    assert.equal(await replica.read(), expected)
  })

replicaTest('two requests for one move make one copy', 'abc', async (replica) => {
  await replica.addDirectory()
  const { manager, log } = replica
  await Promise.all([1, 2].map(() => manager.move(log.topicPartition, '/other')))
  assert.equal(manager.liveDirectories[1].logs.size, 1)
  await Promise.all([1, 2].map(() => manager.move(log.topicPartition, '/data')))
  assert.equal(log.directory.path, '/data')
  assert.deepEqual(replica.files(/other.topic/), [])
})

replicaTest(
  'a tiered log moves with the producers and epochs of its remote records',
  'x|^a|b',
  async (replica) => {
    await replica.addDirectory()
    const { log } = replica
    log.state.copied(2)
    replica.before({ operation: 'read', path: /0\.log$/ }, () => deleteOldSegments(log, { unwanted: [span(0, 2)] }))
    await replica.move()
    await replica.restart()
    assert.equal(replica.log.directory.path, '/other')
    assert.equal(await replica.read(), '??b')
    assert.equal(replica.epochs, '0@0 1@1')
    assert.equal(replica.log.lastStableOffset, 0)
  },
  {
    isRemoteStorageEnabled: true,
    tier: { isCopying: true, localRetentionMs: -1, localRetentionBytes: 1, copyLagMs: 0, copyLagBytes: 0 }
  }
)

replicaTest(
  'a moved log has its epochs, and does not fail with the directory that it has left',
  'a^b',
  async (replica) => {
    await replica.addDirectory()
    const { log, manager } = replica
    log.assignEpoch(5, 2)
    await replica.move()
    assert.deepEqual(
      manager.liveDirectories.map(({ logs, departed }) => [logs.size, departed.size]),
      [
        [0, 1],
        [1, 0]
      ]
    )
    manager.liveDirectories[0].fail(diskError('EIO'), 'a write')
    assert.equal(log.isWritable, true)
    assert.equal(String(replica.node.storage.peek(`${log.path}/leader-epoch-checkpoint`)), '0\n3\n0 0\n1 1\n5 2\n')
  }
)
