import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import { createMemoryDisk } from '@odradek/world/node'
import type { ConnectValue } from '../src/data/value.ts'
import { FileBacking } from '../src/offsets/file-backing.ts'
import { OffsetStore } from '../src/offsets/offset-store.ts'
import { alterSinkOffsets, listSinkOffsets } from '../src/offsets/sink-offsets.ts'

const entry = (key: string) => new Map([[key, Buffer.from('{}')]])

test('tasks may store their offsets in the file at the same time', async () => {
  const backing = new FileBacking(createMemoryDisk(), '/offsets')
  await Promise.all(['a', 'b', 'c'].map((key) => backing.write(entry(key))))
  assert.equal((await backing.load()).size, 3)
  await backing.write(new Map([['b', null]]))
  assert.deepEqual([...(await backing.load()).keys()], ['a', 'c'])
})

test('a change whose write has failed is not stored by a later one, and a damaged file is refused', async (t) => {
  const disk = createMemoryDisk()
  const backing = new FileBacking(disk, '/offsets')
  t.mock.method(disk, 'writeFileAtomic', async () => assert.fail('full'), { times: 1 })
  await assert.rejects(backing.write(entry('a')), /full/)
  await backing.write(entry('b'))
  assert.deepEqual(await backing.load(), entry('b'))
  await disk.writeFileAtomic('/offsets', (await disk.readFile('/offsets')).subarray(0, -3))
  await assert.rejects(backing.load(), /is not an offset file/)
})

test("a sink's offsets are whole numbers, and their client is closed after a failure", async (t) => {
  const fail = (call: string) => async () => assert.fail(call)
  const close = t.mock.fn()
  const admin = {
    close,
    [Symbol.asyncDispose]: close,
    deleteConsumerGroupOffsets: fail('delete'),
    listConsumerGroupOffsets: fail('list')
  }
  const host = partial<Parameters<typeof listSinkOffsets>[0]>({ worker: {}, kafka: { admin: () => admin } })
  const alter = (partition: ConnectValue, offset?: ConnectValue) =>
    alterSinkOffsets(host, {}, [
      {
        partition: { kafka_topic: 't', kafka_partition: partition },
        offset: offset === undefined ? null : { kafka_offset: offset }
      }
    ])
  for (const wrong of [null, '', true, [], [1], -1, 1.5, 2n ** 60n]) {
    await assert.rejects(alter(0, wrong), { status: 400 })
    await assert.rejects(alter(wrong, 0), { status: 400 })
  }
  await assert.rejects(alter('0', '7'), /list/)
  await assert.rejects(alter(0), /delete/)
  await assert.rejects(listSinkOffsets(host, {}), /list/)
  assert.equal(close.mock.callCount(), 3)
})

test('an offset without a source partition is not listed, so that the others can be reset', async () => {
  const stored = new Map([...entry('["c",null]'), ...entry('["c",{"file":"a"}]')])
  const store = new OffsetStore({ load: async () => stored, write: async () => {} })
  await store.start()
  assert.deepEqual(store.offsetEntries('c'), [{ partition: { file: 'a' }, offset: {} }])
})
