import assert from 'node:assert/strict'
import { test } from 'node:test'
import { processIo } from '../src/tool/tool.ts'

test('a wait for a slow reader of the output leaves no listener behind', async (context) => {
  const { stdout } = process
  const listeners = () => ['error', 'close'].map((event) => stdout.listenerCount(event))
  await processIo.drained?.()
  const before = listeners()
  Object.defineProperty(stdout, 'writableNeedDrain', { value: true, configurable: true })
  context.after(() => Reflect.deleteProperty(stdout, 'writableNeedDrain'))
  const drained = processIo.drained?.()
  assert.notDeepEqual(listeners(), before)
  stdout.emit('drain')
  assert.equal(await drained, true)
  assert.deepEqual(listeners(), before)
})
