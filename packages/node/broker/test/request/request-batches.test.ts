import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestBatches } from '../../src/cluster/request-batches.ts'
import { fail } from '../support/virtual-node.ts'

test('entries that arrive during a request share the next one, each key once and in order', async () => {
  const send = async (nodeId: number, entries: string[]) => `${nodeId}: ${entries}`
  const batches = new RequestBatches({ key: (entry: string) => entry[0], send })
  const responses = [...['a1', 'b1', 'c1', 'b2', 'd1'].map((entry) => batches.send(1, entry)), batches.send(2, 'e1')]
  const shared = '1: b1,c1,d1'
  assert.deepEqual(await Promise.all(responses), ['1: a1', shared, shared, '1: b2', shared, '2: e1'])
})

test('a failed request ends the waits behind it, and the next entry is sent again', async () => {
  const send = (_: number, [entry]: string[]) => (entry === 'a' ? Promise.reject(new Error()) : Promise.resolve(entry))
  const batches = new RequestBatches({ key: (entry: string) => entry, send })
  assert.deepEqual(await Promise.all([batches.send(1, 'a'), batches.send(1, 'b')]), [undefined, undefined])
  assert.equal(await batches.send(1, 'c'), 'c')
})

test('entries that wait behind a failed request fail with it, and the next one is sent', async () => {
  const sent: number[][] = []
  const batches = new RequestBatches<number, string>({
    key: (entry) => entry,
    send: async (_, entries) => (sent.push(entries) === 1 ? fail() : 'response')
  })
  assert.deepEqual(await Promise.all([batches.send(1, 1), batches.send(1, 2)]), [undefined, undefined])
  assert.equal(await batches.send(1, 3), 'response')
  assert.deepEqual(sent, [[1], [3]])
})

test('a request has at most 1,000 entries, and the others follow', async () => {
  const sizes: number[] = []
  const batches = new RequestBatches({
    key: (entry: number) => entry,
    send: async (_, { length }) => sizes.push(length)
  })
  await Promise.all(Array.from({ length: 1003 }, (_, entry) => batches.send(1, entry)))
  assert.deepEqual(sizes, [1, 1000, 2])
})
