import assert from 'node:assert/strict'
import { test } from 'node:test'
import { string } from '@odradek/client'
import { StreamsBuilder, TopologyTestDriver } from '../../src/index.ts'

const text = { key: string(), value: string() }

test('the joiner of a global table gets the key of the record, and the key that was looked up', () => {
  const builder = new StreamsBuilder()
  const cities = builder.globalTable('cities', text)
  const people = builder.stream('people', text)
  const cityOf = (_: string, city: string) => (city === 'none' ? null : city.toUpperCase())
  people
    .join(cities, cityOf, (city, country, key, mappedKey) => `${city} ${country} ${key} ${mappedKey.length}`)
    .to('inner', text)
  people
    .leftJoin(cities, cityOf, (city, country, key, mappedKey) => `${city} ${country} ${key} ${mappedKey}`)
    .to('left', text)

  using driver = new TopologyTestDriver(builder.build())
  driver.createInputTopic('cities', text).pipeInput('BRNO', 'cz')
  for (const [name, city] of Object.entries({ ann: 'brno', bob: 'graz', cem: 'none' })) {
    driver.createInputTopic('people', text).pipeInput(name, city)
  }

  const read = (topic: string) => driver.createOutputTopic(topic, text).readValuesToList()
  assert.deepEqual(read('inner'), ['brno cz ann 4'])
  assert.deepEqual(read('left'), ['brno cz ann BRNO', 'graz null bob GRAZ', 'none null cem null'])
})
