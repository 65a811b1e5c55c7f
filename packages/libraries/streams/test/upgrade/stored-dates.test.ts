import assert from 'node:assert/strict'
import { test } from 'node:test'
import { json, type Serde, string, topic } from '@odradek/client'
import { StreamsBuilder, TopologyTestDriver } from '../../src/index.ts'

const date = new Date('2026-03-01T00:00:00Z')

function storeDate(value: Serde<{ last: unknown }> | undefined): unknown {
  const visits = topic('visits', { key: string(), value: string() })
  const builder = new StreamsBuilder()
  builder
    .stream(visits)
    .groupByKey()
    .aggregate<{ last: unknown }>(
      () => ({ last: null }),
      () => ({ last: date }),
      { store: 's', value }
    )
  using driver = new TopologyTestDriver(builder.build())
  driver.createInputTopic(visits).pipeInput('ann', '/tea')
  return driver.getKeyValueStore('s').get('ann')
}

test('a store returns a Date as a Date', () => {
  for (const serde of [undefined, json<{ last: unknown }>()]) assert.deepEqual(storeDate(serde), { last: date })
})

test('with a copy of json(), a store returns a Date as a string, as in release 0.4', () => {
  assert.deepEqual(storeDate({ ...json() }), { last: date.toISOString() })
})
