// Each disk call of a move and of the stop after it fails in a run of its own. No flushed record may be lost.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate, watchOpenFiles } from '@odradek/testkit'
import { createDiskError } from '@odradek/world'
import { append, batchOf, createLog, logConfig, openManager, readAll, settle } from '../support.ts'

const TP = { topic: 'topic', partition: 0 }
const OFFSETS = [0, 1, 2, 3, 4]
const CALLS = /^(open|read\w*|write\w*|sync\w*|truncate|rename|unlink|mkdir|removeTree|stat)$/

/** Wraps a disk, and the files that it opens. */
function failing<T extends object>(inner: T, failure: (call: string) => Error | undefined): T {
  return new Proxy(inner, {
    get(target, name: string) {
      const member: unknown = Reflect.get(target, name)
      if (typeof member !== 'function') return member
      if (!CALLS.test(name)) return member.bind(target)
      return async (...given: unknown[]) => {
        const error = failure(name)
        if (error !== undefined) throw error
        const result = await member.apply(target, given)
        return name === 'open' ? failing(result, failure) : result
      }
    }
  })
}

for (const code of ['EIO', 'ENOSPC'] as const)
  test(`a log survives ${code} from any one call during its move`, async () => {
    let failedCall: string | undefined
    let nth = 0
    do {
      failedCall = undefined
      await simulate({ seed: ++nth }, async (sim) => {
        const node = sim.node('a')
        const options = { logDirs: ['/a', '/b'], config: logConfig({ indexIntervalBytes: 50, segmentBytes: 200 }) }
        let callsLeft = Infinity
        const disk = failing(node.world.disk, (call) => {
          if (--callsLeft !== 0) return undefined
          failedCall = call
          return createDiskError(code, 'planned', call)
        })
        const manager = await sim.complete(openManager({ ...node.world, disk }, options))
        const log = await sim.complete(createLog(manager, options.config))
        for (const offset of OFFSETS) append(log, batchOf([{ key: `k${offset}`, value: 'v' }]))
        await sim.complete(settle(log).then(() => log.flush()))
        log.tail.clear()
        callsLeft = nth
        manager.move(TP, '/b').catch(() => undefined)
        await sim.advance(5000)
        await sim.complete(manager.shutdown({ clean: true }).catch(() => undefined))
        node.crash('power-loss')
        // A failed directory may keep the old folder, and a broker then asks its metadata.
        const owner = { topicId: log.topicId!, directoryId: log.directory.directoryId }
        const again = await sim.complete(openManager(node.restart(), options, () => owner))
        await sim.complete(again.whenMoved(TP))
        const reopened = again.get(TP) ?? assert.fail(`no log after a failed ${failedCall}`)
        const offsets = (await sim.complete(readAll(reopened))).map(({ offset }) => offset)
        assert.deepEqual(offsets, OFFSETS, `after a failed ${failedCall}`)
        if (failedCall === undefined) assert.equal(reopened.directory.path, '/b')
        await sim.complete(again.shutdown({ clean: true }))
      })
    } while (failedCall !== undefined)
    assert.ok(nth > 30, `a move has made only ${nth} calls`)
  })

for (const interruption of ['a stop', 'a truncation'])
  test(`a move ends with the records of its log after ${interruption}`, async () => {
    await simulate({ seed: 1 }, async (sim) => {
      const { world } = sim.node('a')
      const openFiles = watchOpenFiles(world.disk, /./)
      const options = {
        logDirs: ['/a', '/b'],
        config: logConfig({ segmentBytes: 200 }),
        settings: { moveMaxBytesPerSecond: 100 }
      }
      let manager = await sim.complete(openManager(world, options))
      const log = await sim.complete(createLog(manager, options.config))
      const write = async (text: string): Promise<void> => {
        for (const value of text) append(log, batchOf([value]))
        await sim.complete(settle(log).then(() => log.flush()))
        log.tail.clear()
      }
      await write('abcdefgh')
      await sim.complete(manager.move(TP, '/b'))
      await sim.run({ until: () => manager.futures()[0].state.writtenOffset >= 2 })
      if (interruption === 'a stop') {
        await sim.complete(manager.shutdown({ clean: true }))
        assert.deepEqual(openFiles(), [])
        assert.equal(log.directory.path, '/a')
        manager = await sim.complete(openManager(world, options))
      } else await sim.complete(log.truncateTo(1)).then(() => write('xyz'))
      await sim.complete(manager.whenMoved(TP))
      const moved = manager.get(TP) ?? assert.fail()
      const text = (await sim.complete(readAll(moved))).map(({ value }) => value).join('')
      assert.equal(moved.directory.path, '/b')
      assert.deepEqual(text, interruption === 'a stop' ? 'abcdefgh' : 'axyz')
    })
  })

test('a log that a crash has left below its start offset continues at that offset', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const node = sim.node('a')
    const log = await sim.complete(openManager(node.world).then(createLog))
    append(log, batchOf(['a']))
    await sim.complete(settle(log))
    await sim.complete(
      node.world.disk.writeFileAtomic('/data/log-start-offset-checkpoint', Buffer.from('0\n1\ntopic 0 5\n'))
    )
    node.kill()
    const again = (await sim.complete(openManager(node.restart()))).get(TP) ?? assert.fail()
    assert.equal(again.logStartOffset, 5)
    assert.equal(again.sizeInBytes, 0)
    assert.equal(append(again, batchOf(['b'])).baseOffset, 5)
  })
})
