import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import type { World } from '@odradek/world'
import { LostMembers } from '../../src/groups/lost-members.ts'

/** A member is written as `group/member`. */
function watch() {
  const pending = new Set<() => void>()
  const timers = partial<World['timers']>({
    schedule(ms, run) {
      assert.equal(ms, 3000)
      pending.add(run)
      return { cancel: () => void pending.delete(run) }
    }
  })
  const members = new LostMembers(partial<World>({ timers }))
  const removed: string[] = []
  return {
    members,
    beat(name: string, connectionId: string, { isDisconnected = false, isWatched = true } = {}) {
      const [groupId, memberId] = name.split('/')
      const member = { reconnectTimeoutMs: 3000, remove: () => removed.push(name) }
      members.onHeartbeat({ groupId, memberId }, { connectionId, isDisconnected }, isWatched ? member : undefined)
    },
    /** Lets the reconnect timeout pass, and returns the members that it removes. */
    expire() {
      for (const run of pending) run()
      pending.clear()
      return removed.splice(0)
    }
  }
}

test('a closed connection removes its members once, except those that have returned or left', () => {
  const { members, beat, expire } = watch()
  for (const name of ['a/1', 'b/1', 'a/returns', 'a/leaves']) beat(name, 'closed')
  beat('a/2', 'open')
  for (const _ of [1, 2]) members.onDisconnected('closed')
  beat('a/returns', 'open')
  beat('a/leaves', 'open', { isWatched: false })
  assert.deepEqual(expire(), ['a/1', 'b/1'])

  members.onDisconnected('open')
  members.close()
  assert.deepEqual(expire(), [])
})

test('a heartbeat that outlasts its connection removes a new member, but not one that has moved', () => {
  const { members, beat, expire } = watch()
  beat('a/moved', 'open')
  for (const name of ['a/moved', 'a/new']) beat(name, 'closed', { isDisconnected: true })
  assert.deepEqual(expire(), ['a/new'])

  members.onDisconnected('open')
  assert.deepEqual(expire(), ['a/moved'])
})

test('beyond 10,000 members, the one with the oldest heartbeat is no longer watched', () => {
  const { members, beat, expire } = watch()
  for (const name of ['a/1', 'a/2', 'a/3', 'a/1']) beat(name, 'closed')
  for (let count = 3; count <= 10_000; count++) beat(`b/${count}`, 'open')
  members.onDisconnected('closed')
  assert.deepEqual(expire(), ['a/3', 'a/1'])
})
