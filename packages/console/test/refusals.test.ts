// Requests that the console refuses before the cluster changes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { abortHanging } from '../src/cluster/transactions.ts'
import { requireOwnPage } from '../src/http.ts'

test('another site may link to a page, but may not submit a form to it', () => {
  const headers = { host: 'localhost', 'sec-fetch-site': 'cross-site', 'sec-fetch-dest': 'document' }
  const open = (method: string) =>
    requireOwnPage({ method, url: '/', headers, body: '', signal: new AbortController().signal }, [])
  open('GET')
  assert.throws(() => open('POST'), { status: 403 })
})

test('a transaction is aborted in one partition only when its coordinator does not know that partition', async () => {
  const aborted: unknown[] = []
  const abort = (knownPartition: number) => {
    const admin = {
      describeProducers: async () =>
        new Map([['a-0', [{ producerId: 7, producerEpoch: 1, currentTransactionStartOffset: 5 }]]]),
      listTransactions: async () => [{ transactionalId: 't' }],
      describeTransactions: async () =>
        new Map([['t', { topicPartitions: [{ topic: 'a', partition: knownPartition }] }]]),
      abortTransaction: async (spec: unknown) => aborted.push(spec)
    }
    return abortHanging({ admin } as never, { topic: 'a', partition: 0, offset: 5 })
  }
  await assert.rejects(abort(0), { status: 409 })
  await abort(1)
  assert.deepEqual(aborted, [{ topic: 'a', partition: 0, producerId: 7, producerEpoch: 1, coordinatorEpoch: -1 }])
})
