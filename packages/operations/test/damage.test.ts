import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Admin } from '@odradek/client'
import { giveUpRecords, scrubCluster } from '../src/checkup/damage.ts'

/** One broker that has lost the offsets 5 to 9, and stores its dynamic settings in `settings`. */
function damagedCluster(settings: Set<string>): Admin {
  const damaged = [{ topic: 'orders', partition: 0, startOffset: 5, endOffset: 10, hasNoCopy: true }]
  const entries = new Map([['odradek.figures.damage', { value: JSON.stringify({ request: null, damaged }) }]])
  return {
    describeCluster: async () => ({ nodes: [{ id: 1 }] }),
    describeConfigs: () => ({ outcomes: async () => ({ values: new Map([['BROKER:1', { name: '1', entries }]]) }) }),
    incrementalAlterConfigs: async ([{ ops }]: { ops: { name: string; op?: string }[] }[]) => {
      for (const { name, op } of ops)
        if (op === 'DELETE') settings.delete(name)
        else settings.add(name)
    }
  } as unknown as Admin
}

test('a request to the scrubbers is withdrawn when the wait for it fails', async () => {
  const settings = new Set<string>()
  const admin = damagedCluster(settings)
  const pause = () => Promise.reject(new Error(`interrupted with ${[...settings]}`))
  await assert.rejects(scrubCluster(admin, 'now', pause), { message: 'interrupted with odradek.scrub.request' })
  await assert.rejects(giveUpRecords(admin, ['orders-0:5-9'], pause), {
    message: 'interrupted with odradek.lost.records'
  })
  assert.deepEqual([...settings], [])
})
