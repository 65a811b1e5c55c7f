import assert from 'node:assert/strict'
import type { ProducerInterceptor } from '../../src/producer/types.ts'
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
