// Followers that fetch late over a working network are no reason for their leader to leave.
import assert from 'node:assert/strict'
import { type Incident, incident } from '../incident.ts'

// The default topic stays on one broker, because the fetches for an idle partition would hide the silence.
const OPTIONS = { brokers: 3, isCombined: true, partitions: 1, replicationFactor: 1 }
const DURABLE = { 'min.insync.replicas': '2' }

async function assertLeaderStays(steps: Incident): Promise<void> {
  await steps.cluster.sim.advance(15_000)
  assert.deepEqual(steps.logged(/asks to be fenced|lost contact/), [])
  assert.equal(steps.state().leader, 1)
}

const PATIENT = { ...OPTIONS, settings: { 'replica.lag.time.max.ms': '30000' } }

incident('followers may have a longer replica.fetch.wait.max.ms than their leader', PATIENT, async (steps) => {
  for (const id of [2, 3]) {
    await steps.stop(id)
    await steps.start(id, { 'replica.fetch.wait.max.ms': '20000' })
    await steps.cluster.settle()
  }
  await steps.create([[1, 2, 3]], DURABLE)
  await steps.commit(['a'])
  await assertLeaderStays(steps)
})

incident('a leader does not hand over to followers whose disks stall', PATIENT, async (steps) => {
  await steps.create(
    [
      [1, 2, 3],
      [2, 3, 1],
      [3, 1, 2]
    ],
    DURABLE
  )
  await steps.commit(['a'])
  for (const id of [2, 3]) steps.storage(id).stall(14_000, steps.replica(id)?.log.path)
  await steps.append(['b'])
  await assertLeaderStays(steps)
})
