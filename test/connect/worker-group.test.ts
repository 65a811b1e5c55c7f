// The rounds of a leader whose members leave, return, lag behind or keep their work. The test stands in for the
// coordinator.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { FakeCalls } from '@odradek/testkit/fake-calls'
import { partial } from '@odradek/testkit/partial'
import { ClassicSession } from '../../packages/libraries/client/src/group/classic-session.ts'
import {
  decodeAssignment,
  encodeWorkerState,
  protocolNamed
} from '../../packages/services/connect/src/distributed/group-protocol.ts'
import { toWork, type Work } from '../../packages/services/connect/src/distributed/work.ts'
import { WorkerGroup } from '../../packages/services/connect/src/distributed/worker-group.ts'

interface Join {
  protocols(): { name: string; metadata: Buffer }[]
  assign(joined: object): { assignment: Buffer }[]
  finish(joined: object, assignment: Buffer): unknown
}

const parseWork = (tasks: string): Work => toWork([...tasks].map((task) => ({ connector: 'c', task: Number(task) })))
const formatWork = (sign: string, work: Work): string => [...work.values()].map(({ task }) => sign + task).join('')

/** The leader a, and a connector with four tasks. */
function lead(t: TestContext, worker = {}) {
  const { world } = new FakeCalls()
  const group = new WorkerGroup({
    world,
    clients: { 'bootstrap.servers': '127.0.0.1:1' },
    worker: { 'group.id': 'g', 'scheduled.rebalance.max.delay.ms': '5000', ...worker },
    url: 'a',
    clientId: 'a',
    snapshot: () => partial({ offset: 7, work: () => parseWork('0123') }),
    wake() {}
  })
  const { mock } = t.mock.method(ClassicSession.prototype, 'join')
  let generationId = 0
  /** `others` has the tasks of the other members. Returns the changes of each member, then the error or the delay. */
  const round = async (others: Record<string, string>, { configOffset = 7, isLost = false } = {}): Promise<string> => {
    let sent: Buffer[] = []
    const join = async ({ protocols, assign, finish }: Join) => {
      const [{ name, metadata }] = protocols()
      const members = Object.entries(others).map(([url, tasks]) => ({
        memberId: url,
        metadata: encodeWorkerState(protocolNamed(name), { url, configOffset, running: parseWork(tasks) })
      }))
      const joined = { generationId: ++generationId, protocolName: name, leader: 'a', memberId: 'a' }
      sent = assign({ ...joined, members: [{ memberId: 'a', metadata }, ...members] }).map(
        ({ assignment }) => assignment
      )
      return isLost ? undefined : finish(joined, sent[0])
    }
    mock.mockImplementation(join as never)
    await group.join(t.signal)
    const all = sent.map(decodeAssignment)
    return `${all.map(({ assigned, revoked }) => formatWork('+', assigned) + formatWork('-', revoked))} ${all[0].error === 0 ? all[0].delayMs : 'error'}`
  }
  const owners = () => [...parseWork('0123').values()].map((unit) => group.findOwner(unit) ?? '?').join('')
  return { world, group, round, owners }
}

test('a leader that has read fewer configs than a member assigns nothing', async (t) => {
  const { round } = lead(t)
  assert.equal(await round({ b: '' }, { configOffset: 8 }), ', error')
  assert.equal(await round({ b: '' }, { configOffset: 6 }), '+0+2,+1+3 0')
})

test('work moves in two rounds, work that runs twice stops first, and a leader without a session knows nothing', async (t) => {
  const { group, round, owners } = lead(t)
  await round({})
  assert.equal(await round({ b: '' }), '-2-3, 200')
  assert.equal(owners(), 'aa??')
  assert.equal(await round({ b: '' }), ',+2+3 0')
  assert.equal(owners(), 'aabb')
  assert.equal(await round({ b: '1239' }), '-1,-1-9 200')
  group.forget()
  assert.equal(group.isLeader, false)
  assert.equal(group.running.size, 0)
  assert.equal(owners(), '????')
})

test('each worker that leaves gets the whole delay, and no longer', async (t) => {
  const { world, round } = lead(t)
  await round({ b: '' })
  for (const [tasks, expected] of [
    ['', ',+1+3 0'],
    ['13', ', 0']
  ]) {
    assert.equal(await round({}), ' 5000')
    await world.advance(2000)
    assert.equal(await round({}), ' 3000')
    assert.equal(await round({ b: tasks }), expected)
  }
  assert.equal(await round({}), ' 5000')
  await world.advance(5001)
  assert.equal(await round({}), '+1+3 0')
})

test('nothing waits for a worker that had no work, or whose assignment may not have arrived', async (t) => {
  const { round } = lead(t)
  await round({ b: '' }, { isLost: true })
  assert.equal(await round({}), '+0+1+2+3 0')
  await round({ b: '' })
  assert.equal(await round({}), '+2+3 0')
})

test('a member that keeps its surplus is asked less and less often, until the load is even', async (t) => {
  const { round } = lead(t)
  for (const pauseMs of [40, 1600, 5000])
    assert.deepEqual([await round({ b: '0123' }), await round({ b: '0123' })], [',-2-3 200', `, ${pauseMs}`])
  await round({ b: '0123' })
  await round({ b: '01', c: '23' })
  assert.deepEqual([await round({ b: '0123' }), await round({ b: '0123' })], [',-2-3 200', ', 5000'])
  await round({ b: '0123' })
  await round({ b: '0', c: '1', d: '2', e: '3' })
  assert.deepEqual([await round({ b: '0123' }), await round({ b: '0123' })], [',-2-3 200', ', 40'])
})

test('the eager protocol replaces all work in each round', async (t) => {
  const { group, round, owners } = lead(t, { 'connect.protocol': 'eager' })
  await round({})
  assert.deepEqual([await round({ b: '' }), group.running, owners()], ['+0+2,+1+3 0', parseWork('02'), 'abab'])
  assert.throws(() => lead(t, { 'connect.protocol': 'lazy' }), /Invalid value lazy/)
})

test('a second worker that leaves does not extend the delay, and the work of both is assigned after it', async (t) => {
  const { world, round, owners } = lead(t)
  await round({ b: '', c: '' })
  assert.equal(await round({ c: '2' }), ', 5000')
  assert.equal(owners(), 'a?ca')
  await world.advance(2000)
  assert.equal(await round({}), ' 3000')
  assert.equal(owners(), 'a??a')
  await world.advance(3001)
  assert.equal(await round({}), '+1+2 0')
  assert.equal(owners(), 'aaaa')
})

test('a leader keeps its work through a round that fails or is lost', async (t) => {
  const { group, round } = lead(t)
  await round({})
  await round({ b: '', c: '' }, { configOffset: 8 })
  await round({ b: '', c: '' }, { isLost: true })
  assert.deepEqual(group.running, parseWork('0123'))
  assert.equal(group.generationId, 2)
})
