// A move that meets a deletion, a failure or a stop, and what a stop leaves behind.
import assert from 'node:assert/strict'
import { watchOpenFiles } from '@odradek/testkit'
import { deleteOldSegments } from '../../src/index.ts'
import { BEFORE_SWAP, diskError, type Replica, replicaTest, span, TIERED } from '../damage/replica.ts'
import type { DiskCall } from '../hooked-disk.ts'
import { createLog, logConfig, TOPIC_ID } from '../support.ts'

const states = ({ manager }: Replica) =>
  manager.directories().map(({ isOffline }) => (isOffline ? 'offline' : 'online'))

/** The copy has the first segment, and waits for its throttle. */
async function beginMove(replica: Replica): Promise<void> {
  await replica.addDirectory()
  replica.manager.updateSettings({ moveMaxBytesPerSecond: 1 })
  await replica.manager.move(replica.log.topicPartition, '/other')
  await replica.sleep(200)
}

for (const [what, cause] of Object.entries<(replica: Replica) => unknown>({
  'cannot be renamed': ({ node }) => node.storage.failNext({ operation: 'rename', path: /other.*-delete/ }),
  'cannot be synced': ({ node }) => node.storage.failNext({ operation: 'syncDir', path: /^.other$/ }),
  'is offline': ({ manager }) => manager.liveDirectories[1].fail(diskError('EIO'), 'a write')
}))
  replicaTest(`a deleted log whose copy ${what} does not come back in a new topic`, 'a|b', async (replica) => {
    await beginMove(replica)
    const { manager, log, config } = replica
    cause(replica)
    await manager.delete(log.topicPartition)
    const next = await manager.create(log.topicPartition, {
      topicId: 'AAAAAAAAAAAAAAAAAAAAAg',
      config,
      directory: '/data'
    })
    assert.equal(next.logEndOffset, 0)
    assert.deepEqual(states(replica), ['online', 'offline'])
    assert.equal(replica.files(/other.*log$/).length, 1)
  })

for (const index of [0, 1])
  replicaTest(
    `a move ends when the directory of its ${index ? 'copy' : 'log'} fails, and keeps both folders`,
    'a|b',
    async (replica) => {
      await beginMove(replica)
      const { manager, log } = replica
      manager.liveDirectories[index].fail(diskError('EIO'), 'a write')
      await replica.sleep(2000)
      assert.equal(manager.isMoving(log), false)
      assert.equal(log.path, '/data/topic-0')
      assert.equal(manager.liveDirectories.length, 1)
      assert.equal(replica.files(/future.*log$/).length, 1)
    }
  )

replicaTest('a move that is cancelled during its swap is followed by a move back', 'ab', async (replica) => {
  await replica.addDirectory()
  const { manager, log } = replica
  const back = Promise.withResolvers<void>()
  replica.before({ operation: 'rename', path: /-future$/ }, () =>
    back.resolve(manager.move(log.topicPartition, '/data'))
  )
  await replica.move()
  await back.promise
  await manager.whenMoved(log.topicPartition)
  assert.equal(log.path, '/data/topic-0')
  assert.equal(await replica.read(), 'ab')
  assert.deepEqual(states(replica), ['online', 'online'])
})

replicaTest('a move that is cancelled just before its swap does not happen', 'ab', async (replica) => {
  await replica.addDirectory()
  const { manager, log } = replica
  log.advanceLogStartOffset(1)
  replica.before(BEFORE_SWAP, () => void manager.move(log.topicPartition, '/data'))
  await replica.move()
  assert.equal(log.path, '/data/topic-0')
})

replicaTest(
  'a move is refused for a topic whose name leaves no room, and for a folder that cannot be written',
  'a',
  async (replica) => {
    const long = await createLog(replica.manager, replica.config, 't'.repeat(240))
    await replica.addDirectory()
    await assert.rejects(replica.manager.move(long.topicPartition, '/other'), /name would be too long/)
    replica.node.storage.failNext({ operation: 'write', path: /future.*metadata/, code: 'ENOSPC' })
    await assert.rejects(replica.move(), { code: 'ENOSPC' })
  }
)

for (const isFull of [false, true])
  replicaTest(
    `records that arrive while both writers pause ${isFull ? 'stay beside a full copy' : 'are written in the new folder'}`,
    'za',
    async (replica) => {
      await replica.addDirectory()
      const { manager, log } = replica
      log.advanceLogStartOffset(1)
      // The copy syncs `b` while the writer of the log pauses, and `c` arrives meanwhile.
      replica.before(BEFORE_SWAP, () => {
        replica.append('b')
        replica.before({ operation: 'sync', path: /future.*log$/ }, () => {
          replica.append('^c')
          if (isFull) manager.liveDirectories[1].setReadOnly('it is full')
        })
      })
      await replica.move()
      await log.flush()
      await replica.restart('power-loss')

      assert.equal(replica.log.directory.path, isFull ? '/data' : '/other')
      assert.equal(await replica.read(), 'abc')
      assert.equal(replica.epochs, '0@1 1@3')
      assert.deepEqual(replica.files(/future/), [])
    },
    { segmentBytes: 100 }
  )

replicaTest('a log that becomes tiered during its move arrives with its open transaction', 'a|x|b', async (replica) => {
  await beginMove(replica)
  const { log, manager } = replica
  replica.config = { ...replica.config, ...TIERED }
  log.updateConfig(replica.config)
  log.state.copied(2)
  await deleteOldSegments(log, { unwanted: [span(0, 2)] })
  await manager.whenMoved(log.topicPartition)
  await replica.restart('kill')
  assert.equal(replica.log.directory.path, '/other')
  assert.equal(replica.log.lastStableOffset, 1)
})

const slowSteps: Record<string, [call: DiskCall, begin: (replica: Replica) => Promise<unknown>]> = {
  'the start of a move': [{ operation: 'mkdir' }, (replica) => replica.move()],
  'the swap of a move': [{ operation: 'rename', path: /-future$/ }, (replica) => replica.move()],
  'a deletion': [{ operation: 'rename' }, ({ manager, log }) => manager.delete(log.topicPartition)],
  'a truncation': [{ operation: 'truncate' }, ({ log }) => log.truncateTo(1)],
  'a write': [{ operation: 'write', path: /log$/ }, async (replica) => replica.append('c')]
}
for (const [what, [call, begin]] of Object.entries(slowSteps))
  for (const clean of [true, false])
    replicaTest(
      `a ${clean ? 'clean' : 'hasty'} stop waits for ${what}, and nothing touches the disk after it`,
      'ab',
      async (replica) => {
        const openFiles = watchOpenFiles(replica.disk, /topic-0/)
        await replica.addDirectory()
        const { manager, node, log } = replica
        replica.before(call, () => replica.sleep(5000))
        const work = begin(replica)
        await replica.sleep(1000)
        await manager.shutdown({ clean })
        const late: string[] = []
        node.storage.submit = ({ operation, path }) => void late.push(`${operation} ${path}`)
        await replica.sleep(100_000)
        assert.deepEqual(late, [])
        assert.deepEqual(openFiles(), [])
        assert.deepEqual(replica.files(/cleanshutdown/).length, clean ? 2 : 0)
        assert.equal(log.tail.firstOffset, Infinity)
        await work
      }
    )

replicaTest('the epoch of a clean stop counts only while every directory has its checkpoints', 'a', async (replica) => {
  await replica.addDirectory()
  for (const [lost, expected] of [
    [/^$/, 7],
    [/other.recovery-point/, -1],
    [/other.*cleanshutdown/, -1]
  ] as const) {
    await replica.manager.shutdown({ clean: true, brokerEpoch: 7 })
    for (const path of replica.files(lost)) await replica.disk.unlink(path)
    await replica.start()
    assert.equal(replica.manager.previousBrokerEpoch, expected)
  }
})

replicaTest('an offline directory without logs gets no mark of a clean stop', '', async (replica) => {
  await replica.addDirectory()
  replica.manager.liveDirectories[1].fail(diskError('EIO'), 'a write')
  await replica.manager.shutdown({ clean: true })
  assert.deepEqual(replica.files(/cleanshutdown/), ['/data/.kafka_cleanshutdown'])
})

replicaTest(
  'a metadata log is refused in a failed directory, and beside one in another directory',
  '',
  async ({ manager, node, disk }) => {
    const open = () => manager.openMetadataLog('/metadata', logConfig(), TOPIC_ID)
    node.storage.failNext({ operation: 'lock' })
    await assert.rejects(open, { code: 'STORAGE_NO_DIRECTORY' })
    await disk.mkdir('/data/__cluster_metadata-0')
    await assert.rejects(open, { code: 'STORAGE_METADATA_ELSEWHERE' })
  }
)

replicaTest(
  'partitions of one topic move, are deleted and keep their checkpoints each by itself',
  'abc',
  async (replica) => {
    for (const partition of [1, 2]) {
      replica.log = await createLog(replica.manager, replica.config, 'topic', partition)
      await replica.write('abcd')
      replica.log.advanceLogStartOffset(partition)
    }
    await replica.addDirectory()
    const { manager } = replica
    const all = [0, 1, 2].map((partition) => ({ topic: 'topic', partition }))
    await Promise.all([
      ...all.map((each) => manager.move(each, '/other')),
      manager.delete(all[0]),
      manager.move(all[1], '/data')
    ])
    await manager.whenMoved(all[2])
    await replica.restart('kill')
    assert.deepEqual(
      all
        .map((each) => replica.manager.get(each))
        .map((log) => [log?.directory.path, log?.logStartOffset, log?.logEndOffset]),
      [
        ['/data', 0, 0],
        ['/data', 1, 4],
        ['/other', 2, 4]
      ]
    )
  }
)

replicaTest(
  'a log that is deleted and created again, time after time, gets no checkpoint of an earlier one',
  '',
  async (replica) => {
    const { manager, node } = replica
    for (const isFull of [false, true, false]) {
      await replica.write('ab')
      replica.log.advanceLogStartOffset(2)
      await replica.log.directory.keepLogStarts()
      await manager.delete(replica.log.topicPartition)
      if (isFull) {
        node.storage.failNext({ operation: 'write', path: /log-start/, code: 'ENOSPC' })
        await assert.rejects(createLog(manager), { code: 'ENOSPC' })
        manager.liveDirectories[0].setWritable()
      }
      replica.log = await createLog(manager)
      assert.equal(String(node.storage.peek('/data/log-start-offset-checkpoint')), '0\n0\n')
    }
  }
)
