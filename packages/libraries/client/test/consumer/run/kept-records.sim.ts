// A run and a stream deliver each record in a new object, which neither a handler nor an interceptor may notice.
import assert from 'node:assert/strict'
import { type Consumer, type ConsumerRecord, json, string, topic } from '../../../src/index.ts'
import { type Application, scenariosOn } from '../../support/application.ts'

const scenario = scenariosOn({})
const RECORDS = 20
const notes = topic('notes', { key: string(), value: json<{ text: string; isSeen?: boolean }>() })
const OPTIONS = { groupId: 'g', autoOffsetReset: 'earliest', maxPollRecords: 7 } as const

type Note = ConsumerRecord<string, { text: string; isSeen?: boolean }>

async function fill({ cluster }: Application): Promise<void> {
  await cluster.createTopics({ notes: 2 })
  await using producer = cluster.kafka.producer()
  await producer.sendBatch(
    notes,
    Array.from({ length: RECORDS }, (_, id) => ({ key: `${id}`, value: { text: `note ${id}` } }))
  )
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
  return kept
}

for (const reader of Object.keys(readers)) {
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
