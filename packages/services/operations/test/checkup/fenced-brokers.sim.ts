// A broker that has just stopped has fetched the metadata log as recently as one that is running but fenced.
import assert from 'node:assert/strict'
import { examineCluster } from '@odradek/operations/checkup'
import { follow } from '../support/follow-remedy.ts'
import { scenario } from '../support/site.ts'

scenario('the remedy for a broker that has only just stopped', { brokers: 3 }, async (site) => {
  await site.stop(3)
  const { findings } = await examineCluster(site.clients)
  assert.deepEqual(
    findings.map(({ check }) => check).filter((check) => check.startsWith('brokers-')),
    ['brokers-away']
  )
  await follow(site, 'brokers-away', /Start them/, () => site.start(3))
})
