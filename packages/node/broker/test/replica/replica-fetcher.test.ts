import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { BrokerConfig } from '@odradek/config'
import { ErrorCode, encodeBatch, type FetchRequest, FetchResponse, ListOffsetsRequest } from '@odradek/protocol'
import type { RecordsLoan } from '@odradek/storage'
import type { Some } from '@odradek/testkit/partial'
import { partial } from '@odradek/testkit/partial'
import type { SendOptions } from '@odradek/transport'
import type { World } from '@odradek/world'
import { createSimulation } from '@odradek/world/sim'
import type { Partition } from '../../src/replica/partition.ts'
import { ReplicaEvents } from '../../src/replica/replica-events.ts'
import { type LeaderConnection, ReplicaFetcher } from '../../src/replica/replica-fetcher.ts'

const TOPIC_ID = 'AAAAAAAAAAAAAAAAAAAAZQ'

function fetcherOf(world: World, line: object, get = (_setting: string) => 500): ReplicaFetcher {
  const config = partial<BrokerConfig>({ nodeId: 2, get })
  const events = new ReplicaEvents(world)
  return new ReplicaFetcher({
    world,
    config,
    events,
    leaderId: 1,
    line: line as LeaderConnection,
    brokerEpoch: () => 1
  })
}

/** A partition whose log was never compacted. */
function stubPartition(fields: Some<Partition>): Partition {
  const guard = {
    mustAskLeader: () => false,
    judgeTruncation: () => 'continue' as const,
    admit: () => ({ action: 'append' as const })
  }
  const partition = partial<Partition>(fields)
  const { log } = partition
  log.endOffsetForEpoch ??= (epoch) => ({ epoch, endOffset: log.logEndOffset })
  return Object.assign(partition, { fetchTarget: { log, guard } })
}

test('a follower that truncates its log begins a new session: its leader reports a high watermark only once', async () => {
  const sim = createSimulation({ seed: 1 })
  const log = { logStartOffset: 0, logEndOffset: 3, ackOffset: 3, latestEpoch: 0 }
  const partition = {
    topic: 'events',
    topicId: TOPIC_ID,
    partition: 0,
    leaderEpoch: 1,
    isLeader: false,
    log,
    async truncateToMatch({ endOffset }: { endOffset: number }) {
      Object.assign(log, { logEndOffset: endOffset, ackOffset: endOffset })
    }
  } satisfies Some<Partition>
  const sessionEpochs: number[] = []
  const line = {
    async request(_request: unknown, _response: unknown, body: { sessionEpoch: number }) {
      sessionEpochs.push(body.sessionEpoch)
      if (sessionEpochs.length > 1) return new Promise(() => undefined)
      const partitions = [{ partitionIndex: 0, highWatermark: 1, divergingEpoch: { epoch: 0, endOffset: 1 } }]
      return FetchResponse.create({ sessionId: 7, responses: [{ topicId: TOPIC_ID, partitions }] })
    },
    close() {}
  }
  const fetcher = fetcherOf(sim.node('follower').world, line)
  fetcher.add(stubPartition(partition))
  await sim.advance(1_000)
  assert.deepEqual(sessionEpochs, [0, 0])
  fetcher.close()
})

test('a truncation that keeps failing is retried with a growing delay', async () => {
  const sim = createSimulation({ seed: 1, onLog: () => {} })
  const log = { logStartOffset: 0, logEndOffset: 3, ackOffset: 3, latestEpoch: 0, directory: { isWritable: true } }
  let truncations = 0
  const truncateToMatch = async () => {
    truncations++
    // A partition takes its role again after each truncation.
    fetcher.add(partition)
    throw new Error('the log is unusable')
  }
  const partition = stubPartition({ topicId: TOPIC_ID, partition: 0, leaderEpoch: 1, log, truncateToMatch })
  const partitions = [{ partitionIndex: 0, divergingEpoch: { epoch: 0, endOffset: 1 } }]
  const line = {
    request: async () => FetchResponse.create({ sessionId: 7, responses: [{ topicId: TOPIC_ID, partitions }] }),
    close() {}
  }
  const fetcher = fetcherOf(sim.node('follower').world, line)
  fetcher.add(partition)
  await sim.advance(2_000)
  fetcher.close()
  // At 0, 50, 150, 350, 750, 1,250 and 1,750 ms.
  assert.equal(truncations, 7)
})

test('a leader that is down is logged once per outage, however often its followers retry', async () => {
  const logged: string[] = []
  const sim = createSimulation({ seed: 1, onLog: (line) => logged.push(line) })
  let requests = 0
  const line = {
    async request() {
      requests++
      if (requests === 5) return FetchResponse.create({ sessionId: 7 })
      if (requests > 8) return new Promise(() => undefined)
      throw new Error('No connection to 127.0.0.1:9093')
    },
    close() {}
  }
  const fetcher = fetcherOf(sim.node('follower').world, line)
  const log = { logStartOffset: 0, logEndOffset: 3, ackOffset: 3, latestEpoch: 0 }
  const partition = {
    topic: 'events',
    topicId: TOPIC_ID,
    partition: 0,
    leaderEpoch: 1,
    isLeader: false,
    log
  } satisfies Some<Partition>
  fetcher.add(stubPartition(partition))
  await sim.advance(2_000)
  fetcher.close()
  assert.equal(requests, 9)
  assert.equal(logged.length, 2, logged.join('\n'))
  assert.match(logged[0], /Broker 1 did not answer a fetch.*: No connection to 127\.0\.0\.1:9093/)
})

test('a follower ignores the response to a fetch of an earlier leader epoch', async () => {
  const sim = createSimulation({ seed: 1 })
  const log = { logStartOffset: 0, logEndOffset: 3, ackOffset: 3, latestEpoch: 0 }
  const truncations: unknown[] = []
  const truncateToMatch = async (end: unknown) => void truncations.push(end)
  const partition = {
    topic: 'events',
    topicId: TOPIC_ID,
    partition: 0,
    leaderEpoch: 1,
    isLeader: false,
    log,
    truncateToMatch
  } satisfies Some<Partition>
  const line = {
    async request() {
      if (partition.leaderEpoch++ > 1) return new Promise(() => undefined)
      const partitions = [{ partitionIndex: 0, divergingEpoch: { epoch: 0, endOffset: 1 } }]
      return FetchResponse.create({ sessionId: 7, responses: [{ topicId: TOPIC_ID, partitions }] })
    },
    close() {}
  }
  const fetcher = fetcherOf(sim.node('follower').world, line)
  fetcher.add(stubPartition(partition))
  await sim.advance(1_000)
  fetcher.close()
  assert.equal(partition.leaderEpoch, 3)
  assert.deepEqual(truncations, [])
})

test('a fetch looks only at partitions that have changed, and at all of them every few seconds', async () => {
  const sim = createSimulation({ seed: 1 })
  const { world } = sim.node('follower')
  let looks = 0
  const partitions = Array.from({ length: 100 }, (_, partition) => {
    const log = { logStartOffset: 0, logEndOffset: 3, ackOffset: 3, latestEpoch: 0 }
    const appendFetched = () =>
      void Object.assign(log, { logEndOffset: log.logEndOffset + 1, ackOffset: log.ackOffset + 1 })
    const own = {
      topic: 'events',
      topicId: TOPIC_ID,
      partition,
      leaderEpoch: 1,
      log,
      appendFetched
    } satisfies Some<Partition>
    return Object.defineProperty(own, 'isWaitingForQuota', { get: () => void looks++ })
  })
  const named: string[] = []
  const line = {
    async request(_request: unknown, _response: unknown, { topics, forgottenTopicsData }: FetchRequest) {
      const sent = topics
        .flatMap((topic) => topic.partitions)
        .map((at) => `${at.partition}:${at.logStartOffset}-${at.fetchOffset}`)
      named.push([...sent, ...forgottenTopicsData.map((topic) => `forget ${topic.partitions}`)].join(' '))
      await new Promise<void>((resolve) => world.timers.schedule(100, resolve))
      return FetchResponse.create({
        sessionId: 7,
        responses: [{ topicId: TOPIC_ID, partitions: [{ partitionIndex: 5 }] }]
      })
    },
    close() {}
  }
  const fetcher = fetcherOf(world, line)
  for (const partition of partitions) fetcher.add(stubPartition(partition))
  await sim.advance(250)
  looks = 0
  partitions[8].log.logStartOffset = 2
  fetcher.remove(stubPartition(partitions[9]))
  await sim.advance(200)
  assert.equal(looks, 2)
  assert.deepEqual(named.slice(-2), ['5:0-5 forget 9', '5:0-6'])
  await sim.advance(3000)
  fetcher.close()
  assert.equal(named.filter((request) => request.includes('8:2-3')).length, 1)
})

test('a follower fetches from a new leader as soon as the records of the previous one are written', async () => {
  const sim = createSimulation({ seed: 1 })
  const log = { logStartOffset: 0, logEndOffset: 3, ackOffset: 2, latestEpoch: 0 }
  const waiters: (() => void)[] = []
  const whenWritten = (_offset: number, waiter: () => void) => waiters.push(waiter)
  let requests = 0
  const line = { request: () => new Promise(() => requests++), close() {} }
  const fetcher = fetcherOf(sim.node('follower').world, line, () => 1000)
  fetcher.add(
    stubPartition({
      topic: 'events',
      topicId: TOPIC_ID,
      partition: 0,
      leaderEpoch: 1,
      log,
      whenWritten
    })
  )
  await sim.advance(10)
  assert.equal(requests, 0)
  log.ackOffset = 3
  for (const waiter of waiters) waiter()
  await sim.advance(10)
  assert.equal(requests, 1)
  fetcher.close()
})

test('a follower with a slow disk fetches as soon as its write ends, not after the backoff', async () => {
  const sim = createSimulation({ seed: 1 })
  const { world } = sim.node('follower')
  const log = { logStartOffset: 0, logEndOffset: 3, ackOffset: 3, latestEpoch: 0 }
  const appendFetched = () => void log.logEndOffset++
  const whenWritten = (offset: number, waiter: () => void) =>
    world.timers.schedule(600, () => {
      log.ackOffset = offset
      waiter()
    })
  let requests = 0
  const line = {
    async request() {
      if (requests++ > 0) return new Promise(() => undefined)
      return FetchResponse.create({
        sessionId: 7,
        responses: [{ topicId: TOPIC_ID, partitions: [{ partitionIndex: 0 }] }]
      })
    },
    close() {}
  }
  const fetcher = fetcherOf(world, line, (setting) => (setting === 'replica.fetch.backoff.ms' ? 1000 : 500))
  fetcher.add(
    stubPartition({
      topic: 'events',
      topicId: TOPIC_ID,
      partition: 0,
      leaderEpoch: 1,
      log,
      whenWritten,
      appendFetched
    })
  )
  await sim.advance(590)
  assert.equal(requests, 1)
  await sim.advance(50)
  assert.equal(requests, 2)
  fetcher.close()
})

for (const { label, logEndOffset, events } of [
  { label: 'after the append', logEndOffset: 0, events: ['append', 'give back'] },
  { label: 'never, when the append comes later', logEndOffset: 2, events: ['append'] }
]) {
  test(`a follower returns the buffer of a response to the pool ${label}`, async () => {
    const sim = createSimulation({ seed: 1 })
    const seen: string[] = []
    const log = { logStartOffset: logEndOffset, logEndOffset, ackOffset: logEndOffset, latestEpoch: 0 }
    const appendFetched = () => void seen.push('append')
    const records = encodeBatch({ records: ['a', 'b', 'c'].map((value) => ({ value })), timestamp: 0 })
    let requests = 0
    const line = {
      async request(_request: unknown, _response: unknown, _body: unknown, { onBorrowed }: SendOptions) {
        if (requests++ > 0) return new Promise(() => undefined)
        onBorrowed?.(() => seen.push('give back'))
        return FetchResponse.create({
          sessionId: 7,
          responses: [{ topicId: TOPIC_ID, partitions: [{ partitionIndex: 0, records }] }]
        })
      },
      close() {}
    }
    const fetcher = fetcherOf(sim.node('follower').world, line)
    const partition = {
      topic: 'events',
      topicId: TOPIC_ID,
      partition: 0,
      leaderEpoch: 1,
      log,
      appendFetched,
      async truncateFullyAndStartAt(offset: number) {
        log.logEndOffset = offset
      }
    } satisfies Some<Partition>
    fetcher.add(stubPartition(partition))
    await sim.advance(100)
    fetcher.close()
    assert.deepEqual(seen, events)
  })
}

test('a follower stops with one error when its leader has moved the records to tiered storage', async () => {
  const logged: string[] = []
  const sim = createSimulation({ seed: 1, onLog: (line) => logged.push(line) })
  const log = { logStartOffset: 0, logEndOffset: 0, ackOffset: 0, latestEpoch: -1, directory: { isWritable: true } }
  const failures: number[] = []
  const fail = (errorCode: number): void => {
    failures.push(errorCode)
    fetcher.close()
  }
  const line = {
    async request() {
      const partitions = [{ partitionIndex: 0, errorCode: ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE }]
      return FetchResponse.create({ sessionId: 7, responses: [{ topicId: TOPIC_ID, partitions }] })
    },
    close() {}
  }
  const fetcher = fetcherOf(sim.node('follower').world, line)
  fetcher.add(stubPartition({ topic: 'events', topicId: TOPIC_ID, partition: 0, leaderEpoch: 1, log, fail }))
  await sim.advance(5_000)
  assert.deepEqual(failures, [ErrorCode.KAFKA_STORAGE_ERROR])
  assert.match(logged.join('\n'), /^.*events-0 cannot be replicated.*tiered storage.*no remote store.*$/)
})

test('a follower gives the memory of a response back only when its log has written from it', async () => {
  const sim = createSimulation({ seed: 1 })
  const log = { logStartOffset: 0, logEndOffset: 0, ackOffset: 0, latestEpoch: 0 }
  const loans: RecordsLoan[] = []
  const appendFetched = (_fetched: unknown, _times: unknown, loan: RecordsLoan): void => {
    loan.hold()
    loans.push(loan)
  }
  let [requests, givenBack] = [0, 0]
  const line = {
    async request(_request: unknown, _response: unknown, _body: unknown, { onBorrowed }: SendOptions) {
      if (++requests > 1) return new Promise(() => undefined)
      onBorrowed?.(() => givenBack++)
      const partitions = [{ partitionIndex: 0, records: encodeBatch({ records: [{ value: 'a' }] }) }]
      return FetchResponse.create({ sessionId: 7, responses: [{ topicId: TOPIC_ID, partitions }] })
    },
    close() {}
  }
  const fetcher = fetcherOf(sim.node('follower').world, line)
  const own = {
    topic: 'events',
    topicId: TOPIC_ID,
    partition: 0,
    leaderEpoch: 1,
    log,
    appendFetched
  } satisfies Some<Partition>
  fetcher.add(stubPartition(own))
  await sim.advance(1_000)
  fetcher.close()
  assert.equal(loans.length, 1)
  assert.equal(givenBack, 0)
  loans[0].release()
  assert.equal(givenBack, 1)
})

test("a follower beyond the leader's end truncates only by an offset that the leader of its epoch has returned", async () => {
  for (const [errorCode, nextEpoch, expected] of [
    [0, 1, [2]],
    [0, 2, []],
    [ErrorCode.OFFSET_NOT_AVAILABLE, 1, []]
  ] as const) {
    const sim = createSimulation({ seed: 1 })
    const log = {
      logStartOffset: 0,
      logEndOffset: 3,
      ackOffset: 3,
      latestEpoch: 0,
      leaderEpochs: [],
      directory: { isWritable: true }
    }
    const truncations: number[] = []
    const partition = {
      topicId: TOPIC_ID,
      partition: 0,
      leaderEpoch: 1,
      log,
      truncateTo: (offset: number) => truncations.push(offset)
    } satisfies Some<Partition>
    const partitions = [{ partitionIndex: 0, errorCode: ErrorCode.OFFSET_OUT_OF_RANGE }]
    const responses = [
      { errorCode: ErrorCode.FETCH_SESSION_ID_NOT_FOUND },
      { responses: [{ topicId: TOPIC_ID, partitions }] }
    ]
    const line = {
      async request(codec: unknown) {
        if (codec !== ListOffsetsRequest)
          return responses.length > 0 ? FetchResponse.create(responses.shift()) : new Promise(() => undefined)
        partition.leaderEpoch = nextEpoch
        return { topics: [{ partitions: [{ errorCode, offset: 2 }] }] }
      },
      close() {}
    }
    const fetcher = fetcherOf(sim.node('follower').world, line)
    fetcher.add(stubPartition(partition))
    await sim.advance(10)
    assert.equal(responses.length, 1, 'a refused fetch is not repeated at once')
    await sim.advance(1_000)
    fetcher.close()
    assert.deepEqual(truncations, expected)
  }
})
