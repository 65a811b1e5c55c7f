// Brokers that answer every request with nonsense of the right shape (random messages of Kafka's own generator) or with
// mutated bytes: each call of the admin ends by its deadline with a value or a KafkaError, never with another error,
// and leaves nothing behind.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { createPrng, type Prng } from '@odradek/base'
import {
  ApiKey,
  apiKeys,
  DeleteGroupsResponse,
  responseHeaderVersion,
  StreamsGroupDescribeResponse,
  UnregisterControllerResponse
} from '@odradek/protocol'
import { openGoldens } from '@odradek/testkit'
import { Admin } from '../../src/admin/admin.ts'
import { KafkaError } from '../../src/errors.ts'
import { FakeCluster, type FakeRequest, settled } from '../support/fake-cluster.ts'
import { calls, uuid } from './calls.ts'

interface Golden {
  message: string
  apiKey: number
  version: number
  hex: string
}

const goldens = openGoldens()

function mutate(random: Prng, bytes: Buffer): Buffer {
  const copy = Buffer.from(bytes)
  for (let count = random.below(4); count > 0 && copy.length > 0; count--)
    copy[random.below(copy.length)] = random.below(256)
  return copy
}

function answerOf(random: Prng, request: FakeRequest, bodies: readonly string[]): Buffer {
  const body = mutate(random, Buffer.from(random.pick(bodies), 'hex'))
  const api = apiKeys.get(request.apiKey)
  const hasTags = api !== undefined && responseHeaderVersion(api, request.apiVersion) === 1
  const header = Buffer.alloc(hasTags ? 9 : 8)
  header.writeInt32BE(body.length + header.length - 4, 0)
  header.writeInt32BE(request.correlationId, 4)
  return Buffer.concat([header, body])
}

describe('a broker that answers garbage', () => {
  const bodies = new Map<string, string[]>()
  for (const { message, apiKey, version, hex } of goldens.lines<Golden>('messages.ndjson.gz')) {
    if (!message.endsWith('Response')) continue
    const key = `${apiKey} ${version}`
    bodies.set(key, [...(bodies.get(key) ?? []), hex])
  }
  // The goldens lack the versions of Kafka 4.4.
  const newer = [
    [ApiKey.DELETE_GROUPS, 3, DeleteGroupsResponse.encode({ results: [{ groupId: 'g', errorMessage: 'text' }] }, 3)],
    [
      ApiKey.STREAMS_GROUP_DESCRIBE,
      1,
      StreamsGroupDescribeResponse.encode({ groups: [{ groupId: 'g', members: [{}] }] }, 1)
    ],
    [ApiKey.UNREGISTER_CONTROLLER, 0, UnregisterControllerResponse.encode({ errorMessage: 'text' }, 0)]
  ] as const
  for (const [apiKey, version, body] of newer) bodies.set(`${apiKey} ${version}`, [body.toString('hex')])

  for (const [name, call] of Object.entries(calls))
    test(`cannot crash ${name}`, async () => {
      for (let seed = 1; seed <= 12; seed++) {
        const random = createPrng(`${name} ${seed}`)
        const fake = await FakeCluster.start([1], seed)
        fake.topics.set('a', { topicId: uuid, partitions: [{ leader: 1, epoch: 0 }] })
        for (const { key } of apiKeys.values()) {
          // In half of the runs routing requests get valid answers, so that the call itself is reached.
          const isWay = key === ApiKey.METADATA || key === ApiKey.FIND_COORDINATOR
          if (key === ApiKey.API_VERSIONS || (isWay && random.chance(0.5))) continue
          fake.handlers.set(key, (request) => {
            const known = bodies.get(`${request.apiKey} ${request.apiVersion}`)
            assert.ok(known !== undefined, `no golden of API ${request.apiKey} version ${request.apiVersion}`)
            return answerOf(random, request, known)
          })
        }
        const cluster = fake.connect({ apiTimeoutMs: 2_000, requestTimeoutMs: 1_000, connectTimeoutMs: 500 })
        const admin = new Admin(cluster)
        const outcome = await fake.sim.complete(settled(Promise.resolve(call(admin))))
        assert.ok(fake.sim.nowMs < 4_200, `seed ${seed}: it took ${fake.sim.nowMs} ms`)
        if (outcome.error !== undefined)
          assert.ok(
            outcome.error instanceof KafkaError,
            `seed ${seed}: ${(outcome.error as Error)?.stack ?? outcome.error}`
          )
        await admin.close()
        assert.equal(await fake.openSockets(), 0, `seed ${seed}`)
      }
    })
})
