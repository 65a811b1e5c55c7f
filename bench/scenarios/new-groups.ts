// Groups of the new protocols, committed offsets and idle groups, with raw protocol requests, so that no client library
// is the limit.
import {
  ConsumerGroupHeartbeatRequest,
  ConsumerGroupHeartbeatResponse,
  ErrorCode,
  FindCoordinatorRequest,
  FindCoordinatorResponse,
  type Input,
  OffsetCommitRequest,
  OffsetCommitResponse
} from '@odradek/protocol'
import { RawClient } from '../../test/interop/support/raw-client.ts'
import { apacheTool, cpuSeconds, createTopic, residentMegabytes, type Scenario, withBroker } from '../support.ts'

const MEMBERS = 100
const PARTITIONS = 1_000
const GROUPS = 10_000
const CONNECTIONS = 4

const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))

async function connect(port: number, groupId: string): Promise<RawClient> {
  const client = await RawClient.connect(port, { answerTimeoutMs: 60_000 })
  for (;;) {
    const found = await client.call(FindCoordinatorRequest, FindCoordinatorResponse, 4, {
      keyType: 0,
      coordinatorKeys: [groupId]
    })
    if (found.coordinators[0].errorCode === ErrorCode.NONE) return client
    await pause(20)
  }
}

type Topics = NonNullable<Input<ConsumerGroupHeartbeatRequest>['topicPartitions']>

/** Accepts its assignment immediately, and reports it with the next heartbeat. */
class Member {
  readonly #client: RawClient
  readonly #memberId: string
  #epoch = 0
  #owned: Topics = []
  #news: Topics | null = []

  constructor(client: RawClient, memberId: string) {
    this.#client = client
    this.#memberId = memberId
  }

  get partitions(): number {
    return this.#owned.reduce((sum, { partitions = [] }) => sum + partitions.length, 0)
  }

  async beat(): Promise<void> {
    const joining = this.#epoch === 0 ? { rebalanceTimeoutMs: 60_000, subscribedTopicNames: ['many'] } : {}
    const response = await this.#client.call(ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, 1, {
      groupId: 'settling',
      memberId: this.#memberId,
      memberEpoch: this.#epoch,
      topicPartitions: this.#news,
      ...joining
    })
    if (
      response.errorCode === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS ||
      response.errorCode === ErrorCode.NOT_COORDINATOR
    )
      return
    if (response.errorCode !== ErrorCode.NONE)
      throw new Error(`heartbeat: ${response.errorCode} ${response.errorMessage}`)
    this.#epoch = response.memberEpoch
    this.#news = null
    if (response.assignment === null) return
    this.#owned = response.assignment.topicPartitions
    this.#news = this.#owned
  }
}

const settling: Scenario = {
  name: `a KIP-848 group of ${MEMBERS} members over ${PARTITIONS} partitions settles, raw protocol`,
  run: (kind) =>
    withBroker(kind, { overrides: { 'group.consumer.assignment.interval.ms': '0' } }, async (broker) => {
      await createTopic(broker, 'many', PARTITIONS)
      const clients = await Promise.all(Array.from({ length: MEMBERS }, () => connect(broker.port, 'settling')))
      const members = clients.map((client, index) => new Member(client, `member-${index}`))
      const isSettled = () => members.every(({ partitions }) => partitions === PARTITIONS / MEMBERS)
      const began = performance.now()
      await Promise.all(
        members.map(async (member) => {
          while (!isSettled()) {
            await member.beat()
            await pause(5)
          }
        })
      )
      const seconds = (performance.now() - began) / 1_000
      for (const client of clients) client.close()
      return { seconds }
    })
}

const commitBody = (groupId: string, committedOffset: number, partitionIndex = 0): Input<OffsetCommitRequest> => ({
  groupId,
  topics: [{ name: 'committed', partitions: [{ partitionIndex, committedOffset, committedMetadata: '' }] }]
})

async function commit(client: RawClient, body: Input<OffsetCommitRequest>): Promise<void> {
  for (;;) {
    const response = await client.call(OffsetCommitRequest, OffsetCommitResponse, 8, body)
    const { errorCode } = response.topics[0].partitions[0]
    if (errorCode === ErrorCode.NONE) return
    if (errorCode !== ErrorCode.COORDINATOR_LOAD_IN_PROGRESS && errorCode !== ErrorCode.NOT_COORDINATOR)
      throw new Error(`commit: ${errorCode}`)
    await pause(20)
  }
}

/** One commit after the other on each of several connections, like the members of a group. */
const commits: Scenario = {
  name: 'offset commits, 4 connections, raw protocol',
  run: (kind, quick) =>
    withBroker(kind, {}, async (broker) => {
      await createTopic(broker, 'committed', CONNECTIONS)
      const clients = await Promise.all(Array.from({ length: CONNECTIONS }, () => connect(broker.port, 'commits')))
      const commitAll = (count: number) =>
        Promise.all(
          clients.map(async (client, index) => {
            for (let offset = 0; offset < count; offset++) await commit(client, commitBody('commits', offset, index))
          })
        )
      const count = quick ? 2_000 : 10_000
      // The first round is a warm-up, so that JIT compilation is not measured.
      await commitAll(count)
      const began = performance.now()
      await commitAll(count)
      const commitsPerSecond = (count * CONNECTIONS) / ((performance.now() - began) / 1_000)
      for (const client of clients) client.close()
      return { commitsPerSecond }
    })
}

const idle: Scenario = {
  name: `${GROUPS} idle groups`,
  targets: { megabytes: { absoluteAtMost: 100 }, cpuPercent: { absoluteAtMost: 1 } },
  run: (kind, quick) =>
    withBroker(kind, {}, async (broker) => {
      await createTopic(broker, 'committed', 1)
      const client = await connect(broker.port, 'first')
      await commit(client, commitBody('first', 0))
      await pause(2_000)
      const before = residentMegabytes(broker.pid)
      for (let group = 0; group < GROUPS; group++) await commit(client, commitBody(`idle-${group}`, group))
      client.close()
      await pause(2_000)
      const seconds = quick ? 3 : 20
      const cpu = cpuSeconds(broker.pid)
      await pause(seconds * 1_000)
      return {
        megabytes: residentMegabytes(broker.pid) - before,
        cpuPercent: (100 * (cpuSeconds(broker.pid) - cpu)) / seconds
      }
    })
}

const sharing: Scenario = {
  name: 'share consumer Java 1000 B, 4 partitions',
  run: (kind, quick) =>
    withBroker(
      kind,
      { overrides: { 'group.share.min.heartbeat.interval.ms': '500', 'group.share.heartbeat.interval.ms': '500' } },
      async (broker) => {
        await createTopic(broker, 'shared', 4)
        const records = String(quick ? 50_000 : 300_000)
        const connection = ['--bootstrap-server', broker.bootstrapServers]
        const load = ['--topic', 'shared', '--num-records', records, '--record-size', '1000', '--throughput', '-1']
        await apacheTool('org.apache.kafka.tools.ProducerPerformance', [...connection, ...load])
        const group = [
          '--entity-type',
          'groups',
          '--entity-name',
          'perf',
          '--alter',
          '--add-config',
          'share.auto.offset.reset=earliest'
        ]
        await apacheTool('org.apache.kafka.tools.ConfigCommand', [...connection, ...group])
        const reading = [
          '--topic',
          'shared',
          '--group',
          'perf',
          '--num-records',
          records,
          '--timeout',
          '60000',
          '--hide-header'
        ]
        const result = await apacheTool('org.apache.kafka.tools.ShareConsumerPerformance', [...connection, ...reading])
        // start, end, MB, MB/s, records, records/s, …
        const fields = result.trim().split('\n').at(-1)?.split(', ') ?? []
        return { megabytesPerSecond: Number(fields[3]) }
      }
    )
}

export const newGroupScenarios: Scenario[] = [settling, commits, idle, sharing]
