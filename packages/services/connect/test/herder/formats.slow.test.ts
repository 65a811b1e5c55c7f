import assert from 'node:assert/strict'
import type { Connector } from '../../src/connector.ts'
import { configRecords } from '../../src/distributed/config-state.ts'
import { isNewConnector } from '../../src/settings.ts'
import { scenario, type Worker, type Workers } from '../distributed/workers.ts'

const COMMON = { version: '1', isBuiltIn: true }
const CONNECTORS: Connector[] = [
  { ...COMMON, type: 'source', name: 'own-source', tasks: () => [{}], async *read() {} },
  { ...COMMON, type: 'sink', name: 'own-sink', open: () => ({ write() {} }) }
]
const OFFSETS = {
  source: [{ partition: { file: 'a' }, offset: { at: 1 } }],
  sink: [{ partition: { kafka_topic: 'in', kafka_partition: 0 }, offset: { kafka_offset: 0 } }]
}

const NOTES = { folder: { isExact: true } }

async function startWorker(workers: Workers, mode: string) {
  await workers.cluster.admin.createTopics([{ name: 'in' }])
  const worker = await (mode === 'standalone'
    ? workers.standalone({}, { load: async () => new Map(), write: async () => {} })
    : workers.start('w'))
  for (const connector of CONNECTORS) worker.herder.options.plugins.add(connector)
  return worker
}

type AnyWorker = Awaited<ReturnType<typeof startWorker>>

const isNew = ({ herder }: AnyWorker | Worker): boolean => isNewConnector(herder.taskConfigs('c')[0])

/** Replaces the offsets, or resets them. Then deletes the connector and creates it again. */
async function recreate(worker: AnyWorker, config: object, offsets?: object): Promise<void> {
  await worker.ask('PUT /connectors/c/stop')
  assert.equal(await worker.ask(`${offsets ? 'PATCH' : 'DELETE'} /connectors/c/offsets`, offsets && { offsets }), 200)
  assert.equal(await worker.ask('DELETE /connectors/c'), 204)
  assert.equal(await worker.ask('PUT /connectors/c/config', config), 201)
}

for (const type of ['source', 'sink'] as const) {
  const config = { name: 'c', 'connector.class': `own-${type}`, topics: 'in' }

  for (const mode of ['standalone', 'distributed']) {
    scenario(`${mode}: a new ${type} stays new when it is recreated with offsets`, async (workers) => {
      const worker = await startWorker(workers, mode)
      await worker.ask('PUT /connectors/c/config', config)
      assert.equal(isNew(worker), true)
      assert.deepEqual(worker.herder.connectorInfo('c').config, config)

      await recreate(worker, config, OFFSETS[type])
      assert.equal(isNew(worker), true)
    })

    scenario(`${mode}: a ${type} with earlier offsets does not become new by a reset`, async (workers, cluster) => {
      const worker = await startWorker(workers, mode)
      if (type === 'sink') {
        await cluster.admin.alterConsumerGroupOffsets('connect-c', [{ topic: 'in', partition: 0, offset: 0 }])
      } else {
        // A connector that is not built in has no record of its formats.
        await worker.put()
        await workers.feed('c-0', {})
        await worker.ask('DELETE /connectors/c')
      }
      await worker.ask('PUT /connectors/c/config', config)
      assert.equal(isNew(worker), false)

      await recreate(worker, config)
      assert.equal(isNew(worker), false)
    })
  }

  scenario(`a ${type} without offsets keeps the earlier formats if its settings say so`, async (workers) => {
    const worker = await startWorker(workers, 'standalone')
    assert.equal(await worker.ask('PUT /connectors/c/config', { ...config, 'odradek.formats': '0.11' }), 201)
    assert.equal(isNew(worker), false)

    await recreate(worker, config)
    assert.equal(isNew(worker), false)
  })

  scenario(`a ${type} that an earlier worker stored is not new, even without offsets`, async (workers) => {
    const worker = await startWorker(workers, 'distributed')
    await workers.append('configs', configRecords.connector('c', config))
    await workers.settle()
    await worker.ask('PUT /connectors/c/config', { ...config, changed: 'true' })
    assert.equal(isNew(worker), false)

    await recreate(worker, config)
    assert.equal(isNew(worker), false)
  })
}

for (const isUpsert of [false, true])
  scenario(
    `a new ${isUpsert ? 'upsert ' : ''}sink stays new when its worker loses its offset file`,
    async (workers, cluster) => {
      await cluster.admin.createTopics([{ name: 'in' }])
      await cluster.kafka.producer().send('in', { key: 'k', value: 'v' })
      const starts: unknown[] = []
      const connector: Connector = {
        ...COMMON,
        type: 'sink',
        name: 'noting-sink',
        keyedCopy: () => (isUpsert ? { appliesTombstones: true } : undefined),
        async open({ settings, notes }) {
          starts.push([isNewConnector(settings), await notes?.get('folder')])
          return { write() {}, formatNotes: isUpsert ? undefined : NOTES }
        }
      }

      for (let run = 0; run < 2; run++) {
        const worker = await workers.standalone({}, { load: async () => new Map(), write: async () => {} })
        worker.herder.options.plugins.add(connector)
        const config = { 'connector.class': 'noting-sink', topics: 'in' }
        assert.equal(await worker.ask('PUT /connectors/c/config', config), 201)
        await cluster.sleep(20_000)
        await worker.herder.stop()
      }
      assert.deepEqual(starts, [
        [true, undefined],
        [true, isUpsert ? undefined : NOTES.folder]
      ])
    }
  )

for (const hasRecord of [false, true])
  scenario(`a new sink with latest stays new after its start offsets, with a record: ${hasRecord}`, async (workers) => {
    const { cluster } = workers
    await cluster.admin.createTopics([{ name: 'in', numPartitions: 2 }])
    const starts: unknown[] = []
    const connector: Connector = {
      ...COMMON,
      type: 'sink',
      name: 'noting-sink',
      async open({ settings, notes }) {
        starts.push([isNewConnector(settings), await notes?.get('folder')])
        // A start offset that was committed meanwhile would lack the notes.
        await cluster.sleep(8000)
        return { write() {}, formatNotes: NOTES }
      }
    }

    for (let run = 0; run < 2; run++) {
      const settings = { 'consumer.auto.offset.reset': 'latest' }
      const worker = await workers.standalone(settings, { load: async () => new Map(), write: async () => {} })
      worker.herder.options.plugins.add(connector)
      await worker.ask('PUT /connectors/c/config', { 'connector.class': 'noting-sink', topics: 'in' })
      await cluster.sleep(20_000)
      if (hasRecord) await cluster.kafka.producer().send('in', { partition: 1, value: 'v' })
      await cluster.sleep(2000)
      await worker.herder.stop()
    }
    assert.deepEqual(starts[1], [true, NOTES.folder])
  })
