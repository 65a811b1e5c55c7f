// The values in the files of the S3 sink are those of the records, or the records are refused.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ConnectValue, JsonConverter, type Schema, type SchemaAndValue, type Settings } from '@odradek/connect'
import { parquetMetadata, parquetReadObjects } from 'hyparquet'
import { openSink } from './sinks.ts'

const base = {
  'store.url': 'http://127.0.0.1:1',
  's3.bucket.name': 'b',
  'aws.access.key.id': 'id',
  'aws.secret.access.key': 's'
}
const PARQUET = { 'format.class': 'ParquetFormat', 'odradek.time.types.enabled': 'true' }

const column = (schema: Schema, ...values: ConnectValue[]): SchemaAndValue[] => {
  const struct: Schema = { type: 'STRUCT', fields: [{ name: 'c', schema }] }
  return values.map((c) => ({ schema: struct, value: { c } }))
}

async function writeFile(settings: Settings, records: readonly SchemaAndValue[]): Promise<ArrayBuffer> {
  const all = { ...base, ...settings, 'flush.size': String(records.length) }
  const run = await openSink('S3Sink', all, ({ method }) => ({ status: method === 'HEAD' ? 404 : 200 }))
  await run.write(records.map(({ schema, value }) => ({ valueSchema: schema, value })))
  const body = run.requests.find(({ method }) => method === 'PUT')?.body
  assert.ok(body, `no file was written: ${run.rejected}`)
  return new Uint8Array(Buffer.from(body)).buffer
}

test("Debezium's infinities become the greatest value of their type in Parquet, and its negative", async () => {
  const greatest = 2n ** 63n - 1n
  const cases: [Schema, markers: ConnectValue[], stored: unknown[]][] = [
    [{ type: 'INT32', name: 'io.debezium.time.Date' }, [2146033979, -(2 ** 31), 7], [2 ** 31 - 1, 1 - 2 ** 31, 7]],
    [{ type: 'INT64', name: 'io.debezium.time.Timestamp' }, [9223372036825200000n, 7], [greatest, 7n]],
    [
      { type: 'INT64', name: 'io.debezium.time.MicroTimestamp' },
      [-9223372036832400000n, -(2n ** 63n)],
      [-greatest, -greatest]
    ]
  ]
  const asIs = (count: unknown) => count
  const parsers = { dateFromDays: asIs, timestampFromMilliseconds: asIs, timestampFromMicroseconds: asIs }
  for (const [schema, markers, stored] of cases) {
    const rows = await parquetReadObjects({ file: await writeFile(PARQUET, column(schema, ...markers)), parsers })
    assert.deepEqual(
      rows.map(({ c }) => c),
      stored
    )
  }
})

test("Parquet annotates Connect's date, time and timestamp with their units", async () => {
  for (const [type, name, expected] of [
    ['INT32', 'Date', 'DATE'],
    ['INT32', 'Time', 'TIME_MILLIS'],
    ['INT64', 'Timestamp', 'TIMESTAMP_MILLIS']
  ] as const) {
    const schema: Schema = { type, name: `org.apache.kafka.connect.data.${name}` }
    const file = await writeFile({ 'format.class': 'ParquetFormat' }, column(schema, new Date(0)))
    assert.equal(parquetMetadata(file).schema[1].converted_type, expected)
  }
})

test('Parquet keeps -0 alongside 0, and has no bounds by which a reader would skip NaN', async () => {
  const values = Array.from({ length: 100 }, (_, at) => [0, -0, Number.NaN, 3][at % 4])
  const file = await writeFile(PARQUET, column({ type: 'FLOAT32' }, ...values))
  assert.deepEqual(
    (await parquetReadObjects({ file })).map(({ c }) => c),
    values
  )
  assert.equal(parquetMetadata(file).row_groups[0].columns[0].meta_data?.statistics?.max_value, undefined)
})

test('Parquet keeps runs of every length, at every place in a page', async () => {
  const runs = Array.from({ length: 70 }, (_, at) => Array(at + 1).fill([null, 'a', 'b', 'c', 'd'][at % 5]))
  const values = runs.flat()
  const settings = { ...PARQUET, 'parquet.codec': 'none' }
  const file = await writeFile(settings, column({ type: 'STRING', optional: true }, ...values))

  const read = (await parquetReadObjects({ file })).map(({ c }) => c)
  assert.deepEqual(read, values)
  assert.ok(file.byteLength < 700, `packed bits alone would take 800 bytes, and the file has ${file.byteLength}`)
})

test('Avro and Parquet refuse a uint64 that would be negative', async () => {
  const unsigned: Schema = { type: 'INT64', parameters: { 'io.confluent.connect.protobuf.Type': 'uint64' } }
  for (const format of ['AvroFormat', 'ParquetFormat']) {
    const write = (records: SchemaAndValue[]) => writeFile({ 'format.class': format }, records)
    await assert.rejects(write(column(unsigned, 2n ** 63n)), /odradek.exact.types=true/)
  }
})

test('JSON files keep all digits, and a null in a field with a default', async () => {
  const text = '{"n":18446744073709551617,"p":12345678901234567.89,"f":1.0}'
  const converter = new JsonConverter({ 'schemas.enable': 'false' }, { keepsValues: true })
  const records = [
    converter.toConnect(Buffer.from(text)),
    ...column({ type: 'STRING', optional: true, default: 'EUR' }, null)
  ]
  assert.equal(String(Buffer.from(await writeFile({}, records))), `${text}\n{"c":null}\n`)
})
