// Thousands of members of the newer group types, also with large metadata: they cost the coordinator little, and never
// exceed the memory limit.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode, encodeConsumerSubscription, type messages, ShareGroupHeartbeatRequest } from '@odradek/protocol'
import { ConsumerClient } from '../support/consumer-member.ts'
import { defaultConfig, GroupBench } from '../support/group-bench.ts'
import { StreamsClient } from '../support/streams-member.ts'

const MEMBERS = 2_000
/** The CPU time on average; a tenth of it is usual. */
const JOIN_MS = 10
const BEAT_MS = 2

interface Beating {
  beat(): Promise<{ errorCode: number }>
}

const kinds: Record<string, (bench: GroupBench, memberId: string) => Beating> = {
  consumer: (bench, memberId) => new ConsumerClient(bench, memberId, { subscribedTopicNames: ['lines'] }),
  streams: (bench, memberId) => new StreamsClient(bench, memberId)
}

for (const [kind, create] of Object.entries(kinds)) {
  test(`${MEMBERS} members join a ${kind} group, and their heartbeats cost next to nothing`, async () => {
    const own = { assignmentIntervalMs: 1_000 }
    const config = { consumer: { ...defaultConfig.consumer, ...own }, streams: { ...defaultConfig.streams, ...own } }
    const bench = await GroupBench.start({ config })
    bench.setTopics({ lines: 100, 'by-word': 100, counts: 100 })
    const members = Array.from({ length: MEMBERS }, (_, index) => create(bench, `m${index}`))
    const beatAll = async (): Promise<number> => {
      const before = process.cpuUsage()
      for (const member of members) assert.equal((await member.beat()).errorCode, ErrorCode.NONE)
      const { user, system } = process.cpuUsage(before)
      return (user + system) / 1_000 / MEMBERS
    }
    assert.ok((await beatAll()) < JOIN_MS)
    await bench.advance(2_000)
    await beatAll()
    assert.ok((await beatAll()) < BEAT_MS)
    bench.assertQuiet()
  })
}

test('metadata of members in the newer groups is limited, and there is room again when they leave', async () => {
  const bench = await GroupBench.start()
  const long = Array.from({ length: 3_000 }, (_, index) => `${index}`.padEnd(249, 'x'))
  const { metrics } = bench.coordinator
  const wordy = new ConsumerClient(bench, 'wordy', { subscribedTopicNames: long }, 'w')
  assert.equal((await wordy.beat()).errorCode, ErrorCode.NONE)
  const protocols = [{ name: 'range', metadata: encodeConsumerSubscription({ topics: ['lines'] }, 0) }]
  const { memberId } = await bench.group('w').join('', { version: 3, protocols }).expect({ errorCode: ErrorCode.NONE })
  // Classic members use nearly the whole memory limit.
  metrics.memberMetadataBytes = 256 * 1024 * 1024 - 500_000
  const share = ShareGroupHeartbeatRequest.create({ groupId: 's', memberId: 's', subscribedTopicNames: ['lines'] })
  const context = { apiVersion: 1, clientId: '', clientHost: '' }
  const joins = async (): Promise<number[]> => [
    (await new ConsumerClient(bench, 'c', { subscribedTopicNames: ['lines'] }, 'c').beat()).errorCode,
    (await new StreamsClient(bench, 't').beat()).errorCode,
    (
      await bench
        .answer<messages.ShareGroupHeartbeatResponse>(bench.coordinator.share.heartbeat(context, share))
        .value()
    ).errorCode
  ]
  const refused = ErrorCode.COORDINATOR_NOT_AVAILABLE
  assert.deepEqual(await joins(), [refused, refused, refused])
  await bench.group('w').join('', { version: 3, protocols }).expect({ errorCode: refused })
  await bench.group('classic').join('', { protocols }).expect({ errorCode: refused })
  await bench.group('w').join(memberId, { protocols }).expect({ errorCode: ErrorCode.NONE })
  assert.equal((await wordy.beat()).errorCode, ErrorCode.NONE, 'existing members continue')
  await wordy.beat({ memberEpoch: -1 })
  assert.equal(
    (await new ConsumerClient(bench, 'c', { subscribedTopicNames: ['lines'] }, 'c').beat()).errorCode,
    ErrorCode.NONE
  )
  metrics.memberMetadataBytes = 0
})
