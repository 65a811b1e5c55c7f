import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  brokerEffects,
  type Inheritance,
  inherit,
  isInheritanceCurrent,
  type SettingTexts,
  safetySettings,
  settingScope
} from '../../src/index.ts'

const SHORT = { 'log.retention.ms': '1000' }
const LONG = { 'log.retention.hours': '720' }
const EPOCH = 50

const copy = (settings: SettingTexts, epoch = 10): Inheritance => ({ settings, founders: [1], epochs: { 1: epoch } })
const down = (id: number) => ({ id, epoch: EPOCH })
const up = (id: number, settings: SettingTexts, inheritance?: Inheritance) => ({
  ...down(id),
  report: { settings, inheritance }
})

test('every setting with an effect belongs to the cluster or to a node', () => {
  const undecided = brokerEffects.filter((name) => settingScope(name) === undefined)
  assert.deepEqual(undecided, [], 'add their families to packages/foundation/config/src/cluster/scope.ts')

  for (const name of safetySettings) assert.equal(settingScope(name), 'cluster', name)
  for (const name of ['log.dirs', 'listeners', 'broker.rack', 'ssl.key.password', 'odradek.cores'])
    assert.equal(settingScope(name), 'node', name)
})

test('a node follows its founder, and not what another node has set for itself', () => {
  const { inheritance } = inherit(copy(LONG), [up(1, SHORT), up(2, LONG, copy(SHORT))])
  assert.deepEqual(inheritance, copy(SHORT, EPOCH))
})

test('of founders that disagree, the safest values count', () => {
  const { inheritance } = inherit(undefined, [
    up(1, { ...SHORT, 'log.retention.bytes': '5', 'num.partitions': '3', 'log.cleanup.policy': 'compact,delete' }),
    up(2, { ...LONG, 'odradek.durability': 'sync' })
  ])
  assert.deepEqual(inheritance.settings, {
    ...LONG,
    'num.partitions': '3',
    'log.cleanup.policy': 'delete',
    'odradek.durability': 'sync'
  })
})

test("only a copy from a dead founder's last run stands in for it", () => {
  const outdated = [down(1), up(2, SHORT, copy(SHORT))]
  const waiting = inherit(copy(SHORT), outdated)
  assert.deepEqual(waiting.unknown, [1])
  assert.equal(isInheritanceCurrent(waiting.inheritance, outdated), false)

  const informed = [down(1), up(2, SHORT, copy(LONG, EPOCH))]
  const { inheritance } = inherit(waiting.inheritance, informed)
  assert.deepEqual(inheritance.settings, LONG)
  assert.ok(isInheritanceCurrent(inheritance, informed))
})

test('after the founder has left, no node shortens the retention of another', () => {
  const { inheritance } = inherit(copy(LONG), [up(2, SHORT, copy(LONG)), up(7, {})])
  assert.deepEqual(inheritance.settings, LONG)
  assert.deepEqual(inheritance.founders, [])
})

const orphaned = (settings: SettingTexts): Inheritance => ({ settings, founders: [], epochs: {} })

test("one node's other cleanup policy does not end all cleaning, on a node that runs or one that joins", () => {
  const peers = [up(2, { 'log.cleanup.policy': 'compact' }, orphaned({})), up(3, {}, orphaned({}))]
  for (const previous of [orphaned({}), undefined]) assert.deepEqual(inherit(previous, peers).inheritance.settings, {})
})

test('a new node takes the cleanup policy that all others have for themselves, and keeps it', () => {
  const compacting = { 'log.cleanup.policy': 'compact' }
  const peers = [up(2, compacting, orphaned({})), up(3, compacting, orphaned({}))]

  const { inheritance } = inherit(undefined, peers)
  assert.deepEqual(inheritance.settings, compacting)
  assert.deepEqual(inherit(inheritance, peers).inheritance.settings, compacting)
})

test('the longer retention of two founders outlasts its founder, and later restarts of the other', () => {
  const { inheritance } = inherit(undefined, [up(1, SHORT), up(2, LONG)])
  const removed = [up(1, SHORT)]
  const replaced = [up(1, SHORT), up(2, SHORT, orphaned(SHORT))]

  for (const peers of [removed, replaced]) {
    const next = inherit(inheritance, peers).inheritance
    assert.deepEqual(next.settings, LONG)
    assert.deepEqual(inherit(next, [{ ...up(1, SHORT), epoch: EPOCH + 1 }]).inheritance.settings, LONG)
  }
})

test("a new node takes the cluster's retention, even from a node that has a shorter one for itself", () => {
  const { inheritance } = inherit(undefined, [up(2, { ...SHORT, 'num.partitions': '3' }, orphaned(LONG))])
  assert.deepEqual(inheritance.settings, { ...LONG, 'num.partitions': '3' })
})
