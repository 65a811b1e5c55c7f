import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RetriableError, readFrom } from '@odradek/connect'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { createMemoryDisk, createNodeWorld } from '@odradek/world/node'
import { fileSink } from '../src/file/sink.ts'
import { fileSource } from '../src/file/source.ts'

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

test('the sink removes the part of a delivery that a full disk has taken, and syncs before offsets are committed', async () => {
  let text = 'old\n'
  let synced = ''
  let roomBytes = 2
  const file = {
    stat: async () => ({ size: text.length }),
    truncate: async (size: number) => (text = text.slice(0, size)),
    sync: async () => (synced = text),
    async write(_: number, [bytes]: Buffer[]) {
      text += bytes.subarray(0, roomBytes)
      if (bytes.length > roomBytes) throw new Error('no space left')
    }
  }
  const connector = fileSink({ disk: { open: async () => file } } as never, '1')
  const sink = await connector.open({ settings: { file: '/lines' } } as never)
  const records = [{ valueSchema: null, value: 'new' }] as never
  await assert.rejects(async () => sink.write(records), RetriableError)
  roomBytes = 100
  await sink.write(records)
  await sink.flush?.()
  assert.equal(synced, 'old\nnew\n')
})

test("the sink writes a struct from a schema registry as Java's text, and others as JSON", async () => {
  const valueSchema = { type: 'STRUCT', fields: [{ name: 'n', schema: { type: 'FLOAT64' } }] }
  const lines: string[] = []
  for (const valueConverter of [
    'io.confluent.connect.avro.AvroConverter',
    'org.apache.kafka.connect.json.JsonConverter'
  ]) {
    const context = { settings: {}, valueConverter, log: (line: string) => lines.push(line) }
    const sink = await fileSink({} as never, '1').open(context as never)
    await sink.write([{ valueSchema, value: { n: 1 } }] as never)
  }
  assert.deepEqual(lines, ['Struct{n=1.0}\n', '{"n":1.0}\n'])
})

test('offsets that the source cannot continue at are refused', () => {
  const source = fileSource(createNodeWorld(), '1')
  for (const offset of [{ at: 1 }, { position: -1 }, { position: '1' }, { position: 1, files: 'live:x' }]) {
    const check = () => source.checkOffsets?.({}, [{ partition: { filename: '/a' }, offset } as never])
    assert.throws(check, /'position'|'files'/)
  }
  assert.throws(() => source.checkOffsets?.({}, [{ partition: {}, offset: null }]), /filename/)
})

test('two sinks append to one file in turns, and a part of a line that cannot be removed ends the task', async (t) => {
  const disk = createMemoryDisk()
  const connector = fileSink({ disk } as never, '1')
  const write = async (value: string, file = '/lines') =>
    (await connector.open({ settings: { file } } as never)).write([{ value }] as never)
  await Promise.all([write('a'), write('b')])
  assert.equal(String(await disk.readFile('/lines')), 'a\nb\n')
  await assert.rejects(write('c', '/missing/lines'), /Couldn't find or create file/)
  const fail = () => Promise.reject(new Error('EIO'))
  t.mock.method(disk, 'open', () => ({ stat: () => ({ size: 0 }), write: fail, truncate: fail }))
  await assert.rejects(write('c'), /^Error: EIO/)
})

test('a line has a limit', async () => {
  const streams = { read: () => Array(1025).fill(Buffer.alloc(64 * 1024)) }
  const source = fileSource(new VirtualWorld() as never, '1', streams as never)
  await assert.rejects(readFrom(source, { topic: 't' }, { records: 1 }), /line at 0 has more than/)
})

test('each line of a chunk is read once, and only its rest begins the next', async () => {
  const streams = { read: () => ['a\nb\nc', 'd\r', 'e'].map((text) => Buffer.from(text)) }
  const source = fileSource(new VirtualWorld() as never, '1', streams as never)
  const records = await Array.fromAsync(source.read({ settings: { topic: 't' } } as never))
  assert.deepEqual(
    records.flat().map(({ value }) => value),
    ['a', 'b', 'cd']
  )
})
