// A new leader withholds the jobs that may still be running, and no others.
import assert from 'node:assert/strict'
import { Kafka } from '@odradek/queue'
import { sweepSeeds } from '@odradek/testkit'
import { hostOf, PORT } from '../sim-cluster.ts'
import { startCluster } from './cluster.ts'

sweepSeeds(
  'new jobs start at once after a leader change, and running jobs keep their locks',
  { seeds: 1 },
  async (sim) => {
    const cluster = await startCluster(sim, 3)
    const brokers = [1, 2, 3].map((id) => `${hostOf(id)}:${PORT}`).join()
    const [busy, idle] = ['busy', 'idle'].map((host) =>
      new Kafka({ brokers, world: sim.node(host).world }).queue<string>('mail', { partitions: 1 })
    )
    const started: string[] = []
    const signals: AbortSignal[] = []
    void busy.work(
      ({ value }, { signal }) => {
        started.push(value)
        signals.push(signal)
        return new Promise<void>(() => {})
      },
      { concurrency: 1 }
    )
    await sim.complete(idle.add('running'))
    await sim.run({ until: () => started.length === 1, maxVirtualMs: 20_000 })
    void idle.work(async ({ value }) => void started.push(value))
    await sim.advance(6000)

    // The busy worker reclaims its lock only after the other one has fetched from the new leader.
    sim.node('busy').suspend()
    const leader = cluster.image.partition('mail.jobs', 0)?.leader ?? assert.fail()
    void cluster.brokers[leader - 1].server?.shutdown()
    await sim.run({ until: () => cluster.image.partition('mail.jobs', 0)?.leader !== leader, maxVirtualMs: 5000 })
    void idle.add('new')
    await sim.advance(1800)
    assert.deepEqual(started, ['running', 'new'])

    sim.node('busy').resume()
    await sim.advance(6000)
    assert.deepEqual(started, ['running', 'new'])
    assert.equal(signals[0].aborted, false)
  }
)
