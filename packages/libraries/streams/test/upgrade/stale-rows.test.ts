import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeState, type KTable, StreamsBuilder } from '../../src/index.ts'
import { compare } from '../../src/upgrade/compare.ts'
import type { StateDescription } from '../../src/upgrade/description.ts'

type Table = KTable<unknown, unknown>
type Join = (left: Table, right: Table) => unknown

const first = (value: unknown): string => String(value)
const inner: Join = (a, b) => a.join(b, first)
const left: Join = (a, b) => a.leftJoin(b, first)
const outer: Join = (a, b) => a.outerJoin(b, first)
const foreignInner: Join = (a, b) => a.join(b, first, first, { name: 'j' })
const foreignLeft: Join = (a, b) => a.leftJoin(b, first, first, { name: 'j' })

function describe(joins: readonly Join[], topic = 'users'): StateDescription {
  const builder = new StreamsBuilder()
  const users: Table = builder.table(topic, { store: 'users' })
  const cities: Table = builder.table('cities', { store: 'cities' })
  for (const join of joins) join(users, cities)
  return describeState(builder.build())
}

function describeStream(from: string | RegExp): StateDescription {
  const builder = new StreamsBuilder()
  builder.stream(from).toTable({ store: 'users' })
  return describeState(builder.build())
}

const ROWS: Record<string, readonly [previous: StateDescription, next: StateDescription, message: RegExp]> = {
  'an inner join that becomes a left join is refused': [
    describe([inner]),
    describe([left]),
    /users and cities .* inner to left/
  ],
  'an outer join that becomes a left join is refused': [describe([outer]), describe([left]), /outer to left/],
  'a changed foreign-key join is refused': [describe([foreignInner]), describe([foreignLeft]), /inner to left/],
  'a table of another topic is refused': [describe([]), describe([], 'people'), /users has rows from users/],
  'a toTable of another topic is refused': [describeStream('users'), describeStream('people'), /has rows from users/],
  'a topic that becomes a pattern is quiet': [describeStream('users'), describeStream(/users.*/), /^$/],
  'reordered joins are quiet': [describe([inner, left]), describe([left, inner]), /^$/],
  'an added join is quiet': [describe([inner]), describe([left, inner]), /^$/],
  'a description of release 0.7 is quiet': [{ ...describe([left]), joins: undefined }, describe([left]), /^$/],
  'a description of release 0.6 is quiet': [
    { ...describe([left]), joins: undefined, feeds: undefined },
    describe([left]),
    /^$/
  ]
}

for (const [title, [previous, next, message]] of Object.entries(ROWS)) {
  test(title, () => {
    const partitions = new Map(previous.stores.map(({ changelog }) => [changelog, 1]))
    const facts = { partitions, planned: new Map(), retention: new Map() }
    const { problems } = compare({ previous, next, accepted: [] }, facts)
    assert.match(problems.map((each) => each.message).join(), message)

    const accepted = compare({ previous, next, accepted: problems.flatMap(({ id }) => id ?? []) }, facts)
    assert.deepEqual([accepted.problems, accepted.adjustments], [[], []])
    const activity = { isRunning: false, empty: new Set(partitions.keys()), consumed: new Set<string>() }
    assert.deepEqual(compare({ previous, next, accepted: [] }, { ...facts, activity }).problems, [])
  })
}
