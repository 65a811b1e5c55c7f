import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  BrokerConfig,
  createPins,
  dropNeedlessPins,
  type Inheritance,
  inherit,
  type SettingTexts,
  safetySettings
} from '../../src/index.ts'

const DAY_MS = 86_400_000
const RETENTION = 'log.retention.ms'
const days = (count: number) => ({ [RETENTION]: String(count * DAY_MS) })
const toConfig = (texts: SettingTexts) => new BrokerConfig(new Map(Object.entries(texts)))

/** The configuration of a node that had `stored` in release 0.4, after a startup in each state of the cluster. */
function upgrade(stored: SettingTexts, ...steps: { cluster: SettingTexts; own?: SettingTexts }[]): BrokerConfig {
  let inheritance: Inheritance = { settings: stored, founders: [1], epochs: {}, pins: createPins([stored]) }
  for (const { cluster, own = {} } of steps) {
    const founder = { id: 1, epoch: 1, report: { settings: cluster, inheritance: undefined } }
    inheritance = dropNeedlessPins(toConfig(own), inherit(inheritance, [founder]).inheritance)
  }
  return toConfig(steps.at(-1)?.own ?? {}).withInheritance(inheritance)
}

test('an upgrade keeps the safer value of every safety setting', () => {
  const pairs: Record<string, [safe: string, unsafe: string]> = {
    'log.retention.bytes': ['-1', '5'],
    'unclean.leader.election.enable': ['false', 'true'],
    'log.flush.interval.messages': ['1', '2'],
    'log.flush.interval.ms': ['1', '2'],
    'odradek.durability': ['sync', 'page-cache'],
    'log.cleanup.policy': ['compact', 'compact,delete'],
    'log.cleaner.enable': ['false', 'true'],
    'log.message.timestamp.type': ['LogAppendTime', 'CreateTime']
  }
  for (const name of safetySettings) {
    const [safe, unsafe] = pairs[name] ?? ['3', '2']
    const pinned = upgrade({ [name]: safe }, { cluster: { [name]: unsafe } })
    assert.deepEqual([String(pinned.get(name)), Object.keys(pinned.inheritance?.pins ?? {})], [safe, [name]], name)

    // Neither type of timestamp is safer than the other.
    if (name === 'log.message.timestamp.type') continue
    const raised = upgrade({ [name]: unsafe }, { cluster: { [name]: safe } })
    assert.deepEqual([String(raised.get(name)), raised.inheritance?.pins], [safe, undefined], name)
  }
})

test('a pin lasts until the configured value is as safe, or is accepted', () => {
  const week = { 'log.retention.hours': '168' }
  const rows: [what: string, config: BrokerConfig, days: number][] = [
    ['the default is pinned too', upgrade({}, { cluster: days(1) }), 7],
    ['a shorter value', upgrade(days(30), { cluster: {} }, { cluster: days(3) }), 30],
    ['a change and back', upgrade(days(30), { cluster: {} }, { cluster: days(30) }, { cluster: {} }), 7],
    ['accepted once', upgrade(days(30), { cluster: {} }, { cluster: {}, own: days(7) }, { cluster: {} }), 7],
    ['own hours that had no effect', upgrade(days(30), { cluster: days(30), own: week }), 30]
  ]
  for (const [what, config, expected] of rows) assert.equal(config.get(RETENTION), expected * DAY_MS, what)
})

test('a pinned value survives the removal of the first node', () => {
  const config = upgrade(days(30), { cluster: {} })
  const report = { settings: days(14), inheritance: upgrade(days(14), { cluster: {} }).inheritance }
  const { inheritance } = inherit(config.inheritance, [{ id: 3, epoch: 1, report }])
  assert.equal(config.withInheritance(dropNeedlessPins(config, inheritance)).get(RETENTION), 30 * DAY_MS)
})
