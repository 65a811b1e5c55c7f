// Brokers that answer every request with nonsense of the right shape (random messages of Kafka's own generator) or with
// mutated bytes: each call of the admin ends by its deadline with a value or a KafkaError, never with another error,
// and leaves nothing behind.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { inspect } from 'node:util'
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
import { createSimulation } from '@odradek/world/sim'
import { Admin } from '../../src/admin/admin.ts'
import { KafkaError } from '../../src/errors.ts'
import { Cluster } from '../../src/network/cluster.ts'
import { CannedServers } from '../hostile/canned-servers.ts'
import type { WireRequest } from '../support/frames.ts'
import { settled } from '../support/settled.ts'
import { calls } from './calls.ts'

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

function answerOf(random: Prng, request: WireRequest, bodies: readonly string[]): Buffer {
  const body = mutate(random, Buffer.from(random.pick(bodies), 'hex'))
  const api = apiKeys.get(request.apiKey)
  const hasTags = api !== undefined && responseHeaderVersion(api, request.apiVersion) === 1
  const header = Buffer.alloc(hasTags ? 9 : 8)
  header.writeInt32BE(body.length + header.length - 4, 0)
  header.writeInt32BE(request.correlationId, 4)
  return Buffer.concat([header, body])
}

describe('a broker that responds with garbage', () => {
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
        const sim = createSimulation({ seed, network: { delayMs: [0.1, 0.3], slowChance: 0 } })
        // In half of the runs routing requests get valid answers, so that the call itself is reached.
        const routing: number[] = [ApiKey.METADATA, ApiKey.FIND_COORDINATOR].filter(() => random.chance(0.5))
        const { client } = await CannedServers.start(sim, (request) => {
          if (request.apiKey === ApiKey.API_VERSIONS || routing.includes(request.apiKey)) return undefined
          const known = bodies.get(`${request.apiKey} ${request.apiVersion}`)
          assert.ok(known !== undefined, `no golden of API ${request.apiKey} version ${request.apiVersion}`)
          return answerOf(random, request, known)
        })
        const timeouts = { apiTimeoutMs: 2_000, requestTimeoutMs: 1_000, connectTimeoutMs: 500 }
        const admin = new Admin(new Cluster({ world: client.world, brokers: 'b1:9092', ...timeouts }))

        const { error } = await sim.complete(settled(Promise.resolve(call(admin))))
        assert.ok(sim.nowMs < 4_200, `seed ${seed}: it took ${sim.nowMs} ms`)
        assert.ok(error === undefined || error instanceof KafkaError, `seed ${seed}: ${inspect(error)}`)

        await admin.close()
        await sim.advance(5_000)
        assert.equal(client.host.sockets.size, 0, `seed ${seed}`)
      }
    })
})
