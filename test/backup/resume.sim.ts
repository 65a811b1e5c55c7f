// An interrupted restore resumes only with the options that it started with.
import assert from 'node:assert/strict'
import { scenario } from './restore-fixture.ts'

scenario('an interrupted restore does not resume with a different --as-of', {}, async (site) => {
  await site.create('orders')
  await site.write('a')
  await site.backUp()
  const early = site.pause()
  await site.write('b')
  const late = site.pause()
  await site.backUp()
  const copy = { topics: ['orders'], newName: 'copy' }

  await site.interruptEndOfRestore({ ...copy, asOfMs: late })
  await assert.rejects(site.restore({ ...copy, asOfMs: early }), { code: 'BACKUP_REFUSED' })
  await site.restore({ ...copy, asOfMs: late })
})
