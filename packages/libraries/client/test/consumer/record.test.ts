import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBatch, RecordReader } from '@odradek/protocol'
import { ConsumerRecord, copyRecord, overrideFields, snapshotRecord } from '../../src/consumer/record.ts'
import { json } from '../../src/serdes/json.ts'

const BATCH_HEADER_BYTES = 61
const PARTS = [null, '', 'a', 'b'.repeat(200)]
const toBytes = (text: string | null) => (text === null ? null : Buffer.from(text))
const contents = ({ rawKey, rawValue, headers }: ConsumerRecord) => ({ key: rawKey, value: rawValue, headers })

test('a snapshot keeps the key, value and headers when the fetched bytes are overwritten', () => {
  const headerLists = [[], ...PARTS.map((last) => [...PARTS, last])]
  for (const [key, value] of PARTS.flatMap((first) => PARTS.map((second) => [first, second].map(toBytes)))) {
    for (const list of headerLists) {
      const headers = list.map((text) => ({ key: `é${text}`, value: toBytes(text) }))
      const buffer = encodeBatch({ records: [{ key, value, headers, timestamp: 1 }] })
      const reader = new RecordReader(buffer, BATCH_HEADER_BYTES, buffer.length)
      reader.next()
      const record = new ConsumerRecord({ topic: 'a' } as never, 0, 1, reader) as ConsumerRecord
      const snapshot = snapshotRecord(record)
      const overridden = snapshotRecord(overrideFields(record, { given: headers.slice(1) }))

      buffer.fill(0xff)
      assert.deepEqual(contents(copyRecord(snapshot)), { key, value, headers })
      assert.deepEqual(contents(overridden), { key, value, headers: headers.slice(1) })
    }
  }
})

test('a header name is not confused with the name in the previous record', () => {
  const read = (name: Buffer): string => {
    const buffer = encodeBatch({
      records: [{ headers: [{ key: '?'.repeat(name.length), value: null }], timestamp: 1 }]
    })
    name.copy(buffer, buffer.length - 1 - name.length)
    const reader = new RecordReader(buffer, BATCH_HEADER_BYTES, buffer.length)
    reader.next()
    return new ConsumerRecord({ topic: 'a' } as never, 0, 1, reader).headers[0].key
  }

  const texts = ['', 'a', 'b', 'ab', 'aa', 'é', 'x'.repeat(100)]
  const names = [...texts.map((text) => Buffer.from(text)), Buffer.from('é', 'latin1')]
  for (const [first, second] of names.flatMap((a) => names.map((b) => [a, b]))) {
    assert.deepEqual([read(first), read(second)], [first.toString(), second.toString()])
  }
})

test('a change to the key or value lasts for one attempt, and leaves the bytes alone', () => {
  const bytes = Buffer.from('{"card":"4242"}')
  const buffer = encodeBatch({ records: [{ key: bytes, value: bytes, timestamp: 1 }] })
  const reader = new RecordReader(buffer, BATCH_HEADER_BYTES, buffer.length)
  reader.next()
  type Payment = { card?: string }
  const source = { topic: 'a', key: json(), value: json() } as never
  const [record, frozen] = [0, 0].map(() => new ConsumerRecord<Payment, Payment>(source, 0, 1, reader))
  Object.freeze(frozen)

  for (const each of [record, frozen]) {
    delete each.key?.card
    delete each.value?.card
    assert.deepEqual([each.key, each.value, overrideFields(each, { timestamp: 2 }).value], [{}, {}, {}])
    assert.deepEqual([each.rawValue, copyRecord(each).value], [bytes, { card: '4242' }])
  }
  assert.deepEqual(new Proxy(record, {}).value, { card: '4242' })

  // This is how a run restores a record for its next attempt.
  assert.deepEqual(Object.assign(record, copyRecord(record)).value, { card: '4242' })
})
