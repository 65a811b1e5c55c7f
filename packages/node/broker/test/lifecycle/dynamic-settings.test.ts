import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BrokerConfig } from '@odradek/config'
import { reportOverriddenMinIsr } from '../../src/lifecycle/dynamic-settings.ts'

function reportLevels({ own, stored }: { own?: string; stored?: string }): string[] {
  const settings = (value?: string) => new Map(value === undefined ? [] : [['min.insync.replicas', value]])
  const config = new BrokerConfig(settings(own), { perBroker: new Map(), clusterWide: settings(stored) })
  const levels: string[] = []
  reportOverriddenMinIsr(config, { log: (level) => void levels.push(level) })
  return levels
}

test('an overridden minimum ISR is reported, and is a warning if writes are less durable than configured', () => {
  assert.deepEqual(reportLevels({ own: '2', stored: '1' }), ['WARN'])
  assert.deepEqual(reportLevels({ own: '1', stored: '2' }), ['INFO'])
  for (const quiet of [{ own: '2', stored: '2' }, { own: '2' }, { stored: '2' }])
    assert.deepEqual(reportLevels(quiet), [])
})
