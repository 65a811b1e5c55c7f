// Every response as Apache Kafka gives it: the same requests, byte for byte, to both, and the responses compared field
// by field. Fields that cannot agree (ids, clocks, sizes of the metadata log) are left out by name; intended
// differences are in docs/concepts/differences.md and not among the cases.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import {
  apiKeys,
  CreateTopicsRequest,
  CreateTopicsResponse,
  ErrorCode,
  FindCoordinatorRequest,
  FindCoordinatorResponse,
  type MessageCodec,
  MetadataRequest,
  MetadataResponse
} from '@odradek/protocol'
import { RawClient } from '../../packages/node/broker/test/support/raw-client.ts'
import type { ResponseCase } from '../support/answer-case.ts'
import { answerCases, topics } from '../support/answer-cases.ts'
import { untilApplied } from '../support/applied.ts'
import { type BrokerKind, type BrokerProcess, startBroker } from '../support/brokers.ts'
import { kafkaClassPath, toolchain } from '../support/toolchains.ts'

const kinds: readonly BrokerKind[] = ['apache', 'odradek']
/** Later cases depend on the changes of these requests. */
const CHANGING = /^(CreateTopics|CreatePartitions|DeleteTopics|IncrementalAlterConfigs|AlterConfigs)$/
const WAIT_MS = 60_000
const IGNORED =
  /throttleTimeMs|subscriptionId|finalizedFeaturesEpoch|logAppendTimeMs|Timestamp$|totalBytes|usableBytes|replicaDirectoryId|memberId|partitionSize/
/** Each metadata log has records and elections of its own. */
const IGNORED_OF_QUORUM = new RegExp(`${IGNORED.source}|highWatermark|leaderEpoch|logEndOffset`)

interface Side {
  readonly broker: BrokerProcess
  readonly ids: Record<string, string>
  client: RawClient
}

const sides = new Map<BrokerKind, Side>()
let present: string | undefined

before(async () => {
  present = toolchain({ skip: () => {} }, 'Java with Maven', kafkaClassPath)
  if (present === undefined) return
  for (const kind of kinds) {
    const broker = await startBroker({ kind })
    const client = await RawClient.connect(broker.port, { answerTimeoutMs: WAIT_MS })
    sides.set(kind, { broker, client, ids: await prepare(client) })
    await untilApplied(broker.port)
  }
})

after(async () => {
  for (const { broker, client } of sides.values()) {
    client.close()
    await broker[Symbol.asyncDispose]()
  }
})

/** Waits for topics with their leaders, and for the group coordinator; returns the ids of the topics. */
async function prepare(client: RawClient): Promise<Record<string, string>> {
  const wanted = Object.entries(topics).map(([name, { partitions, configs = {} }]) => ({
    name,
    numPartitions: partitions,
    replicationFactor: 1,
    configs: Object.entries(configs).map(([key, value]) => ({ name: key, value }))
  }))
  await client.call(CreateTopicsRequest, CreateTopicsResponse, 7, { topics: wanted, timeoutMs: WAIT_MS })
  for (;;) {
    const { topics: found } = await client.call(MetadataRequest, MetadataResponse, 12, {
      topics: wanted.map(({ name }) => ({ name }))
    })
    const { errorCode } = await client.call(FindCoordinatorRequest, FindCoordinatorResponse, 3, { key: 'plain' })
    const isReady = found.every(
      ({ partitions }) => partitions.length > 0 && partitions.every(({ leaderId }) => leaderId === 1)
    )
    if (isReady && errorCode === ErrorCode.NONE)
      return Object.fromEntries(found.map(({ name, topicId }) => [name, topicId]))
  }
}

async function answerOf(kind: BrokerKind, { api, body }: ResponseCase, version: number): Promise<unknown> {
  const side = sides.get(kind) as Side
  const info = [...apiKeys.values()].find(({ name }) => name === api)
  assert.ok(info, api)
  if (side.client.isClosed) side.client = await RawClient.connect(side.broker.port, { answerTimeoutMs: WAIT_MS })
  for (const deadline = performance.now() + WAIT_MS; ;) {
    const response = await side.client.call(
      info.request as MessageCodec<object>,
      info.response as MessageCodec<object>,
      version,
      body(version, side.ids)
    )
    // both may still be loading the groups
    const isLoading = JSON.stringify(response).includes(`"errorCode":${ErrorCode.COORDINATOR_LOAD_IN_PROGRESS}`)
    if (!isLoading || performance.now() > deadline)
      return comparable(response, side, api === 'DescribeQuorum' ? IGNORED_OF_QUORUM : IGNORED)
  }
}

/** The response without values that only this broker can have, and with sorted lists. */
function comparable(value: unknown, side: Side, ignored: RegExp): unknown {
  if (Buffer.isBuffer(value)) return `${value.length} bytes`
  if (Array.isArray(value)) {
    const items = value.map((item) => comparable(item, side, ignored))
    return items.sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1))
  }
  if (typeof value === 'object' && value !== null) {
    const known = Object.entries(value).filter(([key]) => !ignored.test(key) && key !== 'unknownTaggedFields')
    return Object.fromEntries(
      known.map(([key, item]) => [key, isOwn(key, item) ? 'own' : comparable(item, side, ignored)])
    )
  }
  if (typeof value === 'string') return comparableText(value, side)
  return value
}

/** The values that belong to each broker. */
function isOwn(key: string, value: unknown): boolean {
  return key === 'clusterId' || (['port', 'sessionId'].includes(key) && (value as number) > 0)
}

function comparableText(text: string, { ids, broker }: Side): string {
  const topic = Object.keys(ids).find((name) => ids[name] === text)
  if (topic !== undefined) return `id of ${topic}`
  if (/^[A-Za-z0-9_-]{22}$/.test(text) && !text.startsWith('AAAAAAAA')) return 'some id'
  // Odradek appends the limit to the message about too many partitions.
  const message = text.replace(/ One request can create .*/, '')
  return message.replaceAll(broker.dataDir, 'data').replaceAll(`:${broker.port}`, ':port')
}

describe('the responses of Apache Kafka and of Odradek', { timeout: 600_000 }, () => {
  for (const api of new Set(answerCases.map((each) => each.api))) {
    test(`to ${api} agree`, async (t) => {
      if (present === undefined) return t.skip('Java with Maven is not present')
      const { min, advertisedMax } = [...apiKeys.values()].find(({ name }) => name === api) ?? {
        min: 0,
        advertisedMax: -1
      }
      const every = Array.from({ length: advertisedMax - min + 1 }, (_, index) => min + index)
      const different: unknown[] = []
      for (const each of answerCases.filter((candidate) => candidate.api === api)) {
        for (const version of each.versions ?? every) {
          const [apache, odradek] = [await answerOf('apache', each, version), await answerOf('odradek', each, version)]
          if (JSON.stringify(apache) !== JSON.stringify(odradek))
            different.push({ case: `${each.label}, version ${version}`, apache, odradek })
        }
      }
      if (CHANGING.test(api)) await untilApplied((sides.get('apache') as Side).broker.port)
      assert.deepEqual(different, [])
    })
  }
})
