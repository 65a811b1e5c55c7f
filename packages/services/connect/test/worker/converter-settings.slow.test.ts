import assert from 'node:assert/strict'
import { test } from 'node:test'
import { StandaloneHerder } from '@odradek/connect'
import { binaryDataConverter, cloudEventsConverter, registryConverters } from '@odradek/connectors'
import { createIdleHost } from './host.ts'

test("an unknown setting of Debezium's converters or their delegates is refused, including in the file of a worker", () => {
  for (const [type, name] of [
    ['CloudEventsConverter', 'json.schema.enable'],
    ['CloudEventsConverter', 'serialiser.type'],
    ['BinaryDataConverter', 'delegate.converter.type.schema.enable']
  ]) {
    const host = createIdleHost({
      'value.converter': type,
      'value.converter.delegate.converter.type': 'JsonConverter',
      [`value.converter.${name}`]: 'false'
    })
    const { plugins } = host
    for (const plugin of [
      ...registryConverters('1'),
      cloudEventsConverter(plugins, '1'),
      binaryDataConverter(plugins, '1')
    ])
      plugins.add(plugin)
    plugins.add({ type: 'sink', name: 'sink', version: '1', open: () => ({ write() {} }) })
    const { checks } = new StandaloneHerder(host)
    assert.throws(
      () => checks.validated({ 'connector.class': 'sink', name: 'c', topics: 't' }, { isStored: true }),
      new RegExp(`value.converter.${name} is not a setting`)
    )
  }
})
