// The assertions before a repair or a move destroys bytes. Only a bug reaches them, so each test plays a faulty caller.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { iterateBatches } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { patchRange } from '../../src/damage/repair/patch.ts'
import { rewriteSegments, sealActiveSegment } from '../../src/damage/repair/rewrite.ts'
import { LogMove, type LogMoveOptions } from '../../src/manager/log-move.ts'
import { append, batchOf, createLog, logConfig, memoryWorld, openManager, settle } from '../support.ts'

async function openTwoBatches(t: TestContext) {
  const world = { ...memoryWorld(), halt: () => undefined as never }
  const manager = await openManager(world)
  t.after(() => manager.shutdown({ clean: false }))
  const log = await createLog(manager)
  for (const value of ['a', 'b']) append(log, batchOf([value]))
  await settle(log)

  const [segment] = log.state.segments
  const readFile = async () => Buffer.from(await world.disk.readFile(segment.file.path))
  return { manager, log, segment, readFile, bytes: await readFile() }
}

test('a patch is refused beyond the written bytes', async (t) => {
  const { log, segment, bytes, readFile } = await openTwoBatches(t)
  const range = { startOffset: 0, endOffset: 2, position: 1, endPosition: bytes.length + 1 }
  await assert.rejects(patchRange(log, segment, range, [async () => bytes]), /written bytes only/)
  assert.deepEqual(await readFile(), bytes)
})

test('a rewrite replaces neither the active segment nor intact batches that it lacks', async (t) => {
  const { log, segment, bytes, readFile } = await openTwoBatches(t)
  const rewriteFirst = (count: number) =>
    rewriteSegments(log, [segment], {
      replaces: [],
      async *batchesOf() {
        yield* iterateBatches(bytes).slice(0, count)
      }
    })

  await assert.rejects(rewriteFirst(2), /no more appends/)
  await sealActiveSegment(log)
  await assert.rejects(rewriteFirst(1), /keeps all intact batches/)
  assert.deepEqual(await readFile(), bytes)
})

test('a move keeps the original if the copy lacks its first record', async (t) => {
  const { manager, log, bytes, readFile } = await openTwoBatches(t)
  const future = await createLog(manager, logConfig(), 'copy')
  await future.truncateFullyAndStartAt(1)

  const finish = t.mock.fn()
  const options = partial<LogMoveOptions>({
    throttle: { admit() {}, charge() {}, bytesPerSecond: () => 0 },
    finish,
    discard() {}
  })
  await new LogMove(log, future, options).done
  assert.equal(finish.mock.callCount(), 0)
  assert.deepEqual(await readFile(), bytes)
})
