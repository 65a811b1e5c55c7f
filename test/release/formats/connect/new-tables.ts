// The Iceberg table property `odradek.features`. Without it, the sink would take the table for one of 0.11, and stop at
// a new field.
import assert from 'node:assert/strict'
import { BUCKET, FakeLake } from '../../../../packages/plugins/iceberg/test/integration/support/fake-lake.ts'
import { archived } from '../archive.ts'
import { loadLake, saveLake } from '../tables.ts'
import { startNode, type TestNode } from '../test-node.ts'
import { awaitTable } from './lake.ts'
import { type Options, withWorker } from './worker.ts'

const SINK = {
  ...BUCKET,
  'connector.class': 'org.apache.iceberg.connect.IcebergSinkConnector',
  topics: 'visits',
  'iceberg.tables': 'visits',
  'iceberg.tables.auto-create-enabled': 'true',
  'iceberg.control.commit.interval-ms': '200'
}
const ID = { field: 'id', type: 'int32' }
const TIME = { field: 'at', type: 'int64', name: 'io.debezium.time.MicroTimestamp', optional: true }

export const newTables = archived({
  name: 'new-tables',
  title: 'a table keeps the features that it was created with, so a new time field becomes a time column',

  async record() {
    const lake = new FakeLake()
    await using node = await startNode({ dataDir: 'data', topics: ['visits'] })
    await withWorker(node, configureWorker(lake), async () => {
      await send(node, [ID], { id: 1 })
      await awaitTable(lake, 'visits', [{ id: 1 }])
    })
    saveLake(lake)
  },

  async verify() {
    const lake = loadLake()
    await using node = await startNode({ dataDir: 'data' })
    await withWorker(node, configureWorker(lake), async () => {
      await send(node, [ID, TIME], { id: 2, at: 1_700_000_000_123_456 })
      assert.deepEqual(await awaitTable(lake, 'visits', [{ id: 1 }, { id: 2 }]), { id: 'int', at: 'timestamp' })
    })
  }
})

function configureWorker(lake: FakeLake): Options {
  return { mode: 'standalone', connectors: { lake: SINK }, postgresPort: 0, mock: (request) => lake.handle(request) }
}

async function send({ producer }: TestNode, fields: readonly object[], payload: object): Promise<void> {
  await producer.send('visits', { value: JSON.stringify({ schema: { type: 'struct', fields }, payload }) })
}
