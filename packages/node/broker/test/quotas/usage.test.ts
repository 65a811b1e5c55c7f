// What several clients use of their quotas over time.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { BrokerConfig } from '@odradek/config'
import { MetadataDelta, MetadataImage, metadataRecord } from '@odradek/metadata'
import { ApiKey, apiKeys, ErrorCode } from '@odradek/protocol'
import { Identity } from '@odradek/security'
import { assertFields } from '@odradek/testkit/assert-fields'
import { partial } from '@odradek/testkit/partial'
import { ClientQuotas } from '../../src/quotas/client-quotas.ts'
import { withinQuota } from '../../src/quotas/mutations.ts'
import { MutationTokens, Rate } from '../../src/quotas/rates.ts'
import { throttleMs } from '../../src/quotas/throttle.ts'
import { NO_RESPONSE } from '../../src/request/handler.ts'

type Entity = Readonly<Record<string, string | null>>

const [ann, bob] = ['ann', 'bob'].map(
  (name) => new Identity({ principal: { type: 'User', name }, host: '', proof: 'PLAIN' })
)
const PRODUCE = 'producer_byte_rate'
const FETCH = 'consumer_byte_rate'
const used = (amount: number, nowMs = 0) => ({ amount, nowMs })

/** A client may use ten seconds of a rate at once, and six of the mutation rate. */
function createQuotas() {
  const windows = { 'controller.quota.window.num': '3', 'controller.quota.window.size.seconds': '2' }
  const quotas = new ClientQuotas(new BrokerConfig(new Map(Object.entries(windows))))
  let image = MetadataImage.EMPTY
  function set(key: string, value: number | undefined, names: Entity = { user: null }): void {
    const delta = new MetadataDelta(image)
    const entity = Object.entries(names).map(([entityType, entityName]) => ({ entityType, entityName }))
    delta.replay(
      metadataRecord('ClientQuotaRecord', 0, { entity, key, value: value ?? 0, remove: value === undefined })
    )
    image = delta.apply({ offset: 1, epoch: 1, timestampMs: 1 })
    quotas.onImage(delta, image)
  }
  return { quotas, set }
}

test('a quota is shared by the clients that differ only in a part that it does not name', () => {
  for (const user of [{ user: 'ann' }, { user: null }, {}])
    for (const client of [{ 'client-id': 'a' }, { 'client-id': null }, {}]) {
      const entity = { ...user, ...client } as Entity
      if (Object.keys(entity).length === 0) continue
      const { quotas, set } = createQuotas()
      set(PRODUCE, 1, entity)
      assert.deepEqual(
        [
          quotas.record(PRODUCE, ann, 'a', used(12)),
          quotas.record(PRODUCE, ann, 'b', used(0)),
          quotas.record(PRODUCE, bob, 'a', used(0))
        ],
        [2_000, 'client-id' in entity ? 0 : 2_000, 'user' in entity ? 0 : 2_000],
        JSON.stringify(entity)
      )
    }
})

test('each kind has its own usage, which outlasts a change of its limit, and a removed quota ends', () => {
  const { quotas, set } = createQuotas()
  const record = (amount: number) =>
    ([PRODUCE, FETCH] as const).map((kind) => quotas.record(kind, ann, '', used(amount)))
  set(PRODUCE, 1)
  set(FETCH, 2)
  assert.deepEqual(record(60), [50_000, 20_000])
  set(PRODUCE, 3)
  set(FETCH, undefined)
  assert.deepEqual(record(0), [10_000, 0])
  set(PRODUCE, undefined)
  assert.equal(quotas.isActive, false)
})

test('an address has its own connection rate, or else the default one, until that is removed', () => {
  const { quotas, set } = createQuotas()
  for (const [ip, rate, expected] of [
    ['::1', 5, [5, undefined]],
    [null, 2, [5, 2]],
    ['::1', undefined, [2, 2]]
  ] as const) {
    set('connection_creation_rate', rate, { ip })
    assert.deepEqual(
      ['::1', '127.0.0.1'].map((address) => quotas.connectionRate(address)),
      expected
    )
  }
})

test('bytes that a consumer is refused do not count, and its pause shows until the windows have passed', () => {
  const { quotas, set } = createQuotas()
  const clientId = 'a "/ b'
  set(FETCH, 1, { user: null, 'client-id': null })
  quotas.record(FETCH, ann, clientId, used(5))
  assert.deepEqual(
    [ann, ann, bob].map((user) => quotas.fetchDelayMs(user, clientId, used(7, 1_000))),
    [2_000, 2_000, 0]
  )
  quotas.record(FETCH, ann, clientId, used(0, 1_000))
  for (const [nowMs, perSecond, throttleTimeMs, isPaused] of [
    [2_999, 0.5, 2_000, true],
    [3_000, 0.5, 2_000, false],
    [14_000, 0, 0, false]
  ] as const)
    assert.deepEqual(
      [...quotas.usage(nowMs)],
      [{ kind: FETCH, user: 'ann', clientId, perSecond, throttleTimeMs, isPaused }]
    )
  assert.equal(quotas.fetchDelayMs(ann, clientId, used(1e6, 14_000)), 0)
})

test("a user that invents client ids does not erase another's debts", () => {
  const { quotas, set } = createQuotas()
  for (const kind of [PRODUCE, 'controller_mutation_rate']) set(kind, 1, { user: null, 'client-id': null })
  quotas.record(PRODUCE, ann, '', used(12))
  quotas.mutations(ann, '', 0)?.take(7)
  const invented = 14_000
  for (let index = 0; index < invented; index++) {
    const clientId = String(index).padEnd(200)
    quotas.record(PRODUCE, bob, clientId, used(1))
    quotas.mutations(bob, clientId, 0)
  }
  assert.equal(quotas.record(PRODUCE, ann, '', used(0)), 2_000)
  assert.equal(quotas.mutations(ann, '', 0)?.delayMs(), 1_000)
  assert.equal(quotas.mutations(bob, '', 0)?.delayMs(), 0)
  assert.ok(quotas.mutationTokens().length < invented)
})

test('a rate forgets one window at a time, and a long lifetime earns it no credit', () => {
  const rate = new Rate({ windows: 3, windowMs: 1_000 }, 0)
  for (const [amount, nowMs] of [
    [1_000, 0],
    [10, 50_000],
    [20, 51_000],
    [30, 52_000],
    [10, 51_999]
  ])
    rate.record(amount, nowMs)
  assert.equal(rate.delayMs(10, 52_500), 4_500)
  assert.deepEqual(
    [52_500, 53_000, 54_000, 55_000].map((nowMs) => rate.perSecond(nowMs)),
    [28, 30, 20, 0]
  )
})

test('each moment refills the mutations once, even when requests end out of order, and only up to the limit', () => {
  const tokens = new MutationTokens({ windows: 10, windowMs: 1_000 }, 2, 0)
  tokens.take(30)
  assert.deepEqual(
    [2_000, 1_000, 2_000, 99_000].map((nowMs) => tokens.delayMs(2, nowMs)),
    [3_000, 3_000, 3_000, 0]
  )
  assert.equal(tokens.tokens, 20)
})

test('a fetch pauses for the longer of its two quotas, unless a follower with the permission has sent it', () => {
  const records = Buffer.alloc(2_625)
  const topic = { partitions: [{ records: null }, { records }, { records: [records.subarray(1), Buffer.of(1)] }] }
  const rows: [number, { request?: object; refusals?: number; laterWorkMs?: number; response?: unknown }][] = [
    [500, {}],
    [500, { laterWorkMs: 2 }],
    [800, { laterWorkMs: 8 }],
    [0, { laterWorkMs: 8, response: NO_RESPONSE }],
    [0, { request: { replicaId: 0 } }],
    [0, { request: { replicaId: -1, replicaState: { replicaId: 0 } } }],
    [500, { request: { replicaId: 1 }, refusals: 1 }]
  ]
  for (const [expected, { request = { replicaId: -1 }, response = { responses: [topic, topic] }, ...fields }] of rows) {
    const { quotas, set } = createQuotas()
    set(FETCH, 1_000)
    set('request_percentage', 1)
    const context = { identity: ann, clientId: '', refusals: 0, ...fields }
    const served = { handler: { api: apiKeys.get(ApiKey.FETCH) }, request, response, context, handledMs: 100, nowMs: 0 }
    assert.equal(throttleMs(quotas, partial(served)), expected)
    assert.equal(quotas.exemptPercentage(0) > 0, expected === 0, 'only the time of exempt requests is in their metric')
  }
})

describe('with six mutations left,', () => {
  const { THROTTLING_QUOTA_EXCEEDED: EXCEEDED, POLICY_VIOLATION, REQUEST_TIMED_OUT } = ErrorCode

  /** The name of a topic ends with its number of partitions. */
  function createClient(apiVersion: number) {
    const { quotas, set } = createQuotas()
    set('controller_mutation_rate', 1)
    const asked = {
      node: { quotas, world: { clock: { monotonicMs: () => 0 } } },
      context: { identity: ann, clientId: '', apiVersion },
      mutations: {
        lists: ['none', 'topics'],
        countMutations: (name: string) => Number(name.slice(1)),
        strictVersion: 5
      }
    }
    return async (topics: string[], errors: Record<string, number> = {}, throttleTimeMs = 0) => {
      let forwarded: string[] | undefined
      const response = (await withinQuota(
        asked as never,
        { none: [], topics },
        {
          forward: async ({ topics }) => {
            forwarded = topics
            return { throttleTimeMs, topics: topics.map((name) => ({ name, errorCode: errors[name] ?? 0 })) }
          },
          refuse: ({ topics }) => ({ topics: topics.map((name) => ({ name, errorCode: EXCEEDED })) })
        }
      )) as { throttleTimeMs: number; topics: { errorCode: number }[] }
      return {
        forwarded,
        codes: response.topics.map(({ errorCode }) => errorCode),
        pauseMs: response.throttleTimeMs,
        left: quotas.mutationTokens()[0].tokens
      }
    }
  }

  test('a new client overdraws once without a pause, and then only topics that cost nothing pass', async () => {
    const send = createClient(5)
    assert.deepEqual(await send(['a6', 'b2']), { forwarded: ['a6', 'b2'], codes: [0, 0], pauseMs: 0, left: -2 })
    assert.deepEqual(await send(['c1', 'd0']), { forwarded: ['d0'], codes: [0, EXCEEDED], pauseMs: 2_000, left: -2 })
    assert.deepEqual(await send(['c1']), { forwarded: undefined, codes: [EXCEEDED], pauseMs: 2_000, left: -2 })
    assert.deepEqual(await send([], {}, 700), { forwarded: [], codes: [], pauseMs: 700, left: -2 })
  })

  test('an old client is served, and pauses only after a request that has changed something', async () => {
    const send = createClient(4)
    assertFields(await send(['a8', 'b1', 'c0'], {}, 700), { codes: [0, 0, 0], pauseMs: 3_000 })
    assertFields(await send(['d1', 'c0'], { d1: POLICY_VIOLATION }), { pauseMs: 0, left: -3 })
  })

  test('a refused topic costs nothing, even when it is named twice, but one that has timed out may exist', async () => {
    const { left } = await createClient(4)(['a1', 'b2', 'c8', 'c8'], { b2: REQUEST_TIMED_OUT, c8: POLICY_VIOLATION })
    assert.equal(left, 3)
  })
})
