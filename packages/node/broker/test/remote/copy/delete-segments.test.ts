import assert from 'node:assert/strict'
import { AbandonedCopies, deleteSegments } from '../../../src/remote/copy/delete-segments.ts'
import { away, before, replicaTest } from '../replica.ts'

replicaTest('a segment whose objects were not deleted stays listed, and the others go', 'a|b|c', async (replica) => {
  await replica.copier.copyAll()
  before(replica.storage, 'deleteSegment', away)

  await assert.rejects(
    deleteSegments(replica.services, replica.copies, () => true),
    /away/
  )
  assert.equal(replica.listed, '0-0~')
  assert.equal(replica.store.segments.size, 1)
})

replicaTest('an abandoned copy is deleted when the store is back', 'a|b', async (replica) => {
  const { services, store } = replica
  const abandoned = new AbandonedCopies()
  await replica.copier.copyAll()

  store.conditions.isAway = true
  await abandoned.delete(services, replica.copies[0])
  await assert.rejects(abandoned.retry(services), /away/)
  assert.equal(store.segments.size, 1)

  store.conditions.isAway = false
  await abandoned.retry(services)
  assert.equal(store.segments.size, 0)

  store.conditions.isAway = true
  await assert.doesNotReject(abandoned.retry(services), 'nothing is left to delete')
})
