import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { type ConnectObject, RetriableError, readFrom, type Settings, type SinkContext } from '@odradek/connect'
import { simulate } from '@odradek/testkit'
import { toRecords } from '@odradek/testkit/connect-records'
import { createMemoryDisk, createNodeWorld } from '@odradek/world/node'
import { fileSink } from '../src/file/sink.ts'
import { fileSource } from '../src/file/source.ts'

function openSink(connector: ReturnType<typeof fileSink>, settings: Settings, more: Partial<SinkContext> = {}) {
  const signal = new AbortController().signal
  return connector.open({ settings, signal, reject: (_, error) => Promise.reject(error), log() {}, ...more })
}

const sourceOfInput = (chunks: readonly Buffer[]) =>
  fileSource(createNodeWorld(), '1', { read: () => Readable.from(chunks), write: assert.fail })

test('lines and their ends may cross the chunks in which a file is read', async () => {
  const disk = createMemoryDisk()
  const source = fileSource(createNodeWorld({ disk }), '1')
  const chunk = 64 * 1024
  const lines = [`${'a'.repeat(chunk - 1)}\r\n`, `${'ž'.repeat(2 * chunk)}\r`, '\r\n', 'b\n']
  await disk.writeFileAtomic('/lines', Buffer.from(`${lines.join('')}half`))
  const settings = { file: '/lines', topic: 't', 'batch.size': '2' }
  const records = await readFrom(source, settings, { records: 4 })
  assert.deepEqual(
    records.map(({ value, offset }) => [value, offset.position]),
    lines.map((line, at) => [line.trimEnd(), Buffer.byteLength(lines.slice(0, at + 1).join(''))])
  )
  const [next] = await readFrom(source, settings, { records: 1, offsets: [records[2]] })
  assert.equal(next.value, 'b')
})

test('the sink removes the part of a delivery that a full disk has taken, and syncs before offsets are committed', async (t) => {
  const disk = createMemoryDisk()
  await disk.writeFileAtomic('/lines', Buffer.from('old\n'))
  const file = await disk.open('/lines', 'write')
  t.mock.method(disk, 'open', async () => file)
  const sync = t.mock.method(file, 'sync')
  const write = file.write.bind(file)
  const writePart = async (position: number, [bytes]: readonly Buffer[]) => {
    await write(position, [bytes.subarray(0, 2)])
    throw new Error('no space left')
  }
  t.mock.method(file, 'write', writePart, { times: 1 })

  const sink = await openSink(fileSink(createNodeWorld({ disk }), '1'), { file: '/lines' })
  const records = toRecords([{ value: 'new' }])
  await assert.rejects(async () => sink.write(records), RetriableError)
  await sink.write(records)
  await sink.flush?.()
  assert.equal(String(await disk.readFile('/lines')), 'old\nnew\n')
  assert.equal(sync.mock.callCount(), 1)
})

test('a power cut keeps a new file whose offsets were committed', async () => {
  for (let seed = 1; seed <= 5; seed++) {
    await simulate({ seed }, async (sim) => {
      const node = sim.node('a')
      const deliver = async (): Promise<void> => {
        const sink = await openSink(fileSink(node.world, '1'), { file: '/lines' })
        await sink.write(toRecords([{ value: 'new' }]))
        await sink.flush?.()
      }
      await sim.complete(deliver())
      node.losePower()
      assert.deepEqual(node.storage.list(), ['/lines'])
    })
  }
})

test("the sink writes a struct from a schema registry as Java's text, and others as JSON", async () => {
  const valueSchema = { type: 'STRUCT', fields: [{ name: 'n', schema: { type: 'FLOAT64' } }] } as const
  const lines: string[] = []
  for (const valueConverter of [
    'io.confluent.connect.avro.AvroConverter',
    'org.apache.kafka.connect.json.JsonConverter'
  ]) {
    const sink = await openSink(
      fileSink(createNodeWorld(), '1'),
      {},
      { valueConverter, log: (line) => lines.push(line) }
    )
    await sink.write(toRecords([{ valueSchema, value: { n: 1 } }]))
  }
  assert.deepEqual(lines, ['Struct{n=1.0}\n', '{"n":1.0}\n'])
})

test('offsets that the source cannot continue at are refused', () => {
  const source = fileSource(createNodeWorld(), '1')
  const offsets: ConnectObject[] = [{ at: 1 }, { position: -1 }, { position: '1' }, { position: 1, files: 'live:x' }]
  for (const offset of offsets) {
    const check = () => source.checkOffsets?.({}, [{ partition: { filename: '/a' }, offset }])
    assert.throws(check, /'position'|'files'/)
  }
  assert.throws(() => source.checkOffsets?.({}, [{ partition: {}, offset: null }]), /filename/)
})

test('two sinks append to one file in turns, and a part of a line that cannot be removed stops the task', async (t) => {
  const disk = createMemoryDisk()
  const connector = fileSink(createNodeWorld({ disk }), '1')
  const write = async (value: string, file = '/lines') =>
    (await openSink(connector, { file })).write(toRecords([{ value }]))
  await Promise.all([write('a'), write('b')])
  assert.equal(String(await disk.readFile('/lines')), 'a\nb\n')
  await assert.rejects(write('c', '/missing/lines'), /Couldn't find or create file/)
  const fail = () => Promise.reject(new Error('EIO'))
  t.mock.method(disk, 'open', () => ({ stat: () => ({ size: 0 }), write: fail, truncate: fail }))
  await assert.rejects(write('c'), /^Error: EIO/)
})

test('a line has a limit', async () => {
  const source = sourceOfInput(Array(1025).fill(Buffer.alloc(64 * 1024)))
  await assert.rejects(readFrom(source, { topic: 't' }, { records: 1 }), /line at 0 has more than/)
})

test('each line of a chunk is read once, and only its rest begins the next', async () => {
  const source = sourceOfInput(['a\nb\nc', 'd\r', 'e'].map((text) => Buffer.from(text)))
  const records = await readFrom(source, { topic: 't' }, { records: 4 })
  assert.deepEqual(
    records.map(({ value }) => value),
    ['a', 'b', 'cd']
  )
})
