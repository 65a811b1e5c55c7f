import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode, type ListOffsetsRequest } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { remoteEnds } from '../../src/metrics/remote-ends.ts'

const LEADERS = [2, 3, 1, 2, 3]

/** Each group has an offset in every partition of two topics. Partition 4 gets an error. */
async function fetchEnds(groupCount: number) {
  let lookups = 0
  const get = (partition: number) => {
    lookups++
    return { leader: LEADERS[partition] }
  }
  const offsets = [...'ab'].flatMap((topic) => LEADERS.map((_, partition) => ({ topic, partition })))
  const requests: string[] = []
  const peer = (leader: number) => ({
    async request(_: unknown, __: unknown, { topics }: ListOffsetsRequest) {
      const asked = topics.map(({ name, partitions }) => name + partitions.map((each) => each.partitionIndex).join(''))
      requests.push(`${leader}: ${asked}`)
      return {
        topics: topics.map(({ name, partitions }) => ({
          name,
          partitions: partitions.map(({ partitionIndex }) => ({
            partitionIndex,
            errorCode: partitionIndex === 4 ? ErrorCode.NOT_LEADER_OR_FOLLOWER : ErrorCode.NONE,
            offset: (name === 'a' ? 10 : 20) + partitionIndex
          }))
        }))
      }
    }
  })

  const broker = partial<Parameters<typeof remoteEnds>[0]>({
    world: new VirtualWorld(),
    nodeId: 1,
    image: { topic: () => ({ partitions: { get } }) },
    groups: { committedOffsets: () => Array(groupCount).fill(offsets) }
  })
  const ends = await remoteEnds(broker, partial({ get: peer }))
  return { lookups, requests, ends: offsets.map(({ topic, partition }) => ends.get(topic)?.[partition]) }
}

test('each leader is asked once for its partitions, which are looked up once however many groups read them', async () => {
  for (const groupCount of [2, 20]) {
    assert.deepEqual(await fetchEnds(groupCount), {
      lookups: 10,
      requests: ['2: a03,b03', '3: a14,b14'],
      ends: [10, 11, undefined, 13, undefined, 20, 21, undefined, 23, undefined]
    })
  }
})
