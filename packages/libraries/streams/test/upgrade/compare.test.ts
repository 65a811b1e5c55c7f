import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bigint, json, number, string } from '@odradek/client'
import { planTopics } from '../../src/assignment/topics-plan.ts'
import {
  checkUpgrade,
  describeState,
  JoinWindows,
  SessionWindows,
  StreamsBuilder,
  TimeWindows,
  type Topology
} from '../../src/index.ts'
import { type Activity, type ClusterFacts, compare } from '../../src/upgrade/compare.ts'
import type { StoredDescription } from '../../src/upgrade/description.ts'

const text = { key: string(), value: string() }

function build(draw: (builder: StreamsBuilder) => unknown, topologyOptimization = 'none'): Topology {
  const builder = new StreamsBuilder()
  draw(builder)
  return builder.build({ topologyOptimization })
}
function input(builder: StreamsBuilder, filters = 0) {
  let stream = builder.stream('a', text)
  for (let count = 0; count < filters; count++) stream = stream.filter(() => true)
  return stream
}
const named = { store: 's' }
const stateless = build((b) => input(b).to('out'))
const count = (options: object, filters = 0) => build((b) => input(b, filters).groupByKey().count(options))
const regrouped = (options: object) =>
  build((b) =>
    input(b)
      .groupBy((key) => key, options)
      .count({ ...named, key: string() })
  )
const windowed = (sizeMs: number, graceMs = 0) =>
  build((b) => input(b).groupByKey().windowedBy(new TimeWindows(sizeMs, { graceMs })).count(named))
const sessions = (gapMs: number) =>
  build((b) =>
    input(b)
      .groupByKey()
      .windowedBy(new SessionWindows(gapMs, { graceMs: 0 }))
      .count(named)
  )
const counts = (...topics: string[]) => build((b) => topics.map((topic) => b.stream(topic, text).groupByKey().count()))
const table = (options: object, optimization?: string) =>
  build((b) => b.table('a', { ...text, ...named, ...options }), optimization)
const join = (ms: number, options: object, filters = 0) =>
  build((b) =>
    input(b, filters).leftJoin(b.stream('b', text), (value) => value, new JoinWindows(ms, { graceMs: 0 }), options)
  )
const suppressed = (filters: number) =>
  build((b) => input(b, filters).groupByKey().count(named).suppress({ untilTimeLimitMs: 1 }))
const custom = { serialize: () => assert.fail('a custom serde was called'), deserialize: () => 0 }
const double = count({ ...named, value: number() })

const edits: [title: string, previous: Topology, next: Topology, kinds: string[]][] = [
  ['a filter before a named store', count(named), count(named, 1), []],
  ['a filter before an unnamed store', count({}), count({}, 1), ['store-renamed']],
  ['unnamed stores that swap names', counts('a', 'b'), counts('b', 'a'), ['store-renamed', 'store-renamed']],
  ['a new store that takes a generated name', counts('a'), counts('b', 'a'), ['store-renamed']],
  ['an appended store', counts('a'), counts('a', 'b'), []],
  ['another input topic', counts('a'), counts('b'), []],
  ['a removed store', count(named), stateless, ['store-removed']],
  ['a disabled changelog', count(named), count({ ...named, logging: false }), ['store-removed']],
  ['a count read as a double', count(named), double, ['store-changed']],
  ['a count read as a bigint', count(named), count({ ...named, value: bigint() }), []],
  ['a custom serde', count(named), count({ ...named, value: custom }), []],
  ['another key serde', count(named), count({ ...named, key: json() }), ['store-changed']],
  ['keys that move to other partitions', regrouped({}), regrouped(text), ['store-changed', 'repartition-changed']],
  ['an explicit default serde', regrouped({}), regrouped({ key: json() }), []],
  ['a renamed repartition topic', regrouped({}), regrouped({ name: 'r' }), ['repartition-removed']],
  ['JSON input that is parsed now', table({}), table({ value: json() }), []],
  ['a larger window', windowed(10), windowed(50), ['store-changed']],
  ['a longer grace period', windowed(10), windowed(10, 5), []],
  ['sessions instead of windows', windowed(10), sessions(10), ['store-changed']],
  ['a longer session gap', sessions(10), sessions(50), []],
  ['a longer join window', join(10, named), join(50, named), []],
  [
    'another serde in a join',
    join(10, named),
    join(10, { ...named, otherValue: json() }),
    ['store-changed', 'store-changed']
  ],
  ['a renamed table that is restored from its input', table({}, 'all'), table({ store: 't' }, 'all'), []],
  ['a table that is no longer restored from its input', table({}, 'all'), table({}), ['changelog-replaced']]
]
for (const [title, previous, next, kinds] of edits)
  test(`${kinds.length === 0 ? 'accepts' : 'refuses'} ${title}`, () => {
    const problems = checkUpgrade(JSON.parse(JSON.stringify(describeState(previous))), next)
    assert.deepEqual(
      problems.map(({ kind }) => kind),
      kinds
    )
    assert.deepEqual(checkUpgrade(previous, next, { acceptStateLoss: problems.flatMap(({ id }) => id ?? []) }), [])
  })

test('the advice for renumbered stores and topics works as printed', () => {
  const [{ message }] = checkUpgrade(count({}), count({}, 1))
  assert.deepEqual(checkUpgrade(count({}), count({ store: /\{ store: '(.+?)' \}/.exec(message)?.[1] }, 1)), [])

  const [repartition] = checkUpgrade(regrouped({}), regrouped({ name: 'r' }))
  assert.deepEqual(checkUpgrade(regrouped({}), regrouped({ name: /name: '(.+?)'/.exec(repartition.message)?.[1] })), [])

  for (const version of [suppressed, (filters: number) => join(10, {}, filters)]) {
    const next = version(1)
    const advice = checkUpgrade(version(0), next)
      .map((problem) => problem.message)
      .join()
    assert.notEqual(advice, '')
    for (const [, store, previousStore] of advice.matchAll(
      /reuseChangelog\(\{ store: '(.+?)', previousStore: '(.+?)'/g
    )) {
      assert.equal(store.replace(/\d+/, ''), previousStore.replace(/\d+/, ''))
      next.reuseChangelog({ store, previousStore })
    }
    assert.deepEqual(checkUpgrade(version(0), next), [])
  }
})

const renames = (previous: Topology, next: Topology) =>
  checkUpgrade(previous, next).filter((problem) => problem.kind === 'store-renamed')

test('similar stores are paired in the order of their operators', () => {
  const twins = (filters: number, options = [{}, {}]) =>
    build((b) => {
      const grouped = input(b, filters).groupByKey()
      for (const each of options) grouped.count(each)
    })
  const pairs = (next: Topology) =>
    renames(twins(0), next).map(({ previousStore, store }) => `${previousStore.at(-1)}>${store.at(-1)}`)
  const pinned = [3, 1].map((at) => ({ store: `KSTREAM-AGGREGATE-STATE-STORE-000000000${at}` }))

  assert.deepEqual([twins(0, [{ store: 'z' }, { store: 'a' }]), twins(2), twins(0, pinned)].map(pairs), [
    ['1>z', '3>a'],
    ['1>3', '3>5'],
    []
  ])
})

test("a foreign-key join's subscriptions cannot take the changelog of a table", () => {
  const joined = () =>
    build((b) => b.table('a', { ...text, ...named }).join(b.table('b', text), (_, id) => id, String, { name: 'j' }))
  const swapped = joined()
    .reuseChangelog({ store: 's', previousStore: 'j-subscription-store' })
    .reuseChangelog({ store: 'j-subscription-store', previousStore: 's' })
  assert.deepEqual(
    checkUpgrade(joined(), swapped).map(({ kind }) => kind),
    ['store-changed', 'store-changed']
  )
})

test('all fixes of one refusal can be applied together', () => {
  const version = (filters: number, store?: string) =>
    build((b) => input(b, filters).groupByKey().count({ store }).suppress({ untilTimeLimitMs: 1 }))
  const advice = String(renames(version(0), version(1)).map(({ message }) => message))

  const next = version(1, /\{ store: '([^']+)' \}/.exec(advice)?.[1])
  for (const [, store, previousStore] of advice.matchAll(/store: '([^']+)', previousStore: '([^']+)'/g))
    next.reuseChangelog({ store, previousStore })
  assert.deepEqual(checkUpgrade(version(0), next), [])
})

test('an accepted id does not accept the next change of the same store', () => {
  const acceptStateLoss = checkUpgrade(windowed(10), windowed(20)).flatMap(({ id }) => id ?? [])
  for (const next of [windowed(30), windowed(10), stateless])
    assert.equal(checkUpgrade(windowed(20), next, { acceptStateLoss }).length, 1)
})

test('invalid descriptions and shared changelogs are rejected', () => {
  const invalid = { code: 'TOPOLOGY_INVALID' }
  assert.throws(() => checkUpgrade({ version: 2, stores: [], repartitions: [] }, stateless), invalid)
  assert.throws(() => count(named).reuseChangelog({ store: 'typo', previousStore: 't' }), invalid)
  const two = build((b) => ['a', 'b'].map((store) => b.table(store, { store })))
  assert.throws(() => describeState(two.reuseChangelog({ store: 'a', previousStore: 'b' })), invalid)
})

interface Situation extends Partial<ClusterFacts> {
  readonly isUndescribed?: boolean
}

/** Deploys the versions in order, and summarizes the comparison for the last one. */
function deploy(versions: readonly Topology[], { isUndescribed, ...facts }: Situation = {}): string[] {
  let previous: StoredDescription | undefined
  let summary: string[] = []
  for (const [at, topology] of versions.entries()) {
    const { internal } = planTopics(topology.builder, {
      applicationId: '',
      counts: new Map([
        ['a', 2],
        ['b', 2]
      ]),
      additionalRetentionMs: 5
    })
    const { problems, adjustments, unused, description } = compare(
      { previous: isUndescribed ? undefined : previous, next: describeState(topology), accepted: [] },
      {
        partitions: new Map(Object.entries(previous?.topics ?? {})),
        planned: new Map([...internal].map(([topic, plan]) => [topic.slice(1), plan])),
        retention: new Map(),
        ...(at === versions.length - 1 && facts)
      }
    )
    const effects = [
      ...adjustments.map((each) => ('value' in each ? `${each.name}=${each.value}` : each.kind)),
      ...unused
    ]
    summary = problems.length > 0 ? problems.map(({ kind }) => kind) : effects
    previous = description
  }
  return summary
}

const idle: Activity = { isRunning: false, empty: new Set(['s-changelog', 's-repartition']), consumed: new Set() }
const running = { ...idle, isRunning: true }
const retaining = (ms: number) => ({ retention: new Map([['s-changelog', { 'retention.ms': ms }]]) })
const undescribed = { isUndescribed: true }

const situations: [title: string, versions: Topology[], situation: Situation, expected: string[]][] = [
  ['deleted state cannot be lost', [count(named), double], { partitions: new Map() }, []],
  ['an empty store can change', [count(named), double], { activity: idle }, []],
  ['running instances can still fill an empty store', [count(named), double], { activity: running }, ['store-changed']],
  [
    'an empty changelog of another type is replaced',
    [windowed(10), count(named)],
    { activity: idle },
    ['delete-topic']
  ],
  ['a drained repartition topic can be renamed', [regrouped({}), regrouped({ name: 'r' })], { activity: idle }, []],
  ['a rollback keeps the newer store', [stateless, count(named), stateless], {}, ['s-changelog']],
  ['a dormant store is reported once', [stateless, count(named), stateless, stateless], {}, []],
  ['a dormant store is checked when it returns', [stateless, count(named), stateless, double], {}, ['store-changed']],
  ['a grown input is refused', [count(named)], { partitions: new Map([['s-changelog', 1]]) }, ['partitions-changed']],
  ['retention grows with the store', [windowed(10), windowed(10, 2)], retaining(15), ['retention.ms=17']],
  ['retention never shrinks', [windowed(10, 90), windowed(10)], retaining(105), []],
  ['unlimited retention stays', [windowed(10), windowed(10, 90)], retaining(-1), []],
  ['a sufficient override stays', [windowed(10), windowed(10)], retaining(12), []],
  [
    'an insufficient retention is raised',
    [windowed(10), windowed(10)],
    { ...retaining(9), ...undescribed },
    ['retention.ms=15']
  ],
  ['compaction waits for a new history', [table({}), table({ historyMs: 7 })], {}, ['min.compaction.lag.ms=86400007']],
  ['an unchanged application needs no description', [count({}), count({})], undescribed, []],
  ['renumbering is found without a description', [count({}), count({}, 1)], undescribed, ['store-renamed']],
  [
    'a rename without a description is only suspected',
    [count(named), count({ store: 't' })],
    undescribed,
    ['s-changelog']
  ],
  [
    'a new application ignores similar topics',
    [count(named)],
    { partitions: new Map([['v2-s-changelog', 2]]), activity: idle },
    []
  ]
]
for (const [title, versions, situation, expected] of situations)
  test(title, () => assert.deepEqual(deploy(versions, situation), expected))

test('a version whose state was deleted does not count as a rollback', () => {
  let previous: StoredDescription | undefined
  const deploy = (store: string, accepted: string[] = []) => {
    const builder = new StreamsBuilder()
    builder.stream(store, { key: string(), value: number() }).groupByKey().count({ store })
    const partitions = new Map(previous?.stores.map(({ changelog }) => [changelog, 2]))
    const { problems, description } = compare(
      { previous, next: describeState(builder.build()), accepted },
      { partitions, planned: new Map(), retention: new Map() }
    )
    if (problems.length === 0) previous = description
    return problems
  }

  assert.deepEqual(deploy('orders'), [])
  const losses = deploy('payments').flatMap(({ id }) => id ?? [])
  assert.deepEqual(deploy('payments', losses), [])
  assert.equal(deploy('orders').at(0)?.kind, 'store-removed')
})
