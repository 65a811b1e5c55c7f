import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Admin } from '@odradek/client'
import { partial } from '@odradek/testkit/partial'
import { giveUpRecords, scrubCluster } from '../src/checkup/damage.ts'

/** One broker that has lost the offsets 5 to 9, and stores its dynamic settings in `settings`. */
function damagedCluster(settings: Set<string>, served?: object): Admin {
  const damaged = [{ topic: 'orders', partition: 0, startOffset: 5, endOffset: 10, hasNoCopy: true }]
  const entries = new Map([['odradek.figures.damage', { value: JSON.stringify({ request: null, damaged, served }) }]])
  return partial<Admin>({
    describeCluster: async () => ({ nodes: [{ id: 1 }] }),
    describeConfigs: () => ({
      outcomes: async () => ({ values: new Map([['BROKER:1', { name: '1', entries }]]), errors: new Map() })
    }),
    incrementalAlterConfigs: async ([{ ops }]: { ops: { name: string; op?: string }[] }[]) => {
      for (const { name, op } of ops)
        if (op === 'DELETE') settings.delete(name)
        else settings.add(name)
    }
  })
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

test('a scrub reports the brokers that have not checked all their logs', async () => {
  for (const [served, expected] of [
    [{ request: 'now', failures: 0 }, /^$/],
    [{ request: 'now', failures: 2 }, /2 logs were skipped/],
    [{ request: 'earlier', failures: 0 }, /another request has replaced/]
  ] as const) {
    const { unchecked } = await scrubCluster(damagedCluster(new Set(), served), 'now', async () => {})
    assert.match(unchecked.map(({ why }) => why).join(), expected)
  }
})

test('only a range that a broker reports as lost is given up', async () => {
  const ranges = ['orders-0:5-9', 'orders-0:5-10']
  await assert.rejects(giveUpRecords(damagedCluster(new Set()), ranges, assert.fail), /No broker reports orders-0:5-10/)
})
