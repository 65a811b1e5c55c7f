import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BrokerConfig, findOmittedRetention, INHERITED_SETTING, ownRetention } from '../src/index.ts'

type Texts = Record<string, string>
const configOf = (texts: Texts) => new BrokerConfig(new Map(Object.entries(texts)))
const omitted = (before: Texts, now: Texts): string =>
  findOmittedRetention(ownRetention(configOf(before)), configOf(now))
    .map((each) => `${each.before} ${each.now}`)
    .join()
const inherited = (settings: Texts) => ({ [INHERITED_SETTING]: JSON.stringify({ settings, founders: [], epochs: {} }) })

const FOREVER = { 'log.retention.hours': '-1' }

test('an omitted setting is reported if its default deletes more', () => {
  assert.equal(omitted(FOREVER, {}), 'log.retention.hours=-1 log.retention.ms=604800000')
  assert.equal(omitted({ 'log.cleanup.policy': 'compact' }, {}), 'log.cleanup.policy=compact log.cleanup.policy=delete')
  const hour = { 'log.retention.hours': '1' }
  assert.equal(omitted({ ...hour, 'log.retention.ms': '-1' }, hour), 'log.retention.ms=-1 log.retention.ms=3600000')
  assert.equal(omitted(FOREVER, inherited(hour)), 'log.retention.hours=-1 log.retention.ms=3600000')
})

test('a given, safer or inherited value is accepted', () => {
  assert.equal(omitted(FOREVER, FOREVER), '')
  assert.equal(omitted(FOREVER, { 'log.retention.ms': '1000' }), '')
  assert.equal(omitted({ 'log.retention.hours': '1', 'log.retention.bytes': '1000' }, {}), '')
  assert.equal(omitted(FOREVER, inherited(FOREVER)), '')
  assert.equal(omitted(inherited(FOREVER), inherited({})), '')
})
