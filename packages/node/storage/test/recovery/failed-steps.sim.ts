// Each disk call of an operation takes a second and then fails, in a run of its own. The operation must wait for it and
// report it, and a power loss afterwards must leave the records. Without a failure it makes its syncs and renames in
// the order that recovery relies on.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate } from '@odradek/testkit'
import { Cleaner } from '../../src/cleaner/cleaner.ts'
import { deleteOldSegments, type LogConfig, producerSnapshotAt } from '../../src/index.ts'
import { COMPACT, diskError, pathAt, Replica, span, TIERED } from '../damage/replica.ts'
import { createLog } from '../support.ts'

interface Operation {
  readonly text: string
  readonly config?: Partial<LogConfig>
  prepare?(replica: Replica): unknown
  run(replica: Replica): Promise<unknown>
  /** The records after a success, and after a failure. */
  readonly after: [string, RegExp?]
  /** The synced files and folders, and with `>` the new names, and with `-` the removed segments. */
  readonly order: string
  /** The calls whose failure is harmless, or that run in the background. */
  readonly tolerated?: RegExp
}

const start = (replica: Replica) => replica.start()
const clean = ({ manager }: Replica) => new Cleaner(manager).runOnce()
const fill = ({ node }: Replica, path: RegExp) => node.storage.failNext({ operation: 'rename', path, code: 'ENOSPC' })
const stop = ({ manager }: Replica) => manager.shutdown({ clean: true })

function kill({ node }: Replica): void {
  node.kill()
  node.restart()
}

const operations: Record<string, Operation> = {
  'a first flush': {
    text: '',
    run: (replica) => replica.write('ab'),
    after: ['ab', /^(ab?)?$/],
    order: '0.log partition.metadata leader-epoch.tmp topic-0 data'
  },
  'a roll of a compacted log': {
    text: 'x~',
    config: COMPACT,
    run: (replica) => replica.write('a|b'),
    after: ['x~ab', /^x~(ab?)?$/],
    order: '0.log >3.snapshot 0.index 0.timeindex 0.txnindex 3.log topic-0'
  },
  'a roll after unsynced index files': {
    text: 'ab',
    prepare: (replica) =>
      replica
        .sleep(500)
        .then(() => replica.write('x~'))
        .then(() => replica.log.completeActiveFiles()),
    run: (replica) => replica.write('|'),
    after: ['abx~'],
    order: '0.index 0.timeindex 0.txnindex topic-0'
  },
  'a clean stop': {
    text: 'x~',
    run: (replica) => stop(replica).then(() => assert.equal(replica.files(/cleanshutdown$/).length, 1)),
    after: ['x~'],
    order:
      '0.index 0.timeindex 0.txnindex >2.snapshot recovery-point.tmp log-start.tmp >replication .kafka_cleanshutdown.tmp',
    tolerated: /syncDir data/
  },
  'a truncation': {
    text: 'ax~|^b|c',
    prepare: ({ log }) => log.state.cleaned(3),
    run: ({ log }) => log.truncateTo(2),
    after: ['ax', /^ax(~(bc?)?)?$/],
    order: '-4.log -3.log topic-0 0.log leader-epoch.tmp topic-0 topic-0 recovery-point.tmp cleaner.tmp'
  },
  'a truncation below the start': {
    text: 'ab',
    prepare: ({ log }) => log.advanceLogStartOffset(1),
    run: ({ log }) => log.truncateTo(0),
    after: ['', /^b?$/],
    order: '-0.log topic-0 leader-epoch.tmp topic-0 topic-0 recovery-point.tmp log-start.tmp'
  },
  'a start after remote records': {
    text: 'a',
    config: TIERED,
    run: async ({ log }) =>
      log.truncateFullyAndStartAt(3, {
        logStartOffset: 1,
        epochs: [...log.leaderEpochs],
        producerSnapshot: await producerSnapshotAt(log, 0)
      }),
    after: ['??', /^(a|\?\?|)$/],
    order: '-0.log topic-0 3.snapshot.tmp log-start.tmp leader-epoch.tmp topic-0 topic-0 log-start.tmp'
  },
  'the retention of all records': {
    text: 'a',
    config: { retentionBytes: 0 },
    run: ({ log }) => deleteOldSegments(log).then(() => log.flush()),
    after: ['', /^a?$/],
    order: 'topic-0 >0.log.deleted >leader-epoch'
  },
  'the local retention': {
    text: 'x|b',
    config: TIERED,
    prepare: ({ log }) => log.state.copied(1),
    run: ({ log, disk }) => deleteOldSegments(log, { unwanted: [span(0, 1)] }).then(() => disk.syncDir(log.path)),
    after: ['?b', /^[x?]b$/],
    order: '1.snapshot.tmp >0.log.deleted'
  },
  'the retention of a log that has just become tiered': {
    text: 'ab|c',
    run({ log, config, disk }) {
      log.assignEpoch(1, 3)
      log.updateConfig(Object.assign(config, TIERED))
      log.state.copied(2)
      return deleteOldSegments(log, { unwanted: [span(0, 2)] }).then(() => disk.syncDir(log.path))
    },
    after: ['??c', /^(ab|\?\?)c$/],
    order: 'leader-epoch.tmp 2.snapshot.tmp >0.log.deleted'
  },
  'the first flush after a kill': {
    text: 'a',
    prepare: (replica) => replica.restart('kill'),
    run: ({ log }) => log.flush(),
    after: ['a'],
    order: '0.log partition.metadata leader-epoch.tmp topic-0 data'
  },
  'a search in a segment without its time index': {
    text: 'ab|c',
    prepare: (replica) => replica.restart('clean', () => replica.remove(0, ['.timeindex'])),
    run: ({ log }) => log.offsetForTimestamp(0),
    after: ['abc'],
    order: '0.index 0.timeindex'
  },
  'a cleaning': {
    text: 'a|a|b',
    config: COMPACT,
    run: clean,
    after: ['_ab', /^[a_]ab$/],
    order:
      '>odradek-segments 0.index.cleaned 0.log.cleaned >0.log.swap >0.log.deleted >1.log.deleted >0.log topic-0 cleaner.tmp'
  },
  'a cleaning that a full disk undoes': {
    text: 'aa|b',
    config: COMPACT,
    prepare: (replica) => fill(replica, /timeindex\.swap/),
    run: clean,
    after: ['aab', /^[a_]ab$/],
    order: '>0.timeindex.swap topic-0'
  },
  'the repair of a hole': {
    text: 'a|b|c',
    prepare: (replica) => replica.restart('clean', () => replica.remove(1)),
    run: (replica) => replica.repair(['abc']),
    after: ['abc', /^a[b?]c$/],
    order: '0.log.cleaned >0.log.swap >0.log.deleted >0.log topic-0 odradek-segments.tmp'
  },
  'the replay of a skipped batch': {
    text: 'x~c',
    prepare: (replica) => replica.restart('recover', () => replica.flip(1)),
    run: (replica) => replica.repair(['x~c']),
    after: ['x~c', /^x[~?]c$/],
    order: '0.log 0.txnindex.cleaned >0.log topic-0 3.snapshot.tmp',
    tolerated: /read .*index/
  },
  'a recovery that ends the log': {
    text: 'ab|c|d',
    prepare(replica) {
      replica.owner = { replicaCount: 1 }
      replica.flip(1)
      kill(replica)
    },
    run: start,
    after: ['a'],
    order: '>3.damaged >2.damaged topic-0 1.damaged 0.log'
  },
  'a recovery that corrects headers': {
    text: 'abcd|e',
    config: { durability: 'sync' },
    prepare(replica) {
      replica.flip(1, { byte: 15 })
      replica.flip(2, { byte: 6 })
      kill(replica)
    },
    run: (replica) => replica.start().then(() => replica.log.flush()),
    after: ['abcde'],
    order: '0.log >4.snapshot 0.log 0.index leader-epoch.tmp 0.log 4.log',
    tolerated: /read 0.log/
  },
  'a recovery that skips a batch': {
    text: 'abc',
    prepare: (replica) => [replica.flip(1), kill(replica)],
    run: start,
    after: ['a?c'],
    order: '0.skipped.tmp odradek-segments.tmp'
  },
  'a start that finishes a swap': {
    text: 'a|b|c',
    async prepare(replica) {
      await stop(replica)
      const { disk, node } = replica
      await disk.writeFileAtomic(
        pathAt(0, '.log.swap'),
        Buffer.concat([0, 1].map((offset) => node.storage.peek(pathAt(offset))))
      )
      for (const suffix of ['.index.cleaned', '.log.swap'])
        await disk.writeFileAtomic(pathAt(2, suffix), Buffer.alloc(0))
    },
    run: start,
    after: ['abc'],
    order: 'data -0.log -1.log >0.log',
    tolerated: /read 0.log/
  },
  'a start without indexes': {
    text: 'x~',
    prepare: (replica) => stop(replica).then(() => replica.remove(0, ['.index', '.txnindex'])),
    run: start,
    after: ['x~'],
    order: 'data 0.txnindex.tmp'
  },
  'a deletion on a full disk, and a new log': {
    text: 'a|b',
    prepare: (replica) => fill(replica, /-delete/),
    run: async (replica) => {
      await replica.manager.delete(replica.log.topicPartition)
      replica.log = await createLog(replica.manager)
    },
    after: ['', /^(ab?)?$/],
    order: '-1.log -0.log topic-0 recovery-point.tmp >partition.metadata'
  },
  'a move': {
    text: 'abc',
    prepare: (replica) => replica.addDirectory().then(() => replica.log.advanceLogStartOffset(1)),
    run: (replica) => replica.move(),
    after: ['bc'],
    order: '1.log other log-start.tmp log-start.tmp >cleaner >topic-0-delete data >topic-0 other leader-epoch.tmp'
  },
  'a move off a full disk': {
    text: 'a',
    prepare: (replica) => replica.addDirectory().then(() => fill(replica, /-delete/)),
    run: (replica) => replica.move(),
    after: ['a'],
    order: '0.log other odradek-moved.tmp -0.log topic-0 data >topic-0 other'
  }
}

const shortName = (path: string): string =>
  path.replace(/.*\/(0{19})?|\.[0-9a-f]{32}|\.\d{13}|(-offset)?-checkpoint/g, '')

/** Returns the calls, and the failed one unless the operation has waited for it and reported it. */
async function attempt(replica: Replica, { prepare, run, after }: Operation, failing: number) {
  await prepare?.(replica)
  await replica.sleep(500)
  const { storage } = replica.node
  const submit = storage.submit.bind(storage)
  const calls: string[] = []
  let hasFailed = false
  storage.submit = (call) => {
    const { operation, path } = call
    const isCounted = !['stat', 'open'].includes(operation) && (operation === 'sync' || !path.endsWith('.tmp'))
    if (!isCounted || calls.push(`${operation} ${shortName(path)}`) !== failing) return submit(call)
    void replica.sleep(1000).then(() => {
      hasFailed = true
      call.reject(diskError('EACCES', path))
    })
  }
  const isNoticed = await run(replica).then(
    () => replica.manager.directories().some(({ isOffline }) => isOffline),
    () => true
  )
  const unnoticed = isNoticed && hasFailed ? undefined : calls[failing - 1]
  storage.submit = submit
  await replica.restart('power-loss')
  await replica.manager.whenMoved(replica.log.topicPartition)
  const records = await replica.read()
  assert.ok(records === after[0] || (failing > 0 && after[1]?.test(records)), `${records} after ${calls[failing - 1]}`)
  return { calls, unnoticed }
}

for (const [name, operation] of Object.entries(operations))
  test(`${name} reports each failed disk call, and keeps the order of its syncs`, async () => {
    const { text, config, order, tolerated } = operation
    const failCall = (failing: number) =>
      simulate({ seed: 1, disk: { slowChance: 0 } }, (sim) =>
        sim.complete(Replica.open(sim, text, config).then((replica) => attempt(replica, operation, failing)))
      ).then(({ value }) => value)
    const { calls } = await failCall(0)
    const ignored: string[] = []
    for (let failing = 1; failing <= calls.length; failing++) {
      const { unnoticed } = await failCall(failing)
      if (unnoticed !== undefined && !tolerated?.test(unnoticed)) ignored.push(unnoticed)
    }
    const steps = calls
      .filter((call) => /^(sync|rename|unlink \d+\.log$)/.test(call))
      .join(' ')
      .replace(/sync\w* /g, '')
      .replaceAll('rename ', '>')
      .replaceAll('unlink ', '-')
    assert.deepEqual(ignored, [])
    // Other steps may come between those that are named.
    const rest = order.split(' ')
    for (const step of steps.split(' ')) if (step === rest[0]) rest.shift()
    assert.deepEqual(rest, [], steps)
  })
