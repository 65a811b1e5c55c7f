import assert from 'node:assert/strict'
import { test } from 'node:test'
import { resolveConfigProviders } from '../src/config-providers.ts'
import { parseValue, topicConfigDefinitions } from '../src/index.ts'

test('an invalid value reports its setting and its problem as data', () => {
  const definition = topicConfigDefinitions.get('retention.ms') ?? assert.fail()
  const details = { setting: 'retention.ms', problem: 'Not a number of type LONG' }
  assert.throws(() => parseValue(definition, 'long'), { code: 'CONFIG_INVALID', reason: 'SETTING_INVALID', details })
})

test('an unresolved provider reference has a reason', () => {
  const texts = new Map(Object.entries({ 'config.providers': 'env', password: `\${env:PASSWORD}` }))
  const sources = { env: {}, readText: () => '', kindOf: () => undefined, realPath: String }
  assert.throws(() => resolveConfigProviders(texts, sources), { reason: 'CONFIG_REFERENCE_UNRESOLVED' })
})
