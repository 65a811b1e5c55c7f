// Compares the metrics of our workers with those of Apache Kafka's, which record.ts has written to apache.ndjson.
import assert from 'node:assert/strict'
import type { Metric } from '@odradek/connect'
import { Goldens } from '@odradek/testkit'
import { toFamilies } from '../../../packages/programs/server/src/connect/metrics-listener.ts'
import { StandaloneHerder } from '../../../packages/services/connect/src/herder/standalone.ts'
import { scenario as workerScenario } from '../../../packages/services/connect/test/worker/bench.ts'
import { scenario as mirrorScenario } from '../../../packages/services/mirror/test/flow.ts'

interface Recorded {
  readonly name: string
  readonly type: string
  readonly labels: readonly string[]
}

const recorded = new Goldens(import.meta.dirname).lines<Recorded>('apache.ndjson')
/** These labels identify the task, and may be added to Apache Kafka's. */
const OWNER_LABELS = ['flow', 'connector', 'task']

function assertRecorded(metrics: readonly Metric[], familyCount: number): void {
  const families = toFamilies(metrics).filter(({ name }) => !name.startsWith('odradek_'))
  assert.equal(families.length, familyCount)
  for (const { name, type } of families) {
    const expected = recorded.find((family) => family.name === name) ?? assert.fail(`Apache Kafka has no ${name}`)
    const isCompared = (label: string) => expected.labels.includes(label) || !OWNER_LABELS.includes(label)
    for (const { labels = {} } of metrics.filter((metric) => metric.name === name))
      assert.deepEqual({ name, type, labels: Object.keys(labels).filter(isCompared).sort() }, expected)
  }
}

workerScenario("a sink's metrics have Apache Kafka's names, types and labels", async (bench, cluster) => {
  bench.host.plugins.add({ type: 'sink', name: 'Discard', version: '1', open: () => ({ write() {} }) })
  await using producer = cluster.kafka.producer()
  await producer.send('in', { value: '1' })

  const herder = new StandaloneHerder(bench.host)
  await herder.start()
  await herder.create({ name: 'sink', 'connector.class': 'Discard', topics: 'in' }, 'RUNNING')
  await cluster.sleep(10_000)
  assertRecorded(await herder.metrics(), 24)
  await herder.stop()
})

mirrorScenario("MirrorMaker's metrics have Apache Kafka's names, types and labels", async (flow) => {
  await flow.createTopic('orders', 'a')
  const maker = await flow.start({})
  await flow.expectCopy('orders', 'a')
  await flow.east.sleep(1000)
  assertRecorded(await maker.metrics(), 29)
  await maker.stop()
})
