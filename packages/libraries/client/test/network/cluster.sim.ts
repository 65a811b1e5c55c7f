// Calls of every kind while connections break and responses are wrong: each call settles by its deadline with the
// response of the right broker or a KafkaError, and after close no socket is left.
import assert from 'node:assert/strict'
import { createPrng } from '@odradek/base'
import { ErrorCode, ListGroupsRequest, ListGroupsResponse } from '@odradek/protocol'
import { drawFaultPlan, scheduleFaults, testSeeds } from '@odradek/testkit'
import { KafkaError } from '../../src/errors.ts'
import type { Target } from '../../src/network/cluster.ts'
import { type Application, scenariosOn } from '../support/application.ts'
import type { Reply } from '../support/frames.ts'

const RUN_MS = 30_000
const OPTIONS = { timeoutMs: 5_000 }
const WRONG: readonly Reply[] = ['silence', 'hang up', Buffer.alloc(20, 7), { errorCode: ErrorCode.NOT_COORDINATOR }]

async function callAmongFaults(application: Application, seed: number): Promise<void> {
  const { cluster, wire } = application
  const random = createPrng(seed).fork('calls')
  wire.rewrite(ListGroupsResponse, (_, { host }) =>
    random.chance(0.1) ? random.pick(WRONG) : { groups: [{ groupId: host }] }
  )
  const nodes = ['application', 'broker-1', 'broker-2', 'broker-3']
  const kinds = ['partition', 'cut', 'clog', 'reset', 'silent-drop'] as const
  const plan = drawFaultPlan({ seed, nodes, kinds, untilMs: RUN_MS, meanIntervalMs: 4_000, maxDurationMs: 10_000 })
  scheduleFaults(cluster.sim, plan, () => {})

  const network = application.network({ brokers: cluster.brokers, connectTimeoutMs: 1_000 })
  const listGroups = (target: Target) => network.call(target, ListGroupsRequest, ListGroupsResponse, {}, OPTIONS)
  const calls: (() => Promise<unknown>)[] = [
    () => network.metadata(random.pick([undefined, [], ['a'], ['b']]), { refresh: random.chance(0.3), ...OPTIONS }),
    async () => {
      const node = 1 + random.below(3)
      for (const { groupId } of (await listGroups({ node })).groups) assert.equal(groupId, `broker-${node}`)
    },
    () => listGroups({ coordinator: `g${random.below(4)}`, type: 'group' }),
    () => listGroups({ controller: true }),
    () => listGroups({ anyNode: true })
  ]

  let responseCount = 0
  const callInTime = async (): Promise<void> => {
    const calling = random
      .pick(calls)()
      .then(
        () => responseCount++,
        (error) => assert.ok(error instanceof KafkaError, String(error))
      )
    const tookMs = await application.measureMs(calling)
    assert.ok(tookMs <= OPTIONS.timeoutMs + 50, `a call took ${tookMs} ms`)
  }
  const begun: Promise<void>[] = []
  for (; application.nowMs < RUN_MS; await cluster.sleep(random.below(400))) begun.push(callInTime())
  await Promise.all(begun)
  assert.ok(responseCount > 25, `${responseCount} responses`)

  // After the faults, the client finds the cluster again.
  cluster.sim.network.heal()
  await cluster.sleep(10_000)
  await network.metadata(['a'], { refresh: true })

  // The close of a connection that was dropped silently takes some seconds.
  network.close()
  await cluster.sleep(10_000)
}

const scenario = scenariosOn({ brokerCount: 3, topics: { a: 3 }, settings: { 'offsets.topic.num.partitions': '3' } })
for (const seed of testSeeds(4, { isFixed: true })) {
  scenario(`among faults every call settles in time, and leaves nothing behind (seed ${seed})`, (application) =>
    callAmongFaults(application, seed)
  )
}
