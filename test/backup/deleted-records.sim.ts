// A restore as of a time, where records were deleted between the two backups around it.
import assert from 'node:assert/strict'
import { DAY_MS } from '../cluster/life/model.ts'
import { type Fixture, ORDERS, scenario } from './restore-fixture.ts'

const COPY = { topics: ['orders'], newName: 'copy' }
const UNDECIDED = /orders-0: offsets 0 to 1\nAdd --deleted-records restore/

/** Returns a time at which `orders` has only the offsets 2 and 3. */
async function deleteBetweenBackups(site: Fixture, { ageMs }: { ageMs: number }): Promise<number> {
  await site.create('orders', { 'retention.ms': String(DAY_MS) })
  await site.write('a', 'b')
  site.jump(ageMs)
  await site.write('c')
  await site.backUp()

  await site.admin.deleteRecords([{ ...ORDERS, beforeOffset: 2 }])
  await site.write('d')
  const asOfMs = site.pause()
  await site.write('e')
  await site.backUp()
  return asOfMs
}

scenario('records that may have been erased by a time return only when the user says so', {}, async (site) => {
  const asOfMs = await deleteBetweenBackups(site, { ageMs: 0 })
  await site.assertRefused({ ...COPY, asOfMs }, UNDECIDED)
  await site.assertRefused({ ...COPY, asOfMs, isPartial: true }, UNDECIDED)
  await site.assertRefused({ ...COPY, deletedRecords: 'skip' }, /needs --as-of/)

  await site.interruptRestore({ ...COPY, asOfMs, deletedRecords: 'restore' })
  await site.assertRefused({ ...COPY, asOfMs, deletedRecords: 'skip' }, /of another, unfinished restore/)
  await site.restore({ ...COPY, asOfMs, deletedRecords: 'restore' })
  assert.equal(await site.contents('copy'), '0:a 1:b 2:c 3:d')

  await site.restore({ ...COPY, newName: 'erased', asOfMs, deletedRecords: 'skip' })
  assert.equal(await site.contents('erased'), '2:c 3:d')
})

scenario('expired records need no choice, unless the restored topic would keep them', {}, async (site) => {
  const asOfMs = await deleteBetweenBackups(site, { ageMs: DAY_MS })
  await site.assertRefused({ ...COPY, asOfMs, configs: { 'retention.ms': '-1' } }, UNDECIDED)

  await site.restore({ ...COPY, asOfMs })
  assert.match(await site.contents('copy'), /2:c 3:d$/)
})
