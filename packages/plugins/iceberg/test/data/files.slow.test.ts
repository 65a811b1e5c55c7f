import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng, type Prng } from '@odradek/base'
import { compare } from '@odradek/connectors/shared'
import { parquetMetadataAsync } from 'hyparquet'
import { loadParquet } from '../../src/data/parquet.ts'
import { parsePartitionSpec } from '../../src/data/partitions.ts'
import { toBound, upperBound } from '../../src/data/primitives.ts'
import { readRows } from '../../src/data/reader.ts'
import { children } from '../../src/data/schema.ts'
import { TableWriter, type TableWriterOptions } from '../../src/data/table-writer.ts'
import {
  FileContent,
  type NestedField,
  type Primitive,
  type PrimitiveType,
  type Row,
  type TableSchema,
  type Type,
  type Value,
  type WrittenFile
} from '../../src/data/types.ts'
import { table } from './tables.ts'

const parquet = await loadParquet()
const FLOATS = [0, -0, 1.5, -2, Number.NaN, Number.NEGATIVE_INFINITY]
const VALUES: Record<string, Primitive[]> = {
  boolean: [true, false],
  int: [0, -1, 2 ** 31 - 1, -(2 ** 31)],
  long: [0, -1, 2 ** 31, 2 ** 32, 1 - 2 ** 53, 2n ** 63n - 1n, -(2n ** 63n)],
  float: FLOATS,
  double: FLOATS,
  date: [-1, 20_000],
  time: [0, 86_399_999_999],
  timestamptz: [-1, 253402300799999999n],
  string: ['', 'a', 'ab', 'aé', '\ufeff', '🧵', 'x'.repeat(70)],
  uuid: [Buffer.alloc(16, 1), Buffer.alloc(16, 200)],
  binary: [Buffer.of(), Buffer.of(1), Buffer.alloc(70, 255)],
  'decimal(9, 2)': [0n, -999999999n, 128n],
  'decimal(18, 2)': [0n, 1n - 10n ** 18n, 128n],
  'decimal(19, 0)': [0n, -1n, 10n ** 19n - 1n],
  'decimal(38, 2)': [0n, -1n, 1n - 10n ** 38n, 2n ** 63n]
}

function createWriter(schema: TableSchema, partitionBy = '', options: Partial<TableWriterOptions> = {}): TableWriter {
  let files = 0
  const spec = parsePartitionSpec(schema, partitionBy)
  return new TableWriter({ parquet, schema, spec, properties: {}, newPath: () => `file-${files++}`, ...options })
}

const read = async ({ bytes }: WrittenFile, schema: TableSchema): Promise<Row[]> =>
  (await Array.fromAsync(readRows(parquet, bytes, schema))).flat()

function drawSchema(random: Prng): TableSchema {
  let id = 0
  const fields = (names: string[], depth: number): NestedField[] =>
    names.map((name) => ({ id: ++id, name, required: random.chance(0.5), type: type(depth) }))
  const type = (depth: number): Type => {
    if (depth === 3 || random.chance(0.6)) return random.pick(Object.keys(VALUES)) as PrimitiveType
    const [a, b] = fields(['key', 'list'], depth + 1)
    return random.pick<Type>([
      { type: 'struct', fields: [a, b] },
      { type: 'list', 'element-id': a.id, element: a.type, 'element-required': a.required },
      { type: 'map', 'key-id': a.id, key: a.type, 'value-id': b.id, value: b.type, 'value-required': b.required }
    ])
  }
  return { type: 'struct', 'schema-id': 0, fields: fields(['__proto__', 'a.b', 'a_x2Eb', '1'], 0) }
}

function drawValue(random: Prng, { type, required }: Pick<NestedField, 'type' | 'required'>): Value {
  if (!required && random.chance(0.3)) return null
  if (typeof type === 'string') return random.pick(VALUES[type])
  const entry = () => children(type).map((field) => drawValue(random, field))
  if (type.type === 'struct') return entry()
  return Array.from({ length: random.below(3) }, () => (type.type === 'map' ? entry() : entry()[0]))
}

test('files of any schema give back their rows, and have their counts and bounds', async () => {
  for (let seed = 0; seed < 50; seed++) {
    const random = createPrng(seed)
    const schema = drawSchema(random)
    const rows = Array.from(
      { length: random.between(1, 12) },
      () => drawValue(random, { type: schema, required: true }) as Row
    )
    const properties = {
      'write.parquet.compression-codec': random.pick(['zstd', 'snappy', 'gzip', 'brotli', 'uncompressed']),
      'write.metadata.metrics.default': 'full'
    }
    const writer = createWriter(schema, '', { properties })
    for (const row of rows) writer.add(row)
    const [file] = writer.finish()
    assert.deepEqual(await read(file, schema), rows, `seed ${seed}`)
    const { nullValueCounts, nanValueCounts, lowerBounds, upperBounds } = file.description
    for (const [at, { id, type }] of schema.fields.entries()) {
      if (typeof type !== 'string') continue
      const values = rows.flatMap((row) => (row[at] as Primitive | null) ?? [])
      const ordered = values.filter((value) => !Number.isNaN(value)).sort(compare)
      const bounds = ordered.map((value) => toBound(type, value))
      assert.deepEqual(
        [nullValueCounts.get(id), nanValueCounts.get(id) ?? 0, lowerBounds.get(id), upperBounds.get(id)],
        [rows.length - values.length, values.length - ordered.length, bounds[0], bounds.at(-1)],
        `seed ${seed}`
      )
    }
  }
})

/** The encoding of each column in each row group. */
async function encodings({ bytes }: WrittenFile): Promise<string[][]> {
  const footer = await parquetMetadataAsync(new Uint8Array(bytes).buffer)
  return footer.row_groups.map(({ columns }) => columns.map((column) => String(column.meta_data?.encodings[0])))
}

test('a column has a dictionary in the row groups in which that is smaller and within its limit', async () => {
  const random = createPrng('dictionaries')
  const word = () => random.uint32().toString(36) + random.uint32().toString(36)
  const words = Array.from({ length: 300 }, word)
  const schema = table({ id: 'long', few: 'string', late: 'string', changing: 'string', number: 'double' })
  const rows = Array.from({ length: 40_000 }, (_, id): Row => {
    const late = id < 10_000 ? null : random.pick(words)
    return [id, random.pick(words), late, id < 25_000 ? random.pick(words) : word(), random.pick(FLOATS)]
  })
  const properties = { 'write.parquet.row-group-size-bytes': '900000', 'write.parquet.dict-size-bytes': '10000' }
  const writer = createWriter(schema, '', { properties })
  for (const row of rows) writer.add(row)
  const [file] = writer.finish()

  const [plain, indexed] = ['PLAIN', 'PLAIN_DICTIONARY']
  const groups = await encodings(file)
  assert.deepEqual(groups[0], [plain, indexed, indexed, indexed, indexed])
  assert.deepEqual(groups.at(-1), [plain, indexed, indexed, plain, indexed])
  assert.deepEqual([await read(file, schema), writer.memoryBytes], [rows, 0])
})

test('files of any schema give back rows that repeat', async () => {
  for (let seed = 0; seed < 20; seed++) {
    const random = createPrng(seed)
    const schema = drawSchema(random)
    const rows = Array.from({ length: 300 }, () => drawValue(random, { type: schema, required: true }) as Row)
    const writer = createWriter(schema, '', { properties: { 'write.parquet.compression-codec': 'uncompressed' } })
    for (const row of rows) writer.add(row)
    const [file] = writer.finish()
    assert.deepEqual(await read(file, schema), rows, `seed ${seed}`)
  }
})

test('a large file is read a page at a time, into a newer schema', async () => {
  const properties = { 'write.parquet.row-group-size-bytes': '3200000' }
  const writer = createWriter(table({ id: 'int', text: 'string' }), '', { properties })
  const rows = Array.from({ length: 18 }, (_, id) => [id, String(id % 10).repeat(400_000)])
  for (const row of rows) writer.add(row)
  const [{ bytes, description }] = writer.finish()
  const pages = await Array.fromAsync(readRows(parquet, bytes, table({ renamed: 'long', text: 'string', new: 'int' })))
  assert.deepEqual(
    pages.map((page) => page.length),
    [5, 5, 5, 3]
  )
  assert.deepEqual(
    pages.flat(),
    rows.map((row) => [...row, null])
  )
  assert.equal(description.splitOffsets.length, 2)
  assert.equal(description.upperBounds.get(1)?.readInt32LE(), 17)
  assert.equal(String(description.upperBounds.get(2)), '999999999999999:')
})

test('a shortened upper bound is greater than the value, or absent', () => {
  assert.equal(String(upperBound('string', '\ud7ff\u{10ffff}z', 2)), '\ue000')
  assert.deepEqual(upperBound('binary', Buffer.of(1, 255, 3), 2), Buffer.of(2))
  assert.equal(upperBound('binary', Buffer.of(255, 255, 3), 2), undefined)
})

test('the rows of 1,000 partitions stay within the limit of memory', () => {
  const properties = { 'write.parquet.compression-codec': 'uncompressed' }
  const writer = createWriter(table({ id: 'int', data: 'binary' }), 'id', { properties })
  const data = Buffer.alloc(3000)
  let taken = 0
  for (let count = 1; count <= 2500; count++) {
    writer.add([count % 1000, data])
    for (const file of writer.takeFiles(6e6)) taken += file.description.recordCount
    assert.ok((count - taken) * data.length <= writer.memoryBytes && writer.memoryBytes <= 6e6)
  }
  for (const file of writer.finish()) taken += file.description.recordCount
  assert.deepEqual([taken, writer.memoryBytes], [2500, 0])
})

test('the keys of upserts and deletes go into one file for all partitions', async () => {
  const schema = table({ region: 'int', id: 'int' })
  const writer = createWriter(schema, 'region', { upserts: { keyIds: [2], unpartitionedSpecId: 1 } })
  writer.upsert([7, 1])
  writer.upsert([8, 2])
  writer.delete([null, 3])
  const files = await Array.fromAsync(writer.finish(), async (file) => {
    const { content, specId, partition, equalityIds } = file.description
    return [content, specId, partition, equalityIds, await read(file, schema)]
  })
  assert.deepEqual(files.sort(), [
    [FileContent.DATA, 0, [7], undefined, [[7, 1]]],
    [FileContent.DATA, 0, [8], undefined, [[8, 2]]],
    [FileContent.EQUALITY_DELETES, 1, [], [2], [1, 2, 3].map((id) => [null, id])]
  ])
})

test('a file that reaches its target size is given out at once, and finished files hold no memory', () => {
  const writer = createWriter(table({ n: 'int' }), '', { properties: { 'write.target-file-size-bytes': '1' } })
  for (let n = 0; n < 15_000; n++) writer.add([0])
  const counts = (files: Iterable<WrittenFile>) => Array.from(files, ({ description }) => description.recordCount)
  assert.deepEqual(counts(writer.takeFiles(Infinity)), [10_000])
  assert.deepEqual(counts(writer.takeFiles(writer.memoryBytes - 1)), [], 'compression makes enough room')
  assert.deepEqual([counts(writer.finish()), writer.memoryBytes], [[5000], 0])
})

test("another writer's file without field ids or in another unit of time is not read", async () => {
  for (const column of [
    { field_id: undefined },
    { type: 'INT96' },
    { converted_type: 'TIMESTAMP_MILLIS' },
    { logical_type: { unit: 'NANOS' } }
  ]) {
    const parquetMetadataAsync = () => ({ schema: [{ name: 'at', type: 'INT64', field_id: 1, ...column }] })
    const rows = readRows({ parquetMetadataAsync } as never, Buffer.of(), table({ at: 'timestamp' }))
    await assert.rejects(Array.fromAsync(rows), /no field id, or is not in microseconds/)
  }
})
