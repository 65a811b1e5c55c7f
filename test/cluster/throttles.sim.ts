// The rates of throttled reassignments. Apache Kafka 4.3.1 reaches the same ones on average: see
// docs/internals/broker.md.
import assert from 'node:assert/strict'
import { CONFIG_RESOURCE_BROKER } from '@odradek/metadata'
import { incident } from './incident.ts'

const RATE = 200_000
const SECONDS = 20
/** The keys of a batch of about 11 kB. */
const KEYS = Array.from({ length: 100 }, () => 'key')

for (const [side, brokerId] of [
  ['leader', 1],
  ['follower', 3]
] as const) {
  const options = { brokers: 3, settings: { 'replica.fetch.max.bytes': '50000' } }
  incident(
    `a reassignment gets the part of the ${side}'s throttle that in-sync replicas leave`,
    options,
    async (steps) => {
      await steps.create([
        [1, 2],
        [1, 3]
      ])
      for (let batch = 0; batch < 500; batch++) await steps.append(KEYS)
      await steps.commit(KEYS)
      await steps.configure(`${side}.replication.throttled.replicas`, '*')
      const broker = { resourceType: CONFIG_RESOURCE_BROKER, resourceName: String(brokerId) }
      await steps.configure(`${side}.replication.throttled.rate`, String(RATE), broker)
      await steps.reassign([1, 2, 3])
      const sizes = () => [0, 1].map((partition) => steps.replica(3, partition)?.log.sizeInBytes ?? 0)
      const write = async (seconds: number): Promise<void> => {
        for (let batch = 0; batch < seconds * 10; batch++) {
          await steps.append(KEYS, 1)
          await steps.cluster.sim.advance(100)
        }
      }
      await write(2)
      const before = sizes()
      await write(SECONDS)
      const [moved, inSync] = sizes().map((size, partition) => (size - before[partition]) / SECONDS)
      assert.ok(inSync > 100_000, `the in-sync replica got only ${inSync} bytes a second`)
      assert.ok(
        Math.abs(moved + inSync - RATE) < RATE / 20,
        `${moved} bytes a second moved beside ${inSync} of the in-sync replica`
      )
    }
  )
}

incident('writes continue and are kept while a single replica gets slow copies', { brokers: 4 }, async (steps) => {
  await steps.create([[4]], { 'min.insync.replicas': '2' })
  await steps.commit(['a'])
  await steps.stop(3)
  await steps.reassign([4, 1, 3])
  await steps.until(() => steps.state().isr.includes(1))
  await steps.commit(['b'])

  await steps.stop(1)
  await steps.commit(['c'])
  await steps.stop(4)
  await steps.start(1)
  await steps.cluster.sim.advance(5000)
  assert.equal(steps.state().leader, -1, 'broker 1 lacks a committed record')

  await steps.start(4)
  await steps.start(3)
  await steps.assertInSync([1, 3, 4], 3)
})
