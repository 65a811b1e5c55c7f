import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type AssignmentResult, assignEagerly, CooperativeAssignor } from '../../src/distributed/assignor.ts'
import { CONNECTOR, toWork, type Unit, type Work, without } from '../../src/distributed/work.ts'

const connector = (name: string, tasks: number): Unit[] => [
  { connector: name, task: CONNECTOR },
  ...Array.from({ length: tasks }, (_, task) => ({ connector: name, task }))
]

/** Members that follow their assignments, and rebalances like those of the herders. */
class Group {
  readonly members = new Map<string, Work>()
  wanted: Work = new Map()
  nowMs = 0
  readonly assignor: CooperativeAssignor
  #generationId = 0

  constructor(maxDelayMs: number) {
    this.assignor = new CooperativeAssignor(maxDelayMs)
  }

  join(...names: string[]): this {
    for (const name of names) this.members.set(name, new Map())
    return this
  }

  round(): AssignmentResult {
    const { members, wanted, nowMs } = this
    const generationId = ++this.#generationId
    const division = this.assignor.assign({ generationId, lastGenerationId: generationId - 1, members, wanted, nowMs })
    for (const [name, running] of members) {
      const kept = without(running, division.revoked.get(name) ?? new Map())
      for (const key of division.assigned.get(name)?.keys() ?? [])
        assert.ok(!kept.has(key), `${key} is given to ${name} again`)
      members.set(name, new Map([...kept, ...(division.assigned.get(name) ?? [])]))
    }
    return division
  }

  /** Counts the rounds until no member gives up work. */
  settle(): number {
    for (let rounds = 1; rounds < 10; rounds++) {
      const { revoked, delayMs } = this.round()
      this.#checkThatNothingRunsTwice()
      this.nowMs += delayMs
      if (delayMs === 0 && [...revoked.values()].every(({ size }) => size === 0)) return rounds
    }
    throw new Error('the group does not come to rest')
  }

  loads(): [string, number, number][] {
    return [...this.members].map(([name, work]) => {
      const connectors = [...work.values()].filter(({ task }) => task === CONNECTOR).length
      return [name, connectors, work.size - connectors]
    })
  }

  #checkThatNothingRunsTwice(): void {
    const keys = [...this.members.values()].flatMap((work) => [...work.keys()])
    assert.equal(new Set(keys).size, keys.length, 'something runs twice')
  }
}

test('connectors and tasks are each spread evenly', () => {
  const group = new Group(0).join('a', 'b', 'c')
  group.wanted = toWork([...connector('x', 4), ...connector('y', 4), ...connector('z', 1)])
  assert.equal(group.settle(), 1)
  assert.deepEqual(group.loads(), [
    ['a', 1, 3],
    ['b', 1, 3],
    ['c', 1, 3]
  ])
})

test('a new member gets its share in a second round, after others have given it up', () => {
  const group = new Group(300_000).join('a')
  group.wanted = toWork(connector('x', 4))
  group.settle()
  const before = group.members.get('a') as Work
  group.join('b')
  const { assigned, revoked } = group.round()
  assert.equal(assigned.get('b')?.size, 0)
  assert.equal(revoked.get('a')?.size, 2)
  group.settle()
  assert.deepEqual(group.loads(), [
    ['a', 1, 2],
    ['b', 0, 2]
  ])
  for (const key of group.members.get('a')?.keys() ?? []) assert.ok(before.has(key), 'remaining work does not move')
})

test('the work of a member that has gone waits for its return, and goes to others when the time is over', () => {
  const group = new Group(60_000).join('a', 'b')
  group.wanted = toWork(connector('x', 2))
  group.settle()
  const lost = group.members.get('b') as Work
  group.members.delete('b')
  assert.equal(group.round().delayMs, 60_000)
  group.nowMs += 20_000
  assert.equal(group.round().delayMs, 40_000)
  const returned = structuredClone(group.members)
  group.join('b2')
  assert.equal(group.round().delayMs, 0)
  assert.deepEqual(group.members.get('b2'), lost)

  const alone = new Group(60_000).join('a', 'b')
  alone.wanted = group.wanted
  alone.settle()
  alone.members.delete('b')
  alone.round()
  alone.nowMs += 60_000
  alone.settle()
  assert.deepEqual(alone.loads(), [['a', 1, 2]])
  assert.equal(returned.size, 1)
})

test('deleted connectors are given up, and work that two members run is assigned to one of them', () => {
  const group = new Group(0).join('a', 'b')
  group.wanted = toWork([...connector('x', 2), ...connector('y', 2)])
  group.settle()
  const [unit] = group.members.get('a')?.values() ?? []
  group.members.set('b', new Map([...(group.members.get('b') ?? []), ...toWork([unit])]))
  const { revoked } = group.round()
  assert.equal(revoked.get('a')?.size, 1)
  assert.equal(revoked.get('b')?.size, 1)
  group.settle()
  group.wanted = toWork(connector('y', 2))
  group.settle()
  assert.deepEqual(
    group
      .loads()
      .map(([, connectors, tasks]) => connectors + tasks)
      .sort(),
    [1, 2]
  )
})

test('members that come one after the other each get their share', () => {
  const group = new Group(300_000)
  group.wanted = toWork([...connector('x', 10), ...connector('y', 3)])
  for (const name of ['a', 'b', 'c', 'd', 'e']) {
    group.join(name).round()
    group.round()
  }
  group.settle()
  assert.deepEqual(
    group
      .loads()
      .map(([, , tasks]) => tasks)
      .sort(),
    [2, 2, 3, 3, 3]
  )
})

test('the eager protocol divides everything anew', () => {
  const division = assignEagerly(['b', 'a'], toWork([...connector('x', 1), ...connector('w', 2)]))
  assert.deepEqual(
    [...division].map(([member, work]) => [member, [...work.keys()]]),
    [
      ['a', ['-1:w', '0:w', '0:x']],
      ['b', ['-1:x', '1:w']]
    ]
  )
})

test('the work of two lost workers waits for both, from the time of their loss', () => {
  const group = new Group(1000).join('a', 'b', 'c')
  group.wanted = toWork(connector('x', 3))
  group.settle()
  for (const name of 'bc') group.members.delete(name)
  const delaysMs = [[], ['d'], ['e']].map((names) => {
    group.nowMs += 100
    return group.join(...names).round().delayMs
  })
  assert.deepEqual(delaysMs, [1000, 900, 0])
})
