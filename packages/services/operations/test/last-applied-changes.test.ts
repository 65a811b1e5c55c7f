import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import { type DeclaredTopic, type DeclaredUser, NOTHING } from '../src/apply/declarations.ts'
import { selectChanges, toEntries } from '../src/apply/last-applied/changes.ts'

interface Declared {
  topics?: DeclaredTopic[]
  users?: DeclaredUser[]
}

function select(last: Declared, next: Declared, missing: string[] = []) {
  const entries = ({ users = [], ...rest }: Declared) =>
    toEntries({ ...NOTHING, users, ...rest }, new Map(users.map(({ name, password }) => [name, password])))
  return selectChanges({ ...NOTHING, ...next }, { last: entries(last), next: entries(next), missing: new Set(missing) })
}

const orders = (fields: Partial<DeclaredTopic> = {}) =>
  partial<DeclaredTopic>({ name: 'orders', partitions: 3, replicas: 2, configs: { 'retention.ms': '1' }, ...fields })
const DELETED = orders({ isDeleted: true })
const unchanged = { partitions: undefined, replicas: undefined, configs: {} }

const TOPICS: [
  title: string,
  last: DeclaredTopic[],
  next: DeclaredTopic,
  expected: DeclaredTopic[],
  missing?: string
][] = [
  ['an unchanged topic keeps its manual changes', [orders()], orders(), []],
  ['a topic that was never applied is applied whole', [], orders(), [orders()]],
  ['a topic that the cluster lacks is applied whole', [orders()], orders(), [orders()], 'topic orders'],
  [
    'only changed partitions are applied',
    [orders()],
    orders({ partitions: 6 }),
    [orders({ ...unchanged, partitions: 6 })]
  ],
  [
    'only the changed setting is applied',
    [orders()],
    orders({ configs: { 'retention.ms': '1', 'segment.ms': '2' } }),
    [orders({ ...unchanged, configs: { 'segment.ms': '2' } })]
  ],
  ['a new deletion is applied', [orders()], DELETED, [DELETED]],
  ['a topic that was deleted by declaration and recreated by hand survives the next run', [DELETED], DELETED, []]
]

for (const [title, last, next, expected, missing] of TOPICS) {
  test(title, () => assert.deepEqual(select({ topics: last }, { topics: [next] }, [missing ?? '']).topics, expected))
}

test('a user gets a password only if it has changed, and loses only the quotas that were declared before', () => {
  const user = (password: string, quotas: Record<string, number>) =>
    partial<DeclaredUser>({ name: 'shop', password, quotas, acls: [] })
  const last = { users: [user('old', { producer_byte_rate: 1, consumer_byte_rate: 1 })] }
  for (const [password, expected] of [
    ['old', undefined],
    ['new', 'new']
  ] as const) {
    const [selected] = select(last, { users: [user(password, { producer_byte_rate: 2 })] }).users
    assert.equal(selected.password, expected)
    assert.deepEqual([selected.quotas, selected.removed?.quotas], [{ producer_byte_rate: 2 }, ['consumer_byte_rate']])
  }
})
