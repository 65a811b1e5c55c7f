// A broker that loses the end of its log gives new jobs the offsets of the lost ones.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withCluster } from '@odradek/testkit/cluster'

const settings = {
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1',
  'broker.session.timeout.ms': '3000'
}

test('a new job at a reused offset runs while the lost job is still running', () =>
  withCluster({ settings }, async (cluster) => {
    const queue = cluster.kafka.queue<string>('mail', { partitions: 1 })
    const started: string[] = []
    const finish = Promise.withResolvers<void>()
    const handler = ({ value }: { value: string }) => {
      started.push(value)
      return finish.promise
    }
    void queue.work(handler, { concurrency: 2 })
    await queue.add('lost')
    await cluster.until(() => started.length === 1)

    // Empty the log, as a power cut before the first fsync does.
    const node = cluster.sim.node('broker-1')
    node.kill()
    node.restart()
    const [segment] = node.storage.list().filter((path) => /mail\.jobs-0\/\d+\.log$/.test(path))
    await node.world.disk.writeFileAtomic(segment, Buffer.alloc(0))
    await cluster.killBroker(1, 100)

    await cluster.connect(cluster.machine('shop').world).queue<string>('mail').add('new')
    await cluster.sleep(60_000)
    assert.deepEqual(started, ['lost', 'new'])
    finish.resolve()
    await cluster.sleep(60_000)
    assert.deepEqual(started, ['lost', 'new'])
  }))

test('a new job runs at the reused offset of a job that this worker has finished', () =>
  withCluster({ settings }, async (cluster) => {
    const queue = cluster.kafka.queue<string>('mail', { partitions: 1 })
    const started: string[] = []
    const finish = Promise.withResolvers<void>()
    void queue.work(({ value }) => {
      started.push(value)
      return finish.promise
    })
    await queue.add('lost')
    await cluster.until(() => started.length === 1)

    // The job finishes during a power cut that empties the log.
    const node = cluster.sim.node('broker-1')
    node.kill()
    finish.resolve()
    node.restart()
    const [segment] = node.storage.list().filter((path) => /mail\.jobs-0\/\d+\.log$/.test(path))
    await node.world.disk.writeFileAtomic(segment, Buffer.alloc(0))
    await cluster.killBroker(1, 100)

    await cluster.connect(cluster.machine('shop').world).queue<string>('mail').add('new')
    await cluster.sleep(60_000)
    assert.deepEqual(started, ['lost', 'new'])
  }))
