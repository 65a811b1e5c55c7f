import assert from 'node:assert/strict'
import type { ProducerInterceptor } from '../../src/producer/types.ts'
import { json } from '../../src/serdes/json.ts'
import { topic } from '../../src/topic.ts'
import { scenariosOn } from '../support/application.ts'

const scenario = scenariosOn({ topics: { t: 1 } })

scenario('an onSend that throws fails its send, and the other interceptors learn of it', async ({ kafka }) => {
  const cause = new Error('cannot mask')
  const heard: unknown[] = []
  const watching: ProducerInterceptor = { onAcknowledgement: (_, error) => void heard.push(error?.cause) }
  const masking: ProducerInterceptor = {
    onSend(record) {
      if (record.value === 'card') throw cause
      return record
    }
  }

  const producer = kafka.producer({ interceptorClasses: [watching, masking, watching] })
  await assert.rejects(producer.send('t', { value: 'card' }), {
    code: 'INTERCEPTOR_FAILED',
    outcome: 'not-done',
    cause
  })
  assert.deepEqual(heard, [cause, cause])
  assert.equal((await producer.send('t', { value: 'x' })).offset, 0)
})

scenario('a record that onSend redirects keeps the serdes of its first topic', async ({ kafka }) => {
  const redirecting: ProducerInterceptor = { onSend: (record) => ({ ...record, topic: 't' }) }
  const orders = topic('orders', { key: json<string>(), value: json<string>() })
  await kafka.producer({ interceptorClasses: [redirecting] }).send(orders, { key: 'a', value: 'b' })

  const consumer = kafka.consumer({ groupId: 'g', autoOffsetReset: 'earliest' })
  const { value: record } = await consumer.stream('t')[Symbol.asyncIterator]().next()
  assert.deepEqual([String(record?.key), String(record?.value)], ['"a"', '"b"'])
})
