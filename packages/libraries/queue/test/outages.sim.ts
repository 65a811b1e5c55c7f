// `isOutage` of `work`, on one simulated broker, with and without Odradek's extensions for workers.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import { withoutWorkerExtensions } from '../../../../test/cluster/without-worker-extensions.ts'

const settings = {
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1'
}
const down = new Error('the database is down')
const isOutage = (error: unknown) => error === down

function connect(cluster: SimulatedCluster, name: string, isLikeApache: boolean) {
  const { world } = cluster.sim.node(name)
  return cluster.connect(isLikeApache ? withoutWorkerExtensions(world) : world)
}

for (const [broker, isLikeApache] of [
  ['Odradek', false],
  ['Apache Kafka', true]
] as const) {
  test(`on ${broker}, an outage with more deployments than a job has deliveries fails no job`, () =>
    withCluster({ settings }, async (cluster) => {
      const queue = connect(cluster, 'application', isLikeApache).queue<string>('mail')
      await queue.addMany(['a', 'b'].map((value) => ({ value })))

      let isDown = true
      let tries = 0
      const done: string[] = []
      const failures: unknown[] = []
      const deploy = (name: string) => {
        const kafka = connect(cluster, name, isLikeApache)
        const handler = ({ value }: { value: string }, { attempt }: { attempt: number }) => {
          tries++
          if (isDown) throw down
          done.push(`${value} ${attempt}`)
        }
        const options = { concurrency: 2, attempts: 1, isOutage, onFailure: (error: unknown) => failures.push(error) }
        void kafka.queue<string>('mail').work(handler, options)
        return kafka
      }

      for (let round = 0; round < 12; round++) {
        const kafka = deploy(`worker${round}`)
        const before = tries
        await cluster.until(() => tries >= before + 6)
        const startMs = cluster.sim.nowMs
        await kafka.close()
        assert.ok(cluster.sim.nowMs - startMs < 2000, 'the worker closes without waiting')
      }

      // This wait is longer than a lock lasts. Jobs that had used deliveries would run one at a time, as poison jobs.
      const last = deploy('last')
      await cluster.sleep(45_000)
      const { isStalled, waiting = [] } = last.health({ stalledAfterMs: 2000 })
      assert.deepEqual([isStalled, waiting.map(({ kind }) => kind)], [false, ['outage', 'outage']])

      isDown = false
      await cluster.sleep(15_000)
      assert.deepEqual([done.sort(), failures], [['a 1', 'b 1'], []])
      assert.deepEqual([(await queue.counts()).failed, last.health().waiting ?? []], [0, []])
      await last.close()

      // A job that finishes after its first delivery writes a resolution record there.
      const [end] = (
        await cluster.admin.listOffsets([{ topic: 'mail.jobs.failed', partition: 0, spec: 'latest' }])
      ).values()
      assert.equal(end.offset, 0, 'no delivery was used')
    }))
}

test('the ticket of a job gets its result after an outage and a deployment', () =>
  withCluster({ settings }, async (cluster) => {
    const open = (name: string) => {
      const kafka = connect(cluster, name, false)
      return { kafka, queue: kafka.queue<string, string>('mail', { results: {} }) }
    }
    const { queue } = open('application')
    const ticket = await queue.submit('a')

    const first = open('first')
    void first.queue.work(() => Promise.reject(down), { attempts: 1, isOutage })
    await cluster.sleep(10_000)
    await first.kafka.close()

    let tries = 0
    void open('second').queue.work(async () => (tries++ < 3 ? Promise.reject(down) : 'sent'), { attempts: 1, isOutage })
    assert.equal(await queue.result(ticket), 'sent')
  }))
