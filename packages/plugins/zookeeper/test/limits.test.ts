import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DecodeError } from '@odradek/base'
import { JuteReader, JuteWriter } from '../src/jute.ts'
import { EventSteps } from '../src/limits.ts'
import { TreeQuotas } from '../src/tree-quotas.ts'
import { WatchTable } from '../src/watch-table.ts'

test('an address is charged once for a znode, until another enlarges it or it is deleted', () => {
  const shares = new TreeQuotas()
  const full = () => [...'ab'].filter((address) => !shares.hasRoom(address, 10)).join()
  const resize = (address: string, bytes: number) => {
    shares.onResized('/n', address, bytes)
    return full()
  }
  assert.deepEqual(
    [resize('a', 20), resize('a', 9), resize('a', 9), resize('b', -1), resize('b', 1)],
    ['', '', 'a', 'a', 'b']
  )
  for (const _ of [1, 2]) shares.onDeleted('/n')
  assert.equal(full(), '')
  assert.equal(resize('b', 30), 'b')
})

test('watchers of several addresses together exhaust the events of a transaction, but each gets four', () => {
  const steps = new EventSteps()
  const [a, b, c] = [...'abc'].map((address) => ({ address, identities: [1] }))
  for (const watcher of [a, b]) steps.add(watcher, 200_000)
  assert.deepEqual(
    [1, 2, 3, 4, 5].map(() => steps.add(c, 1)),
    [true, true, true, true, false]
  )
})

test('a removed watch no longer counts for its watcher', () => {
  const [table, watcher] = [new WatchTable<object>(), {}]
  table.add('data', '/a', watcher)
  table.remove('data', '/a', watcher)
  assert.equal(table.watcherBytes(watcher), 0)
  assert.equal(table.sizeInBytes, 0)
})

test('a list with an impossible length is refused before any entry is read', () => {
  for (const length of [-2, 2])
    assert.throws(
      () => new JuteReader(new JuteWriter().int32(length).int32(0).take()).list(() => assert.fail()),
      DecodeError
    )
})
