// The metrics of a standalone worker and its sink tasks.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import type { World } from '@odradek/world'
import { StandaloneHerder } from '../../src/herder/standalone.ts'
import type { Metric } from '../../src/metrics/task-metrics.ts'
import { scenario } from './bench.ts'

scenario('metrics count records and dead letters, and a failed task keeps its counts', async (bench, cluster) => {
  bench.host.plugins.add({ type: 'sink', name: 'Discard', version: '1', open: () => ({ write() {} }) })
  await using producer = cluster.kafka.producer()
  await producer.sendBatch('in', [{ value: '1' }, { value: '{' }, { value: '3' }])

  const herder = new StandaloneHerder(bench.host)
  const sink = { 'connector.class': 'Discard', topics: 'in' }
  const tolerance = { 'errors.tolerance': 'all', 'errors.deadletterqueue.topic.name': 'out' }
  await herder.start()
  await herder.create({ ...sink, name: 'strict' }, 'RUNNING')
  await herder.create({ ...sink, ...tolerance, name: 'tolerant' }, 'RUNNING')
  await cluster.sleep(10_000)

  const metrics = await herder.metrics()
  const values = (name: string) =>
    metrics.filter((metric) => metric.name === `kafka_connect_${name}`).map(({ value }) => value)
  assert.deepEqual(values('worker_connector_failed_task_count'), [1, 0])
  assert.deepEqual(values('worker_connector_running_task_count'), [0, 1])
  assert.deepEqual(values('sink_task_sink_record_read_total'), [3, 3])
  assert.deepEqual(values('sink_task_sink_record_send_total'), [0, 2])
  assert.deepEqual(values('task_error_total_record_errors'), [1, 1])
  assert.deepEqual(values('task_error_total_records_skipped'), [0, 1])
  assert.deepEqual(values('task_error_deadletterqueue_produce_requests'), [0, 1])

  const labels = (name: string) => metrics.findLast((metric) => metric.name === name)?.labels
  assert.deepEqual(labels('kafka_connect_connector_connector_type'), { connector: 'tolerant', connector_type: 'sink' })
  assert.equal(labels('kafka_consumer_fetch_manager_records_lag')?.clientid, 'connector-consumer-tolerant-0')

  await herder.setTarget('tolerant', 'PAUSED')
  await cluster.sleep(1000)
  const paused = (await herder.metrics()).filter(({ name }) => name.endsWith('_paused_task_count'))
  assert.deepEqual(
    paused.map(({ value }) => value),
    [0, 1]
  )

  await herder.delete('strict')
  assert.ok((await herder.metrics()).every(({ labels }) => labels?.connector !== 'strict'))
  await herder.stop()
})

scenario("a source's faulty metrics are left out, with one warning, and the others remain", async (bench, cluster) => {
  const collectors: Record<string, () => Metric[]> = {
    throws: () => assert.fail('no connection'),
    'bad name': () => [{ name: 'queue size', value: 1 }],
    'bad label': () => [{ name: 'queue_size', labels: { 'queue-name': 'a' }, value: 1 }],
    healthy: () => [{ name: 'queue_size', labels: { queue: 'a b' }, value: 1 }]
  }
  bench.host.plugins.add({
    type: 'source',
    name: 'Idle',
    version: '1',
    async *read({ settings, signal, onMetrics }) {
      onMetrics?.(collectors[settings.name])
      await once(signal, 'abort')
      yield []
    }
  })
  const warnings: string[] = []
  const logger: World['logger'] = {
    log: (level, _logger, message) => void (level === 'WARN' && warnings.push(message)),
    isEnabled: () => true
  }
  const herder = new StandaloneHerder({ ...bench.host, world: { ...bench.host.world, logger } })
  await herder.start()
  for (const name of Object.keys(collectors)) await herder.create({ 'connector.class': 'Idle', name }, 'RUNNING')
  await cluster.sleep(1000)

  await herder.metrics()
  const metrics = await herder.metrics()
  const connectors = (pattern: RegExp) =>
    metrics.filter(({ name }) => pattern.test(name)).map(({ labels }) => labels?.connector)
  assert.deepEqual(connectors(/poll_total/), Object.keys(collectors))
  assert.deepEqual(connectors(/^queue/), ['healthy'])
  assert.equal(warnings.length, 3)
  assert.match(warnings.join('\n'), /no connection.*"queue size".*"queue-name"/s)
  await herder.stop()
})

for (const [name, count] of Object.entries({ 'after its records are sent': 1, 'while its producer is full': 100 })) {
  scenario(`a source reports how long it has waited for Kafka, ${name}`, async (bench, cluster) => {
    const outage = Promise.withResolvers<void>()
    const record = { topic: 'out', value: 'x'.repeat(1000), partition: { file: 'a' }, offset: { at: 1 } }
    bench.host.plugins.add({
      type: 'source',
      name: 'Twice',
      version: '1',
      async *read({ signal }) {
        yield record
        await outage.promise
        yield Array.from({ length: count }, () => record)
        await once(signal, 'abort')
      }
    })
    const herder = new StandaloneHerder({
      ...bench.host,
      worker: { ...bench.host.worker, 'producer.buffer.memory': '20000', 'producer.batch.size': '2000' }
    })
    await herder.start()
    await herder.create({ name: 'source', 'connector.class': 'Twice' }, 'RUNNING')
    const waitSeconds = async () => {
      await cluster.sleep(40_000)
      const metrics = await herder.metrics()
      return Math.round(metrics.find(({ name }) => name === 'odradek_connect_write_wait_seconds')?.value ?? -1)
    }

    assert.equal(await waitSeconds(), 0)
    {
      using _ = cluster.cutOff(cluster.brokers[0].split(':')[0])
      outage.resolve()
      assert.equal(await waitSeconds(), 40)
    }
    assert.equal(await waitSeconds(), 0)
    await herder.stop()
  })
}
