import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  ConsumerGroupHeartbeatRequest,
  ErrorCode,
  InitProducerIdRequest,
  JoinGroupRequest,
  ListTransactionsRequest,
  OffsetCommitRequest,
  ShareGroupHeartbeatRequest,
  StreamsGroupHeartbeatRequest
} from '@odradek/protocol'
import { RE2JS } from 're2js'
import { compileRe2, matchesWhole, regexProblem } from '../src/re2.ts'
import { GroupBench } from './support/group-bench.ts'
import { WORD_COUNT } from './support/streams-member.ts'
import { TransactionBench } from './support/transaction-bench.ts'

const { NONE, COORDINATOR_NOT_AVAILABLE: REFUSED } = ErrorCode
const stateBytesMax = () => 100_000
const contextFor = (owner: string) => ({ apiVersion: 9, clientId: 'c', clientHost: '/h', owner })

async function commit(bench: GroupBench, owner: string, groupId: string, partitionIndex = 0): Promise<number> {
  const request = OffsetCommitRequest.create({ groupId, topics: [{ name: 't', partitions: [{ partitionIndex }] }] })
  const response = await bench.answer(bench.coordinator.commitOffsets(contextFor(owner), request)).value()
  return response.topics[0].partitions[0].errorCode
}

/** The number of requests before the first refusal. */
async function countAccepted(send: (index: number) => Promise<number>): Promise<number> {
  for (let index = 0; index < 1_000; index++) {
    const errorCode = await send(index)
    if (errorCode === REFUSED) return index
    assert.ok(errorCode === NONE || errorCode === ErrorCode.MEMBER_ID_REQUIRED, `error code ${errorCode}`)
  }
  assert.fail('nothing was refused')
}

test('a principal that invents groups stops neither its running groups nor other principals', async () => {
  const bench = await GroupBench.start({ config: { stateBytesMax }, partitions: 3 })
  const groups = await countAccepted((index) => commit(bench, 'mallory', `g${index}`))
  assert.ok(groups > 30)
  assert.ok((await countAccepted((index) => commit(bench, 'mallory', 'g0', index))) > 50)
  assert.equal(await commit(bench, 'mallory', 'g1'), NONE, 'an offset can still be replaced')
  assert.equal(await commit(bench, 'alice', 'shop'), NONE)
  const ids = Array.from({ length: groups }, (_, index) => `g${index}`)
  await bench.answer(bench.coordinator.deleteGroups(contextFor('admin'), ids)).value()
  assert.equal(await countAccepted((index) => commit(bench, 'mallory', `h${index}`)), groups, 'all memory returns')
})

test('groups that were loaded count for the node', async () => {
  const bench = await GroupBench.start({ config: { stateBytesMax } })
  const before = await countAccepted((index) => commit(bench, 'mallory', `g${index}`))
  await bench.failOver()
  const after = await countAccepted((index) => commit(bench, 'mallory', `h${index}`))
  assert.ok(after > 0 && after < before)
  assert.equal(await commit(bench, 'mallory', 'g0', 1), NONE)
})

test('a principal that invents groups after each failover still leaves room for the others', async () => {
  const bench = await GroupBench.start({ config: { stateBytesMax } })
  for (const round of ['a', 'b', 'c']) {
    assert.ok((await countAccepted((index) => commit(bench, 'mallory', `${round}${index}`))) > 0)
    assert.equal(await commit(bench, 'alice', `shop-${round}`), NONE)
    await bench.failOver()
  }
})

test('the growth of a loaded group counts for its sender', async () => {
  const bench = await GroupBench.start({ config: { stateBytesMax } })
  for (const owner of ['mallory', 'alice']) await commit(bench, owner, owner)
  await bench.failOver()
  assert.ok((await countAccepted((index) => commit(bench, 'mallory', 'mallory', index))) > 50)
  assert.deepEqual([await commit(bench, 'alice', 'alice', 1), await commit(bench, 'alice', 'new')], [NONE, NONE])
})

test('groups beyond the limit are loaded, and their offsets can be replaced', async () => {
  let bytesMax = 100_000
  const bench = await GroupBench.start({ config: { stateBytesMax: () => bytesMax } })
  const groups = await countAccepted((index) => commit(bench, 'alice', `g${index}`))
  bytesMax = 10_000
  await bench.failOver()
  for (let index = 0; index < groups; index++) assert.equal(await commit(bench, 'alice', `g${index}`), NONE)
  assert.equal(await commit(bench, 'alice', 'new'), REFUSED)
})

test('members of both protocols count by the length of their names', async () => {
  const bench = await GroupBench.start({ config: { stateBytesMax } })
  const beat = async (index: number) => {
    const fields = { groupId: 'modern', memberId: `${index}`.padEnd(5_000, 'm'), rebalanceTimeoutMs: 1 }
    const request = ConsumerGroupHeartbeatRequest.create({
      ...fields,
      subscribedTopicNames: ['t'],
      topicPartitions: []
    })
    return (await bench.answer(bench.coordinator.consumerGroupHeartbeat(contextFor('a'), request)).value()).errorCode
  }
  assert.ok((await countAccepted(beat)) < 10)
  const other = await GroupBench.start({ config: { stateBytesMax } })
  const join = async () => {
    const request = JoinGroupRequest.create({
      groupId: 'classic',
      sessionTimeoutMs: 10_000,
      protocolType: 'x',
      protocols: [{}]
    })
    const context = { ...contextFor('a'), clientId: 'c'.repeat(32_760) }
    const response = await other.answer(other.coordinator.joinGroup(context, request)).value()
    assert.ok(response.memberId.length < 2_000)
    return response.errorCode
  }
  assert.ok((await countAccepted(join)) < 30)
})

test('a principal that fills the memory for the metadata of members leaves room for other principals', async () => {
  const bench = await GroupBench.start()
  const join = (owner: string, groupId: string, bytes = 0) => {
    const protocols = [{ name: 'range', metadata: Buffer.alloc(bytes) }]
    const request = JoinGroupRequest.create({ groupId, sessionTimeoutMs: 10_000, protocolType: 'x', protocols })
    return bench.answer(bench.coordinator.joinGroup({ ...contextFor(owner), apiVersion: bytes > 0 ? 3 : 9 }, request))
  }
  const errorCode = async (owner: string, groupId: string) => (await join(owner, groupId).value()).errorCode
  for (const groupId of ['a', 'b']) join('mallory', groupId, 33 * 2 ** 20)
  bench.coordinator.metrics.memberMetadataBytes = 256 * 2 ** 20
  assert.deepEqual(
    [await errorCode('mallory', 'c'), await errorCode('alice', 'd')],
    [REFUSED, ErrorCode.MEMBER_ID_REQUIRED]
  )
  bench.coordinator.metrics.memberMetadataBytes = 320 * 2 ** 20
  assert.equal(await errorCode('alice', 'e'), REFUSED)
})

test('a principal that invents transactional ids stops neither its known ids nor other principals', async () => {
  const bench = await TransactionBench.start({ stateBytesMax })
  const init = async (owner: string, transactionalId: string) => {
    const request = InitProducerIdRequest.create({ transactionalId, transactionTimeoutMs: 1_000 })
    const response = await bench.answer(
      bench.coordinator.initProducerId({ apiVersion: 5, identity: { owner } }, request)
    )
    return response.errorCode ?? NONE
  }
  assert.ok((await countAccepted((index) => init('mallory', `t${index}`))) > 30)
  assert.deepEqual([await init('mallory', 't0'), await init('alice', 'shop')], [NONE, NONE])
})

function initAs(bench: TransactionBench, owner: string, transactionalId: string) {
  const request = InitProducerIdRequest.create({ transactionalId, transactionTimeoutMs: 900_000 })
  return bench.expect(
    bench.coordinator.initProducerId({ apiVersion: 5, identity: { owner } }, request) as ReturnType<
      TransactionBench['init']
    >
  )
}

test('a job with a new transactional id for each checkpoint runs on, even after a failover, and its old producers stay fenced', async () => {
  const bench = await TransactionBench.start({ stateBytesMax })
  const exists = (id: string) => bench.state(id)?.errorCode === NONE
  await initAs(bench, 'alice', 'shop')
  for (let round = 0; round < 3; round++) await initAs(bench, 'flink', 'nightly')
  await bench.expect(bench.add(await initAs(bench, 'flink', 'open'), [0], { transactionalId: 'open' }))
  const first = await initAs(bench, 'flink', 'first')
  const checkpoints = async (from: number, count: number) => {
    for (let index = from; index < from + count; index++) {
      const transactionalId = `checkpoint-${index}`
      const producer = await initAs(bench, 'flink', transactionalId)
      await bench.expect(bench.add(producer, [0], { transactionalId }))
      await bench.expect(bench.end(producer, true, { transactionalId }))
      await bench.world.advance(10_000)
    }
  }
  await checkpoints(0, 80)
  const ids = ['shop', 'nightly', 'open', 'checkpoint-50', 'checkpoint-0', 'first']
  assert.deepEqual(ids.map(exists), [true, true, true, true, false, false])
  const late = { transactionalId: 'first' }
  await bench.expect(bench.add(first, [0], late), ErrorCode.INVALID_PRODUCER_ID_MAPPING)
  await initAs(bench, 'flink', 'first')
  await bench.expect(bench.end(first, true, late), ErrorCode.INVALID_PRODUCER_ID_MAPPING)
  await bench.failOver()
  await checkpoints(80, 100)
  assert.deepEqual(['nightly', 'checkpoint-150', 'checkpoint-80'].map(exists), [true, true, false])
})

test('an overlong transactional id does not make the listings of others fail', async () => {
  const bench = await TransactionBench.start()
  for (const id of ['x'.repeat(32_000), 'shop-1']) await bench.expect(bench.init(id))
  const request = ListTransactionsRequest.create({ transactionalIdPattern: 'shop-[0-9a-f]{1,100}' })
  const { transactionStates } = await bench.answer(bench.coordinator.list(request))
  assert.deepEqual(
    transactionStates?.map(({ transactionalId }) => transactionalId),
    ['shop-1']
  )
})

test('expressions that are slow to compile are refused, and ordinary ones are not', () => {
  assert.match(regexProblem('(?i)[B-\u{1E942}]') ?? '', /flag i/)
  assert.match(regexProblem('a(?si:[\\x42-\\x{1E942}])') ?? '', /flag i/)
  assert.match(regexProblem('\\pL'.repeat(17)) ?? '', /Unicode classes/)
  for (const regex of ['(?i)orders-[a-z0-9]+-(eu|us)', '[\\p{L}\\d]{1,64}', '[B-\u{1E942}]+'])
    assert.equal(regexProblem(regex), undefined)
})

test('expressions keep their meaning and their errors, and the engine builds no tables for them', () => {
  const parts = ['', '^', '$', 'a', 'b|', '*', '{2}', '(?i)', '(', ')', '\\Q', '\\b', '[^a]?']
  const texts = ['', 'a', 'A', 'aa', 'b', 'ab', ')']
  for (const regex of parts.flatMap((first) => parts.flatMap((second) => parts.map((last) => first + second + last)))) {
    let plain: RE2JS
    try {
      plain = RE2JS.compile(regex)
    } catch (error) {
      assert.equal(regexProblem(regex), (error as Error).message)
      continue
    }
    const own = compileRe2(regex)
    for (const text of texts) assert.equal(matchesWhole(own, text), plain.matches(text), `${regex} and ${text}`)
  }
  const hasTables = (expression: RE2JS) => (expression.re2() as unknown as { onepass: unknown }).onepass !== null
  assert.deepEqual([hasTables(RE2JS.compile('^\\pL{9}$')), hasTables(compileRe2('^\\pL{9}$'))], [true, false])
})

function streamsBeat(bench: GroupBench, owner: string, fields: Partial<StreamsGroupHeartbeatRequest>) {
  const joining = fields.memberEpoch === undefined ? { topology: WORD_COUNT, rebalanceTimeoutMs: 1_000 } : {}
  const request = StreamsGroupHeartbeatRequest.create({ groupId: 'g', memberId: 'm', ...joining, ...fields })
  return bench.coordinator.streamsGroupHeartbeat(contextFor(owner), request)
}

test('the offsets of tasks count for the owner of their group, until it is unloaded', async () => {
  const bench = await GroupBench.start({ config: { stateBytesMax } })
  const report = async (owner: string, groupId: string, length: number) => {
    const taskOffsets = Array.from({ length }, (_, partition) => ({ subtopologyId: '1', partition, offset: 1 }))
    return (await bench.answer(streamsBeat(bench, owner, { groupId, taskOffsets })).value()).response.errorCode
  }
  const kept = (groupId: string) => bench.coordinator.describeStreamsGroups([groupId])[0].members[0].taskOffsets.length
  assert.deepEqual([await report('mallory', 'a', 490), await report('mallory', 'b', 1)], [NONE, REFUSED])
  assert.deepEqual(await report('alice', 'c', 10), NONE)
  assert.equal(kept('c'), 10)
  assert.deepEqual(await report('mallory', 'a', 490), NONE)
  assert.equal(kept('a'), 490)
  bench.coordinator.onResignation(0, ++bench.epoch)
  bench.epoch++
  await bench.elect()
  assert.equal(await report('mallory', 'b', 1), NONE)
})

for (const [type, beat] of Object.entries({
  consumer: (bench, fields) => {
    const joining = { subscribedTopicNames: ['t'], rebalanceTimeoutMs: 1_000, topicPartitions: [] }
    const request = ConsumerGroupHeartbeatRequest.create({ groupId: 'g', memberId: 'm', ...joining, ...fields })
    return bench.coordinator.consumerGroupHeartbeat({ ...contextFor('alice'), apiVersion: 1 }, request)
  },
  share: (bench, fields) => {
    const joining = { groupId: 'g', memberId: 'm', subscribedTopicNames: ['t'] }
    return bench.coordinator.share.heartbeat(
      contextFor('alice'),
      ShareGroupHeartbeatRequest.create({ ...joining, ...fields })
    )
  },
  streams: (bench, fields) => streamsBeat(bench, 'alice', fields)
} satisfies Record<string, (bench: GroupBench, fields: { memberEpoch?: number }) => object>))
  test(`a member of a ${type} group that joins again before its removal is committed still has a session`, async () => {
    const bench = await GroupBench.start()
    const state = () =>
      bench.coordinator.listGroups(contextFor('alice'), { statesFilter: [], typesFilter: [] }).groups[0].groupState
    await bench.answer<object>(beat(bench, {})).value()
    bench.log.isAutoCommitting = false
    const responses = [beat(bench, { memberEpoch: -1 }), beat(bench, {})].map((each) => bench.answer<object>(each))
    await responses[1].expectParked()
    bench.log.commit()
    bench.log.isAutoCommitting = true
    await responses[1].value()
    assert.notEqual(state(), 'Empty')
    await bench.advance(120_000)
    assert.equal(state(), 'Empty')
  })
