import assert from 'node:assert/strict'
import { test } from 'node:test'
import { COMPRESSION_TYPES, type EncodeBatchOptions, ErrorCode, encodeBatch, type RecordInput } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { createNodeWorld } from '@odradek/world/node'
import type { BatchCheck, BatchVerdict } from '../../src/index.ts'
import type { RecordsRefusal } from '../../src/produce/produce-records.ts'
import { SchemaValidation } from '../../src/produce/schema-validation.ts'
import type { Partition } from '../../src/replica/partition.ts'
import { FIRST, namesWhere, openAll } from '../support/four-partitions.ts'
import { createTopic, fetchOne, produce, startBroker, valuesOf } from '../support/test-broker.ts'

const framed = (id: number, text = '') => Buffer.concat([Buffer.of(0, 0, 0, 0, id), Buffer.from(text)])
const batch = (records: RecordInput[], options: Partial<EncodeBatchOptions> = {}) =>
  encodeBatch({ records, timestamp: Date.now(), ...options })
const accept = (...ids: number[]): BatchVerdict => ({
  recordErrors: [],
  acceptedIds: [ids.map((id) => framed(id))],
  workMs: 0
})
const refusal: BatchVerdict = { ...accept(), recordErrors: [{ batchIndex: 1, message: 'no such id' }] }
const away = () => Promise.reject(new Error('no registry'))

async function start(configs: Record<string, string> = { 'confluent.value.schema.validation': 'true' }) {
  const { clock } = createNodeWorld()
  const checker = {
    asked: [] as BatchCheck[],
    skippedMs: 0,
    respond: (): BatchVerdict | Promise<BatchVerdict> => accept(1)
  }
  const broker = await startBroker({
    clock: { ...clock, now: () => clock.now(), monotonicMs: () => clock.monotonicMs() + checker.skippedMs },
    createBatchChecker: () => ({
      check: async (request) => (checker.asked.push(request) ? await checker.respond() : assert.fail()),
      close: async () => {}
    })
  })
  const client = await broker.connect()
  await createTopic(client, 't', { configs })
  const send = async (...args: Parameters<typeof batch>) => (await produce(client, 't', batch(...args))).errorCode
  return { checker, client, send, [Symbol.asyncDispose]: broker[Symbol.asyncDispose] }
}

test('known ids and tombstones pass at once, in each compression, and all other records need a verdict', async () => {
  await using rig = await start()
  const { checker, send } = rig
  assert.equal(await send([{ value: framed(1) }]), ErrorCode.NONE)
  checker.respond = () => refusal
  const header = (value: Buffer | null, key = '__value_schema_id') => ({ key, value })
  const good: RecordInput[] = [
    { value: null, headers: [header(framed(2))] },
    { key: 'any', value: framed(1, 'x'.repeat(70_000)) },
    { value: 'plain', headers: [header(framed(2)), header(framed(1))] },
    { value: framed(1), headers: [header(framed(2)), header(null), header(framed(2), '__key_schema_id')] }
  ]
  const bad: RecordInput[] = [
    { value: framed(2) },
    { value: '' },
    { value: Buffer.of(0, 0, 0, 0), headers: [] },
    { value: Buffer.of(1, 0, 0, 0, 1) },
    { value: framed(1), headers: [header(framed(1)), header(framed(2))] },
    { value: 'plain', headers: [header(framed(1)), header(null)] }
  ]
  for (const compression of COMPRESSION_TYPES) {
    assert.equal(await send(good, { compression }), ErrorCode.NONE)
    for (const record of bad) assert.equal(await send([good[2], record], { compression }), ErrorCode.INVALID_RECORD)
  }
  assert.equal(checker.asked.length, 1 + COMPRESSION_TYPES.length * bad.length)
  const response = await produce(rig.client, 't', batch(bad))
  assert.deepEqual(response.recordErrors, [{ batchIndex: 1, batchIndexErrorMessage: 'no such id' }])
  const damaged = batch(good)
  damaged[100] ^= 1
  assert.equal((await produce(rig.client, 't', damaged)).errorCode, ErrorCode.CORRUPT_MESSAGE)
  assert.equal((await produce(rig.client, 't', batch(good))).baseOffset, 1 + COMPRESSION_TYPES.length * good.length)
})

test('no batch of a new producer overtakes one that waits for the registry or has to be sent again', async () => {
  await using rig = await start()
  const { checker, send } = rig
  const sequence = (baseSequence: number, id: number) =>
    send([{ value: framed(id, String(baseSequence)) }], { producerId: 7, producerEpoch: 0, baseSequence })
  await send([{ value: framed(1, 'first') }])
  checker.respond = away
  const retry = ErrorCode.NOT_ENOUGH_REPLICAS
  assert.deepEqual([await sequence(0, 2), await sequence(1, 1), await sequence(2, 1)], [retry, retry, retry])
  checker.respond = () => accept(2)
  assert.deepEqual([await sequence(0, 2), await sequence(1, 1), await sequence(2, 1)], [0, 0, 0])
  const values = valuesOf((await fetchOne(rig.client, 't', 0)).records).map((value) => value.slice(5))
  assert.deepEqual(values, ['first', '0', '1', '2'])
})

test('a batch that went to another leader does not hold up its producer forever', async () => {
  await using rig = await start()
  const { checker, send } = rig
  const sequence = (baseSequence: number) =>
    send([{ value: framed(1) }], { producerId: 7, producerEpoch: 0, baseSequence })
  checker.respond = away
  assert.equal(await sequence(0), ErrorCode.NOT_ENOUGH_REPLICAS)
  checker.respond = () => accept(1)
  checker.skippedMs += 120_000
  assert.equal(await sequence(5), ErrorCode.NOT_ENOUGH_REPLICAS)
  // After ten idle minutes a log may have forgotten the producer.
  checker.skippedMs += 480_000
  assert.equal(await sequence(5), ErrorCode.NONE)
})

test('an id is looked up again: it stays while the registry is away, and goes with its schema', async () => {
  await using rig = await start()
  const { checker, send } = rig
  const first = () => send([{ value: framed(1) }], { producerId: 7, producerEpoch: 0, baseSequence: 0 })
  await first()
  checker.skippedMs += 31_000
  checker.respond = away
  assert.deepEqual([await send([{ value: framed(1) }]), await send([{ value: framed(1) }])], [0, 0])
  assert.equal(checker.asked.length, 2)
  checker.skippedMs += 31_000
  checker.respond = () => refusal
  assert.equal(await send([{ value: framed(1) }]), ErrorCode.INVALID_RECORD)
  assert.equal(await first(), ErrorCode.NONE, 'the repetition of a written batch')
  checker.respond = away
  assert.equal(await send([{ value: framed(1) }]), ErrorCode.NOT_ENOUGH_REPLICAS)
})

test('the level decode asks for every batch, and settings that contradict each other are refused', async () => {
  const strategy = 'io.confluent.kafka.serializers.subject.RecordNameStrategy'
  await using rig = await start({
    'odradek.key.schema.validation': 'decode',
    'redpanda.key.subject.name.strategy': strategy
  })
  for (const key of [framed(1), framed(1), null]) assert.equal(await rig.send([{ key, value: 'any' }]), ErrorCode.NONE)
  const rules = [{ part: 'key', strategy: 'RecordName', decodes: true }]
  assert.deepEqual(
    rig.checker.asked.map((each) => each.rules),
    [rules, rules]
  )
  const create = (configs: Record<string, string>) => createTopic(rig.client, 'u', { configs })
  await assert.rejects(create({ 'confluent.key.subject.name.strategy': 'com.acme.Own' }), /must be TopicNameStrategy/)
  await assert.rejects(
    create({
      'confluent.key.subject.name.strategy': strategy,
      'redpanda.key.subject.name.strategy': 'TopicNameStrategy'
    }),
    /differ/
  )
})

test('the waiting batches of one owner leave room for the batches of others', async () => {
  const verdict = Promise.withResolvers<BatchVerdict>()
  const validation = new SchemaValidation(createNodeWorld(), { check: () => verdict.promise, close: async () => {} })
  const records = batch([{ value: framed(2) }])
  const recordsConfig = {
    maxMessageBytes: 1000,
    compressionType: 'producer',
    timestampType: 'CreateTime',
    timestampBeforeMaxMs: Number.MAX_SAFE_INTEGER,
    timestampAfterMaxMs: Number.MAX_SAFE_INTEGER
  } as const
  const partition = { topic: 't', log: { name: 't-0', recordsConfig } }
  const given = { partition, records }
  const rules = [{ part: 'value', strategy: 'TopicName', decodes: true }] as const
  const check = async (owner: string) => {
    const context = { apiVersion: 9, now: 1, identity: { owner }, addLaterWork: () => {} }
    return (await validation.check(partial(given), rules, partial(context)))?.refusal?.errorCode
  }
  const waiting = Array.from({ length: 8000 }, () => check('a'))
  const further = [check('a'), check('b')]
  verdict.resolve(accept(1))
  assert.deepEqual(await Promise.all(further), [ErrorCode.NOT_ENOUGH_REPLICAS, undefined])
  assert.deepEqual(new Set([...(await Promise.all(waiting)), await check('a')]), new Set([undefined]))
})

test('a batch that awaits its schema holds up only later ones of its partition, producer and epoch, until it has passed', async () => {
  const { world, partitions } = await openAll()
  const validation = new SchemaValidation(world, undefined)
  const [first] = partitions
  const batch = (fields: object) =>
    encodeBatch({
      producerId: 7,
      producerEpoch: 0,
      baseSequence: 1,
      timestamp: 1,
      records: [{ value: 'v' }],
      ...fields
    })
  const isRefused = (partition: Partition, fields = {}, refusal?: RecordsRefusal) =>
    validation.refusal(partition, batch(fields), {
      partition,
      validated: partial({ errorCode: ErrorCode.NONE }),
      refusal
    }) !== undefined
  const earlier = { baseSequence: 0 }
  validation.refusal(first, batch(earlier), undefined)
  assert.deepEqual(
    namesWhere(partitions, (one) => isRefused(one)),
    [FIRST]
  )
  assert.equal(isRefused(first, { producerId: 8 }), false)
  assert.equal(isRefused(first, { producerEpoch: 1 }), false)

  const invalid = { errorCode: ErrorCode.INVALID_RECORD }
  assert.equal(isRefused(first, earlier, invalid), true)
  assert.equal(isRefused(first), false, 'a refused batch holds up no other')

  first.append(batch(earlier), { origin: 'client', now: 1 })
  assert.equal(isRefused(first, earlier, invalid), false, 'the log has this batch')
})
