// Every day of a year. Only the broker's wall clock jumps, which costs far less than the timers of a day.
import assert from 'node:assert/strict'
import { Kafka } from '@odradek/queue'
import { sweepSeeds } from '@odradek/testkit'
import { hostOf, PORT, SimCluster } from '../../../../../test/cluster/sim-cluster.ts'
import { type Calendar, runYear } from './year.ts'

const settings = {
  'offsets.topic.num.partitions': '1',
  'offsets.topic.replication.factor': '1',
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1'
}

sweepSeeds('a daily schedule runs once a day for a year, and once after a downtime', { seeds: 1 }, async (sim) => {
  const [broker] = (await SimCluster.start(sim, { brokers: 1, isCombined: true, settings })).brokers
  const { node } = broker
  const sleep = (ms: number) => new Promise<void>((resolve) => void sim.at(ms, 'sleep', resolve))
  let machines = 0
  const connect = () => new Kafka({ brokers: `${hostOf(1)}:${PORT}`, world: sim.node(`client${++machines}`).world })
  const clerk = connect().queue('digests')

  const calendar: Calendar = {
    connect,
    now: () => node.world.clock.now(),
    async advance(ms) {
      node.clockOffsetMs += ms
      // Without a command, the leader would notice the jump only after a minute.
      await clerk.cancel('nothing')
    },
    async advanceStopped(ms) {
      node.kill()
      node.clockOffsetMs += ms
      broker.boot(node.restart())
      while (!broker.isUp) await sleep(100)
    },
    pause: () => sleep(20)
  }
  assert.ok((await sim.complete(runYear(calendar, { skipsQuietDays: false }))) > 4 * 340)
})
