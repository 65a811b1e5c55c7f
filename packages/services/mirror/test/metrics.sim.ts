// The metrics of MirrorMaker, and through it those of a distributed worker and its source tasks.
import assert from 'node:assert/strict'
import { scenario, TIMESTAMP } from './flow.ts'

const COPY = 'kafka_connect_mirror_mirrorsourceconnector_'

for (const support of ['disabled', 'enabled']) {
  scenario(`metrics count the copied records, with exactly-once support ${support}`, async (flow) => {
    await flow.createTopic('orders', 'abc')
    const maker = await flow.start({
      'east.exactly.once.source.support': support,
      'west.consumer.isolation.level': 'read_committed'
    })
    await flow.expectCopy('orders', 'abc')
    await flow.east.sleep(1000)

    const metrics = await maker.metrics()
    const find = (name: string) => metrics.find((metric) => metric.name === name) ?? assert.fail(name)
    const task = { flow: 'west->east', connector: 'MirrorSourceConnector', task: '0' }
    assert.deepEqual(find('kafka_connect_connector_task_status').labels, { ...task, status: 'running' })
    assert.equal(find('kafka_connect_source_task_source_record_poll_total').value, 3)
    assert.equal(find('kafka_connect_source_task_source_record_write_total').value, 3)
    assert.ok(find('kafka_connect_worker_rebalance_completed_rebalances_total').value > 0)
    assert.equal(find('kafka_connect_worker_rebalance_rebalancing').value, 0)
    assert.equal(find('kafka_connect_coordinator_assigned_tasks').value, find('kafka_connect_worker_task_count').value)
    const lag = find('kafka_consumer_fetch_manager_records_lag')
    const clientid = '"west->east|MirrorSourceConnector-0|replication-consumer"'
    assert.deepEqual([lag.labels, lag.value], [{ ...task, clientid, topic: 'orders', partition: '0' }, 0])

    const { labels, value } = find(`${COPY}record_count`)
    assert.deepEqual(
      [labels, value],
      [{ ...task, source: 'west', target: 'east', topic: 'west.orders', partition: '0' }, 3]
    )
    const [ageMs, latencyMs] = ['record_age_ms', 'replication_latency_ms'].map((name) => find(COPY + name).value)
    assert.ok(ageMs > 0 && ageMs <= latencyMs && latencyMs < flow.machine.world.clock.now() - TIMESTAMP)
    await maker.stop()
  })
}

scenario('the lag of a partition includes the records that wait behind a rejected one', async (flow) => {
  await flow.createTopic('orders', 'ab', 2)
  await flow.west.kafka.producer().send('orders', { partition: 0, value: 'x'.repeat(1000), timestamp: TIMESTAMP })
  const maker = await flow.start({ 'east.producer.max.request.size': '500' })
  await flow.east.sleep(10_000)

  for (const expected of [4, 7, 10]) {
    await flow.send('orders', 'cde')
    await flow.east.sleep(5000)
    const lags = (await maker.metrics()).filter(({ name }) => name === 'kafka_consumer_fetch_manager_records_lag')
    assert.deepEqual(Object.fromEntries(lags.map(({ labels, value }) => [labels?.partition, value])), {
      0: expected,
      1: 0
    })
  }
  await maker.stop()
})

scenario('the series of a deleted topic disappear', async (flow) => {
  await flow.createTopic('orders', 'abc')
  const maker = await flow.start({ 'refresh.topics.interval.seconds': '1' })
  await flow.expectCopy('orders', 'abc')
  const hasSeries = async () => (await maker.metrics()).some(({ labels }) => labels?.topic?.endsWith('orders'))
  assert.ok(await hasSeries())

  await flow.west.admin.deleteTopics(['orders'])
  await flow.east.sleep(5000)
  assert.ok(!(await hasSeries()))
  await maker.stop()
})
