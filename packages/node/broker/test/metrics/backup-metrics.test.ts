import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startBroker } from '../support/test-broker.ts'

test('a backup is missing only if an age limit is set and no backup has succeeded', async () => {
  for (const [settings, expected] of [
    [{}, '0'],
    [{ 'odradek.backup.max.age.ms': '-1' }, '0'],
    [{ 'odradek.backup.max.age.ms': '60000' }, '1'],
    [{ 'odradek.backup.max.age.ms': '60000', 'odradek.backup.last.ms': '1' }, '0']
  ] as const) {
    await using broker = await startBroker({ overrides: { ...settings, 'odradek.metrics.listener': '127.0.0.1:0' } })
    const text = await (await fetch(`http://127.0.0.1:${broker.server.metricsPort}/metrics`)).text()
    assert.equal(/^odradek_backup_missing (.*)/m.exec(text)?.[1], expected, JSON.stringify(settings))
  }
})
