import assert from 'node:assert/strict'
import { test } from 'node:test'
import { METRIC_ENTRY_PREFIX } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { tierFindings } from '../../src/checkup/tiers.ts'
import type { Clients } from '../../src/cluster/clients.ts'

test('the advice gives up exactly the lost offsets: a range includes its last offset', async () => {
  const lost = [
    { startOffset: 2, endOffset: 3 },
    { startOffset: 10, endOffset: 30 }
  ]
  const value = JSON.stringify([{ topic: 'orders', partition: 1, lost }])
  const values = new Map([['BROKER:1', { name: '1', entries: new Map([[`${METRIC_ENTRY_PREFIX}tiered`, { value }]]) }]])
  const describeConfigs = () => ({ outcomes: async () => ({ values, errors: new Map() }) })

  const [finding] = await tierFindings(partial<Clients>({ admin: { describeConfigs } }), [1], assert.fail)
  assert.match(finding.advice, /--give-up orders-1:2-2,orders-1:10-29$/)
})
