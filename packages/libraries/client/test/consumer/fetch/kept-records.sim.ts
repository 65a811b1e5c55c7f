// Runs alone, because it watches a method of ArrayBuffer.
// The consumer frees each response once it is decoded, and a program may keep its records for as long as it likes.
import assert from 'node:assert/strict'
import { mock } from 'node:test'
import { type Consumer, type ConsumerRecord, json, string, topic } from '../../../src/index.ts'
import { type Application, scenariosOn } from '../../support/application.ts'

const scenario = scenariosOn({})
const RECORDS = 120
const CODECS = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const
const notes = topic('notes', { key: string(), value: json<{ text: string; isSeen?: boolean }>() })
const OPTIONS = { groupId: 'g', autoOffsetReset: 'earliest', maxPollRecords: 7 } as const

type Note = ConsumerRecord<string, { text: string; isSeen?: boolean }>
const textOf = (id: number): string => `${id} `.repeat(1000)

/** Each partition has batches of every codec, and takes several responses. */
async function fill({ cluster }: Application): Promise<void> {
  await cluster.createTopics({ notes: 2 })
  const producers = CODECS.map((compressionType) => cluster.kafka.producer({ compressionType }))
  for (let id = 0; id < RECORDS; id++) {
    const note = { partition: id % 2, key: `${id}`, value: { text: textOf(id) }, headers: { id: `${id}` } }
    await producers[id % 10 < 6 ? 0 : (id % 10) - 5].send(notes, note)
  }
  for (const producer of producers) await producer.close()
}

const readers: Record<string, (consumer: Consumer, handle: (record: Note) => void, signal: AbortSignal) => unknown> = {
  run: (consumer, handle, signal) => consumer.run(notes, handle, { signal }),
  runBatch: (consumer, handle, signal) => consumer.runBatch(notes, (records) => records.forEach(handle), { signal }),
  async stream(consumer, handle, signal) {
    for await (const record of consumer.stream(notes, { signal })) {
      handle(record)
      record.ack()
    }
  },
  async poll(consumer, handle, signal) {
    consumer.subscribe(notes)
    while (!signal.aborted) for (const record of await consumer.poll()) handle(record as unknown as Note)
  }
}

async function readAll(consumer: Consumer, reader: string, handle: (record: Note) => void = () => {}): Promise<Note[]> {
  const kept: Note[] = []
  const stop = new AbortController()
  const keep = (record: Note): void => {
    handle(record)
    if (kept.push(record) === RECORDS) stop.abort()
  }
  await readers[reader](consumer, keep, stop.signal)
  await consumer.close()
  return kept.sort((a, b) => Number(a.key) - Number(b.key))
}

for (const reader of Object.keys(readers)) {
  scenario(`the records of ${reader} stay complete after their responses are freed`, async (application) => {
    await fill(application)
    const transfer = mock.method(ArrayBuffer.prototype, 'transfer')

    const kept = await readAll(application.kafka.consumer({ ...OPTIONS, maxPartitionFetchBytes: 40_000 }), reader)

    const freed = transfer.mock.calls.map((call) => call.this as ArrayBuffer)
    transfer.mock.restore()
    assert.ok(freed.length >= 3 && freed.every(({ detached }) => detached), `${freed.length} responses were freed`)
    assert.deepEqual(
      kept.map((record) => [record.key, record.value?.text, String(record.header('id'))]),
      kept.map((_, id) => [`${id}`, textOf(id), `${id}`])
    )
  })

  scenario(`a kept record of ${reader} returns the value that its handler has changed`, async (application) => {
    await fill(application)
    const kept = await readAll(application.kafka.consumer(OPTIONS), reader, ({ value }) => {
      Object.assign(value ?? {}, { isSeen: true })
    })
    assert.equal(kept.filter(({ value }) => value?.isSeen).length, RECORDS)
  })
}

for (const reader of ['run', 'stream', 'poll']) {
  scenario(`${reader} delivers the objects that an interceptor has seen`, async (application) => {
    await fill(application)
    const seen = new Set<unknown>()
    const onConsume = (records: readonly unknown[]): undefined => void records.map((record) => seen.add(record))

    const kept = await readAll(application.kafka.consumer({ ...OPTIONS, interceptorClasses: [{ onConsume }] }), reader)
    assert.equal(kept.filter((record) => seen.has(record)).length, RECORDS)
  })
}
