// Settings that Java's MirrorMaker ignores, and values in quotes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Settings } from '@odradek/connect'
import { listWarnings, parseRoutes } from '../src/index.ts'
import { findUnportableSettings } from '../src/warnings.ts'
import { scenario } from './flow.ts'

const FLOW = { source: 'west', target: 'east' }

test("a setting is portable if Java's MirrorMaker reads it, or reads another one in its place", () => {
  const cases: [names: string[], replacements: string][] = [
    [['consumer.isolation.level'], 'west.consumer.isolation.level'],
    [['consumer.isolation.level', 'east.consumer.isolation.level'], 'west.consumer.isolation.level'],
    [['consumer.isolation.level', 'west.consumer.isolation.level'], ''],
    [['consumer.isolation.level', 'west->east.consumer.isolation.level'], ''],
    [['west->east.exactly.once.source.support'], 'east.exactly.once.source.support'],
    [['producer.linger.ms'], 'east.producer.linger.ms'],
    [['admin.retries'], 'west.admin.retries,east.admin.retries'],
    [['admin.timeout.ms', 'consumer.poll.timeout.ms', 'security.protocol', 'topics'], '']
  ]
  for (const [names, expected] of cases) {
    const found = findUnportableSettings(Object.fromEntries(names.map((name) => [name, '1'])), FLOW)
    assert.equal(found.flatMap(({ replacements }) => replacements).join(), expected, names.join())
  }
})

scenario('the check warns of short forms and passes, and the advised names leave out aborted records', async (flow) => {
  await flow.createTopic('a', 'x')
  const producer = flow.west.kafka.producer({ transactionalId: 't' })
  const abort = async (): Promise<void> => {
    await producer.send('a', { value: 'aborted' })
    throw new Error('declined')
  }
  await assert.rejects(producer.transaction(abort), /declined/)
  await flow.send('a', 'y')

  const short: Settings = { 'consumer.isolation.level': 'read_committed', 'exactly.once.source.support': 'enabled' }
  const check = (properties: Settings) => flow.check(properties, { file: { ...FLOW, properties }, waitMs: 20_000 })
  const advised = Object.fromEntries(
    findUnportableSettings(short, FLOW).map(({ setting, replacements }) => [replacements[0], short[setting]])
  )
  await flow.start(advised)
  await flow.expectCopy('a', 'xy')
  assert.deepEqual((await check(advised)).findings, [])

  const { isReady, findings } = await check(short)
  assert.equal(isReady, true)
  assert.deepEqual(
    findings.map(({ code }) => code),
    ['SETTING_NOT_PORTABLE', 'SETTING_NOT_PORTABLE']
  )
})

test('a short form with the default value is portable', () => {
  assert.deepEqual(findUnportableSettings({ 'exactly.once.source.support': 'disabled' }, FLOW), [])
})

test('a value in quotes gets a hint', () => {
  const file = { clusters: 'a,b', 'a.bootstrap.servers': 'a:1', 'b.bootstrap.servers': 'b:1', 'a->b.enabled': 'true' }
  assert.throws(() => parseRoutes({ ...file, clusters: '"a,b"' }), /clusters: the quotes/)
  assert.match(listWarnings(parseRoutes(file), { ...file, topics: '"orders"' }).join(), /^topics: the quotes/)
})
