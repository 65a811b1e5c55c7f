// The doctor reports a forgotten pause, but not the backlog that a pause or a limit causes.
import assert from 'node:assert/strict'
import { examineGroup } from '@odradek/operations'
import { examineCluster } from '@odradek/operations/checkup'
import { controlQueue } from '@odradek/operations/queues'
import { assertHealthy, examinedBy, follow } from '../support/follow-remedy.ts'
import { scenario } from '../support/site.ts'

const HOUR_MS = 3_600_000
const settings = {
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1'
}

scenario('the remedy for a forgotten pause', { brokers: 1, isCombined: true, settings }, async (site) => {
  const { sim } = site.cluster
  const queue = site.kafka.queue('sms')
  await queue.setLimits({ rate: { jobs: 1, perMs: HOUR_MS } })
  await queue.addMany([1, 2, 3].map((value) => ({ value })))
  const stop = new AbortController()
  const working = queue.work(() => {}, { signal: stop.signal })
  await site.pass(10_000)
  sim.jumpWallClocks(HOUR_MS / 2)
  await assertHealthy(site)

  stop.abort()
  await working
  const { findings } = await examineCluster(site.clients)
  assert.deepEqual(
    findings.map(({ check }) => check),
    ['groups-without-members']
  )

  await queue.pause()
  sim.jumpWallClocks(23 * HOUR_MS)
  await assertHealthy(site)

  sim.jumpWallClocks(2 * HOUR_MS)
  await follow(site, 'queues-paused', /odradek queue resume (\S+)/, (name) =>
    controlQueue(site.clients, name, (paused) => paused.resume())
  )
})

scenario(
  "the remedy for a pause that holds a queue's group",
  { brokers: 1, isCombined: true, settings },
  async (site) => {
    const queue = site.kafka.queue('sms')
    const stop = new AbortController()
    const working = queue.work(() => {}, { signal: stop.signal })
    await site.pass(10_000)
    stop.abort()
    await working
    await queue.pause()
    await queue.add(1)

    const group = examinedBy(site, () => examineGroup(site.clients, 'sms.jobs'))
    await follow(group, 'groups-queue-held', /odradek queue resume (\S+)/, (name) =>
      controlQueue(site.clients, name, (paused) => paused.resume())
    )
  }
)
