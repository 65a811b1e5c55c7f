// Which logs and records a start accepts.
import assert from 'node:assert/strict'
import { findRemoteData, formatPartitionMetadata, LogManager } from '../../src/index.ts'
import { openLog } from '../../src/manager/log-loader.ts'
import { COMPACT, encode, FOLDER, pathAt, type Replica, replicaTest } from '../damage/replica.ts'
import { createLog, openManager, TOPIC_ID } from '../support.ts'

const OTHER_ID = 'AAAAAAAAAAAAAAAAAAAAAg'
const FUTURE = `/other/topic-0.${'a'.repeat(32)}-future`

const put = ({ disk }: Replica, path: string, bytes: Buffer | string = '') =>
  disk.writeFileAtomic(path, Buffer.from(bytes))
const checkpoint = (replica: Replica, name: string, offset: number) =>
  put(replica, `/data/${name}-offset-checkpoint`, `0\n1\ntopic 0 ${offset}\n`)

async function putLog(replica: Replica, folder: string, text: string, topicId = TOPIC_ID): Promise<void> {
  await replica.disk.mkdir(folder)
  await put(replica, pathAt(0).replace(FOLDER, folder), Buffer.concat(encode(text)))
  await put(replica, `${folder}/partition.metadata`, formatPartitionMetadata(topicId))
}

const loseFolder = (replica: Replica) => replica.disk.removeTree(FOLDER)
const loseEnd = (replica: Replica) => replica.node.storage.truncate(pathAt(0), 70)

for (const { what, text = 'ab', harm, owner = {}, isReported } of [
  { what: 'has lost its folder', harm: loseFolder, isReported: true },
  { what: 'has lost its end', harm: loseEnd, isReported: true },
  {
    what: 'was withdrawn and has lost its folder',
    harm: loseFolder,
    owner: { directoryId: OTHER_ID, isWithdrawn: true },
    isReported: true
  },
  { what: 'is whole', harm: () => {}, isReported: false },
  { what: 'has lost an empty log', text: '', harm: loseFolder, isReported: false },
  { what: 'belongs in another directory', harm: loseFolder, owner: { directoryId: OTHER_ID }, isReported: false },
  { what: 'is the only one', harm: loseEnd, owner: { replicaCount: 1 }, isReported: false }
])
  replicaTest(
    `a replica that ${what} is ${isReported ? '' : 'not '}reported to the controller`,
    text,
    async (replica) => {
      replica.owner = owner
      await replica.restart('clean', () => harm(replica))
      assert.equal(replica.isReported, isReported)
    }
  )

for (const [own, other, otherId, expected] of [
  ['a', 'bc', TOPIC_ID, 'a'],
  ['', 'bc', TOPIC_ID, 'bc'],
  ['', 'bc', OTHER_ID, '']
])
  replicaTest(
    `of the assigned log "${own}" and "${other}" of topic ${otherId}, "${expected}" is used`,
    own,
    async (replica) => {
      await putLog(replica, '/other/topic-0', other, otherId)
      await replica.addDirectory()
      const { manager, log } = replica
      await manager.retire(manager.duplicates()[0], 'stray')
      assert.deepEqual(await replica.read(), expected)
      assert.deepEqual(manager.duplicates(), [])
      assert.equal(manager.get(log.topicPartition) === log, true)
    }
  )

for (const [what, text, topicId, marker, expected] of [
  ['has replaced its log', 'abc', TOPIC_ID, true, '/other abc'],
  ['was to replace a log that is whole', 'a^c', TOPIC_ID, true, '/other ab'],
  ['is longer than its log', 'abc', TOPIC_ID, false, '/other ab'],
  ['is of an earlier topic', 'cde', OTHER_ID, true, '/data ab']
] as const)
  replicaTest(`the copy of an interrupted move that ${what} gives ${expected}`, 'ab', async (replica) => {
    await putLog(replica, FUTURE, text, topicId)
    if (marker) await put(replica, `${FUTURE}/odradek-moved`, `${topicId} ${encode(text).length}`)
    await replica.addDirectory()
    await replica.manager.whenMoved(replica.log.topicPartition)
    assert.deepEqual(`${replica.log.directory.path} ${await replica.read()}`, expected)
    assert.deepEqual(replica.files(/future/), [])
  })

replicaTest('a copy does not become the log beside a directory that cannot be opened', 'ab', async (replica) => {
  await putLog(replica, FUTURE, 'a')
  await replica.manager.shutdown({ clean: true })
  await assert.rejects(openManager(replica.node.world), { code: 'STORAGE_WRONG_NODE' })
  replica.node.storage.failNext({ operation: 'lock' })
  const manager = await openManager(replica.node.world, { logDirs: ['/data', '/other'], clusterId: TOPIC_ID })
  assert.deepEqual([...manager.logs()], [])
  assert.equal(manager.liveDirectories.length, 1)
  assert.equal(replica.files(/cleanshutdown/).length, 1)
})

replicaTest('a stop during the loading reports no loss and changes no checkpoint', 'ab', async (replica) => {
  replica.log.advanceLogStartOffset(1)
  await replica.restart('clean', async () => {
    const configFor = () => replica.config
    const manager = await LogManager.open({
      world: replica.node.world,
      logDirs: ['/data'],
      nodeId: 1,
      clusterId: TOPIC_ID,
      configFor,
      deferLoading: true
    })
    manager.stopLoading()
    await manager.load(
      configFor,
      () => ({ topicId: TOPIC_ID, directoryId: undefined, replicaCount: 2 }),
      () => assert.fail()
    )
    assert.deepEqual([...manager.logs()], [])
    await manager.shutdown({ clean: true })
    assert.deepEqual(replica.files(/cleanshutdown/), [])
  })
  assert.equal(await replica.read(), 'b')
})

for (const [code, state] of Object.entries({ ENAMETOOLONG: 'online', ENOSPC: 'readOnly', EIO: 'offline' }))
  replicaTest(
    `a log that ${code} keeps from being created leaves its directory ${state}`,
    '',
    async ({ log: { directory }, manager, node }) => {
      node.storage.failNext({ operation: 'mkdir', path: /new-0/, code })
      await assert.rejects(createLog(manager, undefined, 'new'), {
        code: state === 'online' ? 'STORAGE_NO_DIRECTORY' : code
      })
      assert.deepEqual(directory.state, state)
      assert.equal(directory.logsInMaking, 0)
    }
  )

replicaTest('a log whose deletion has failed can be created in another directory', 'a', async (replica) => {
  await replica.addDirectory()
  replica.node.storage.failNext({ operation: 'rename', path: /-delete/ })
  await assert.rejects(replica.manager.delete(replica.log.topicPartition), { code: 'EIO' })
  assert.equal(replica.log.directory.state, 'offline')
  assert.equal((await createLog(replica.manager)).directory.path, '/other')
})

replicaTest(
  'a start removes what deletions and cleanings have left, and keeps the needed snapshots',
  'ab|cd',
  async (replica) => {
    await replica.restart('clean', async () => {
      for (const suffix of ['.log.deleted', '.log.cleaned', '.timeindex', '.txnindex', '.snapshot'])
        await put(replica, pathAt(9, suffix))
      await put(replica, pathAt(3, '.snapshot'))
      await putLog(replica, `${FOLDER}.${'a'.repeat(32)}-delete`, 'a')
    })
    await replica.sleep(61_000)
    assert.deepEqual(
      replica.files(/9\.|delete|snapshot/),
      [2, 4].map((offset) => pathAt(offset, '.snapshot'))
    )
  }
)

for (const [how, epochsStart, expected] of [
  ['clean', 1, 'bcd'],
  ['clean', 2, 'd'],
  ['recover', 1, 'd']
] as const)
  replicaTest(
    `a start offset of 3 with a copy of 1 and epochs from ${epochsStart} leaves ${expected} (${how})`,
    'abcd',
    async (replica) => {
      replica.log.advanceLogStartOffset(1)
      await replica.restart(how, () =>
        checkpoint(replica, 'log-start', 3).then(() =>
          put(replica, `${FOLDER}/leader-epoch-checkpoint`, `0\n1\n0 ${epochsStart}\n`)
        )
      )
      assert.deepEqual(await replica.read(), expected)
      assert.deepEqual(replica.epochs, `0@${4 - expected.length}`)
    }
  )

for (const [what, change, expected] of [
  ['a plain log', () => {}, 'a'],
  ['a compacted log', ({ config }: Replica) => Object.assign(config, COMPACT), 'a_b'],
  ['a log that was once cleaned', (replica: Replica) => checkpoint(replica, 'cleaner', 2), 'a_b']
] as const)
  replicaTest(`recovery leaves ${expected} of ${what} with a gap`, 'a_|b', async (replica) => {
    replica.owner = { replicaCount: 1 }
    await replica.restart('kill', () => change(replica))
    assert.deepEqual(await replica.read(), expected)
    assert.equal(replica.files(/damaged/).length, Number(expected === 'a'))
    assert.equal(replica.log.state.activeSegment.isSealed, false)
  })

for (const [replicaCount, name, isKept] of [
  [1, 'replication', true],
  [2, 'replication', false],
  [2, 'recovery-point', true]
] as const)
  replicaTest(
    `one of ${replicaCount} replicas ${isKept ? 'keeps' : 'drops'} a torn batch below its ${name} checkpoint`,
    'ab',
    async (replica) => {
      replica.owner = { replicaCount }
      replica.node.storage.truncate(pathAt(0), 100)
      await replica.restart('kill', () => checkpoint(replica, name, 2))
      assert.equal(await replica.read(), 'a')
      assert.equal(replica.files(/damaged/).length, Number(isKept))
    }
  )

replicaTest('a full disk stops no recovery that would keep damaged bytes', 'ab|c', async (replica) => {
  replica.owner = { replicaCount: 1 }
  replica.flip(1)
  for (const operation of ['rename', 'write'] as const)
    replica.node.storage.failNext({ operation, path: /damaged/, code: 'ENOSPC' })
  await replica.restart('kill')
  assert.equal(await replica.read(), 'a')
  assert.deepEqual(replica.files(/damaged|2\.log/), [])
})

replicaTest(
  'a torn log commits nothing beyond its damage, and notes it when the disk has room',
  'abc',
  async (replica) => {
    replica.flip(1)
    replica.node.storage.failNext({ operation: 'sync', path: /skipped/, code: 'ENOSPC' })
    await replica.restart('kill', () => checkpoint(replica, 'replication', 3))
    assert.equal(replica.log.highWatermark, 1)
    assert.equal(replica.isReported, false)
    assert.deepEqual(replica.files(/skipped$/), [])
    await replica.log.flush()
    assert.equal(replica.files(/skipped$/).length, 1)
  }
)

replicaTest(
  'recovery passes bytes after the end of a segment, and two wrong offsets in a row',
  'a|bcd^e',
  async (replica) => {
    for (const offset of [2, 3]) replica.flip(offset, { byte: 6, bit: 3 - offset })
    await replica.restart('kill', () => put(replica, pathAt(0), Buffer.concat([...encode('a'), Buffer.alloc(9, 1)])))
    await replica.repair(['abcd^e'])
    assert.equal(await replica.read(), 'abcde')
    assert.equal(replica.epochs, '0@0 1@4')
  }
)

for (const [harm, endOffset, isOnlyCopy, isOnDisk, isRefused] of [
  ['short', 2, false, false, true],
  ['torn', 2, false, false, true],
  ['torn', 1, true, true, false],
  ['damaged', 1, true, true, true],
  ['damaged', 1, true, false, false],
  ['damaged', 1, false, true, false]
] as const)
  replicaTest(
    `a ${harm} metadata log with ${JSON.stringify({ endOffset, isOnlyCopy, isOnDisk })} is ${isRefused ? 'refused' : 'truncated'}`,
    'ab',
    async (replica) => {
      const { log, node } = replica
      await log.abandon()
      if (harm === 'damaged') replica.flip(1)
      else node.storage.truncate(pathAt(0), harm === 'short' ? 70 : 100)
      const { length } = node.storage.peek(pathAt(0))
      const required = { endOffset, isOnlyCopy, remedy: '' }
      const opening = openLog({
        ...log,
        wasCleanlyShutDown: false,
        isOnDisk,
        required,
        recoveryPoint: 0,
        logStartOffset: 0,
        highWatermark: 0
      })
      const outcome = await opening.then(
        ({ logEndOffset }) => logEndOffset,
        ({ code }) => code
      )
      assert.deepEqual(
        [outcome, node.storage.peek(pathAt(0)).length],
        isRefused ? ['STORAGE_METADATA_DAMAGED', length] : [1, 70]
      )
    }
  )

replicaTest('a log that begins after its start offset may have remote records', 'a|b', async (replica) => {
  const find = async (topic: string, isTiered = false) =>
    (await findRemoteData(replica.disk, ['/gone', '/data'], new Set([topic]), isTiered))?.path
  await replica.remove(0)
  assert.deepEqual(await find('topic'), FOLDER)
  assert.equal(await find('other'), undefined)
  await checkpoint(replica, 'log-start', 1)
  assert.equal(await find('topic'), undefined)
  assert.deepEqual(await find('topic', true), FOLDER)
  await replica.disk.mkdir('/data/remote-log-index-cache')
  assert.equal(await find('topic'), FOLDER)
})

replicaTest(
  'a copy that becomes the log is recovered with its gaps, and without its damaged end',
  '',
  async (replica) => {
    await putLog(replica, FUTURE, 'a')
    const path = pathAt(2).replace(FOLDER, FUTURE)
    await put(replica, path, Buffer.concat(encode('__bc')))
    await put(replica, `${FUTURE}/leader-epoch-checkpoint`, '0\n1\n0 0\n')
    replica.node.storage.flipBit(path, 70 + 66)
    await replica.manager.delete(replica.log.topicPartition)
    await replica.addDirectory()
    assert.equal(await replica.read(), 'a_b')
  }
)

replicaTest(
  'a resumed move copies a torn batch again, and its log is cleaned from the start',
  'abc',
  async (replica) => {
    await putLog(replica, FUTURE, 'ab')
    await put(replica, `${FUTURE}/leader-epoch-checkpoint`, '0\n1\n0 0\n')
    replica.node.storage.flipBit(pathAt(0).replace(FOLDER, FUTURE), 70 + 66)
    await checkpoint(replica, 'cleaner', 2)
    await replica.addDirectory()
    await replica.manager.whenMoved(replica.log.topicPartition)
    assert.equal(await replica.read(), 'abc')
    assert.equal(replica.log.state.cleanedOffset, 0)
  }
)

for (const name of ['recovery-point', 'replication', 'cleaner'])
  replicaTest(
    `a ${name} checkpoint beyond the end of one log is lowered before the start ends`,
    'a',
    async (replica) => {
      await createLog(replica.manager, replica.config, 'other')
      await replica.restart('kill', () => checkpoint(replica, name, 2))
      assert.doesNotMatch(String(replica.node.storage.peek(`/data/${name}-offset-checkpoint`)), /topic 0 2/)
    }
  )

replicaTest('a start fails without a change when the leader epochs cannot be read', 'a^b|c', async (replica) => {
  const harm = () => replica.node.storage.failNext({ operation: 'read', path: /leader-epoch/ })
  await assert.rejects(replica.restart('clean', harm), /No directory of log.dirs can be used/)
  await replica.restart('kill')
  assert.equal(replica.epochs, '0@0 1@1')
})

replicaTest('an interrupted swap replaces only the segments within its offsets', 'a|b|c|d', async (replica) => {
  await replica.restart('kill', () => put(replica, pathAt(1, '.log.swap'), Buffer.concat(encode('_ef'))))
  assert.equal(await replica.read(), 'aefd')
  assert.equal(replica.segments.length, 3)
})
