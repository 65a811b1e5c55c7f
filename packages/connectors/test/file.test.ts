import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RetriableError, readFrom } from '@odradek/connect'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { createMemoryDisk, createNodeWorld } from '@odradek/world/node'
import { fileSink } from '../src/file/sink.ts'
import { fileSource } from '../src/file/source.ts'
import { pass } from './virtual-time.ts'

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

test('the source waits for a missing or short file with one warning, and closes one that cannot be read', async (t) => {
  const fail = (code: string) => async () => Promise.reject(Object.assign(new Error(code), { code }))
  const [close, log] = [t.mock.fn(), t.mock.fn()]
  const file = (read: () => unknown) => () => ({ close, read, stat: () => ({ size: 1 }) })
  const opens = [fail('ENOENT'), fail('ENOENT'), file(() => 0), file(fail('EIO')), fail('EACCES')]
  const timers = { schedule: (_: number, run: () => void) => ({ cancel() {}, handle: setImmediate(run) }) }
  const source = fileSource({ timers, disk: { open: () => opens.shift()?.() } } as never, '1')
  const context = { settings: { file: '/a', topic: 't' }, signal: t.signal, log, offsetOf: () => ({ position: 5 }) }
  for (const message of [/EIO/, /cannot be read: EACCES/])
    await assert.rejects(Array.fromAsync(source.read(context as never)), message)
  assert.deepEqual([close.mock.callCount(), log.mock.callCount()], [2, 2])
  for (const offset of [{ at: 1 }, { position: -1 }, { position: '1' }])
    assert.throws(() => source.checkOffsets?.({}, [{ partition: { filename: '/a' }, offset } as never]), /position/)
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

test('an idle source looks at its file once a second, and a line has a limit', async (t) => {
  const [world, abort] = [new VirtualWorld(), new AbortController()]
  const open = t.mock.fn(() => ({ stat: () => ({ size: 0 }), read: () => 0, close() {} }))
  const streams = { read: () => Array(1025).fill(Buffer.alloc(64 * 1024)) }
  const source = fileSource({ ...world, disk: { open } } as never, '1', streams as never)
  const read = (file: string) =>
    Array.fromAsync(source.read({ settings: { file, topic: 't' }, signal: abort.signal, offsetOf() {} } as never))
  const reading = read('/a')
  await pass(world, 1900, 100)
  abort.abort()
  assert.deepEqual([await reading, open.mock.callCount()], [[], 2])
  await assert.rejects(read(''), /line at 0 has more than/)
  assert.throws(() => source.checkOffsets?.({}, [{ partition: {}, offset: null }]), /filename/)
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
