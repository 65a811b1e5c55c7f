import assert from 'node:assert/strict'
import { test } from 'node:test'
import { wholeTopicsAssignor } from '../../src/keyed/whole-topics.ts'

test('each topic goes whole to the subscriber that has the fewest partitions', async () => {
  const topic = (name: string, length: number) =>
    [name, Array.from({ length }, (_, partition) => ({ topic: name, partition, racks: [] }))] as const
  const member = (memberId: string, ...topics: string[]) =>
    [memberId, { memberId, topics, ownedPartitions: [], generationId: -1, userData: null }] as const

  const assigned = await wholeTopicsAssignor.assign({
    partitions: new Map([topic('small', 1), topic('large', 3), topic('middle', 2), topic('unwanted', 1)]),
    members: new Map([member('a', 'small', 'middle', 'large'), member('b', 'small', 'middle', 'large'), member('c')])
  })
  const topicsOf = (id: string) => assigned.get(id)?.partitions.map(({ topic }) => topic)
  assert.deepEqual(topicsOf('a'), ['large', 'large', 'large'])
  assert.deepEqual(topicsOf('b'), ['middle', 'middle', 'small'])
  assert.deepEqual(topicsOf('c'), [])
})
