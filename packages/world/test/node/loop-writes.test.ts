import assert from 'node:assert/strict'
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { NodeFile } from '../../src/node/file.ts'
import { LoopWrites } from '../../src/node/loop-writes.ts'

const LARGE = 500_000

test('large writes leave a busy event loop, and return when it has time again', () => {
  let idleMs = 50
  const writes = new LoopWrites(() => idleMs)
  assert.deepEqual([writes.allows(LARGE, 100), writes.allows(10 * LARGE, 100)], [true, false])
  idleMs += 10
  assert.equal(writes.allows(LARGE, 200), false)
  idleMs += 30
  assert.equal(writes.allows(LARGE, 300), true)
  writes.networkThreadCount++
  assert.equal(writes.allows(LARGE, 300), false)
})

test('writes take only a share of the time, and a slow one sends the next ones to threads', () => {
  let nowMs = 1000
  const writes = new LoopWrites(() => nowMs)
  const allowsAt = (ms: number): boolean => {
    nowMs = ms
    return writes.allows(LARGE, nowMs)
  }
  assert.equal(allowsAt(1000), true)
  writes.onWritten('thread', 5, 1001)
  assert.equal(allowsAt(1001), true)
  writes.onWritten('loop', 2, 1003)
  assert.deepEqual([allowsAt(1003), allowsAt(1004)], [false, true])
  writes.onWritten('loop', 20, 2000)
  assert.equal(allowsAt(2900), false)
  writes.onWritten('thread', 20, 2900)
  assert.deepEqual([allowsAt(3800), allowsAt(3900)], [false, true])
})

test('a file writes large buffers in the event loop only when that is allowed, and never when its disk may hang', async (t) => {
  using folder = fs.mkdtempDisposableSync(join(tmpdir(), 'odradek-loop-writes-'))
  const places: string[] = []
  for (const [isAllowed, mayBlock] of [
    [true, true],
    [false, true],
    [true, false]
  ]) {
    const loopWrites = new LoopWrites()
    t.mock.method(loopWrites, 'allows', () => isAllowed)
    t.mock.method(loopWrites, 'onWritten', (where: string) => places.push(where))
    const path = join(folder.path, `${places.length}`)
    const file = new NodeFile(path, fs.openSync(path, 'w'), { loopWrites, mayBlock })
    const buffers = [Buffer.alloc(LARGE, 'a'), Buffer.from('b')]
    await file.write(0, buffers)
    await file.close()
    assert.ok(fs.readFileSync(path).equals(Buffer.concat(buffers)))
  }
  assert.deepEqual(places, ['loop', 'thread', 'thread'])
})
