// Values that Java's converters or PostgreSQL would change, on their way through a worker into the PostgreSQL sink.
import assert from 'node:assert/strict'
import { startKafka } from 'odradek'
import { managedTest } from '../../../../../test/support/postgres/server.ts'
import { eventually, TestWorker } from '../../../../services/connect/test/support/test-worker.ts'

managedTest('plain JSON keeps its digits and its strings, and JSON against its schema is refused', async (database) => {
  await using broker = await startKafka({ config: { 'group.initial.rebalance.delay.ms': 0 } })
  await using worker = await TestWorker.start({ bootstrapServers: broker.bootstrapServers })
  const copy = async (topic: string, hasSchemas: boolean, values: readonly string[]): Promise<void> => {
    await worker.kafka.producer().sendBatch(
      topic,
      values.map((value) => ({ value }))
    )
    await worker.request('PUT', `/connectors/${topic}/config`, {
      ...database.sink,
      topics: topic,
      'auto.create': 'true',
      'value.converter': 'JsonConverter',
      'value.converter.schemas.enable': String(hasSchemas)
    })
  }

  await copy('plain', false, [
    '{"id":1,"n":18446744073709551617,"o":{"p":1.000000000000000001}}',
    '{"id":2,"n":12345678901234567.89,"o":"123"}',
    '{"id":3,"n":0.10000000000000001,"o":"{}"}'
  ])
  await database.sql('CREATE TABLE means (x float8)')
  await copy('means', false, ['{"x":0.33333333333333333333}'])
  const schema = '{"type":"struct","fields":[{"field":"n","type":"int32"}]}'
  await copy('typed', true, [`{"schema":${schema},"payload":{"n":"7"}}`])

  await eventually(async () =>
    assert.deepEqual(await database.sql('SELECT n, o::text FROM plain ORDER BY id'), [
      '18446744073709551617|{"p": 1.000000000000000001}',
      '12345678901234567.89|"123"',
      '0.1|"{}"'
    ])
  )
  await database.shows('SELECT x FROM means', ['0.3333333333333333'])
  await eventually(async () =>
    assert.match(
      JSON.stringify((await worker.request('GET', '/connectors/typed/status')).body),
      /Field n is not of type INT32/
    )
  )
})

managedTest('negative and long times keep their values after the advice of the error', async (database) => {
  await using broker = await startKafka({ config: { 'group.initial.rebalance.delay.ms': 0 } })
  await using worker = await TestWorker.start({ bootstrapServers: broker.bootstrapServers })
  const schema = { type: 'struct', fields: [{ field: 't', type: 'int64', name: 'io.debezium.time.MicroTime' }] }
  await worker.kafka.producer().sendBatch(
    'times',
    [-90, -10, 60, 2250].map((minutes) => ({ value: JSON.stringify({ schema, payload: { t: minutes * 60_000_000 } }) }))
  )
  await database.sql('CREATE TABLE times (t time)')
  await worker.request('PUT', '/connectors/times/config', { ...database.sink, topics: 'times' })

  const advice = await eventually(async () => {
    const status = JSON.stringify((await worker.request('GET', '/connectors/times/status')).body)
    return /ALTER TABLE .*? TYPE interval .*?;/.exec(status)?.[0] ?? assert.fail(status)
  })
  await database.sql(advice.replaceAll('\\"', '"'))
  await worker.request('POST', '/connectors/times/tasks/0/restart')
  await database.shows('SELECT t FROM times ORDER BY t', ['-01:30:00', '-00:10:00', '01:00:00', '37:30:00'])
})
