// The failure contract for admin writes: each one is interrupted in every way at every stage.
import assert from 'node:assert/strict'
import { ApiKey, CreateTopicsResponse, ErrorCode } from '@odradek/protocol'
import { type Admin, type CallOptions, KafkaError } from '../../src/index.ts'
import { type Application, scenariosOn } from '../support/application.ts'
import { SHARE_SETTINGS } from '../support/sharing.ts'

const scenario = scenariosOn({ topics: { a: 1 }, settings: SHARE_SETTINGS })
const A0 = { topic: 'a', partition: 0 }
const UUID = 'AAAAAAAAQACAAAAAAAAAAQ'
const ACL = { resourceType: 'TOPIC', resourceName: 'a', principal: 'User:a', operation: 'READ' } as const
const MARKER = { ...A0, producerId: 1, producerEpoch: 0, coordinatorEpoch: 0 }

type Write = readonly [api: keyof typeof ApiKey, call: (admin: Admin, options: CallOptions) => Promise<unknown>]

const writes: readonly Write[] = [
  ['CREATE_TOPICS', (admin, options) => admin.createTopics(['b'], options)],
  ['CREATE_PARTITIONS', (admin, options) => admin.createPartitions({ b: 2 }, options)],
  ['DELETE_TOPICS', (admin, options) => admin.deleteTopics(['b'], options)],
  [
    'INCREMENTAL_ALTER_CONFIGS',
    (admin, options) => admin.incrementalAlterConfigs([{ type: 'TOPIC', name: 'a', ops: [] }], options)
  ],
  ['DELETE_RECORDS', (admin, options) => admin.deleteRecords([{ ...A0, beforeOffset: 0 }], options)],
  ['OFFSET_COMMIT', (admin, options) => admin.alterConsumerGroupOffsets('g', [{ ...A0, offset: 0 }], options)],
  ['OFFSET_DELETE', (admin, options) => admin.deleteConsumerGroupOffsets('g', [A0], options)],
  [
    'LEAVE_GROUP',
    (admin, options) => admin.removeMembersFromConsumerGroup('g', { ...options, members: [{ groupInstanceId: 'm' }] })
  ],
  ['DELETE_GROUPS', (admin, options) => admin.deleteConsumerGroups(['g'], options)],
  ['ALTER_SHARE_GROUP_OFFSETS', (admin, options) => admin.alterShareGroupOffsets('s', [{ ...A0, offset: 0 }], options)],
  ['DELETE_SHARE_GROUP_OFFSETS', (admin, options) => admin.deleteShareGroupOffsets('s', ['a'], options)],
  ['UNREGISTER_BROKER', (admin, options) => admin.unregisterBroker(9, options)],
  ['ADD_RAFT_VOTER', (admin, options) => admin.addRaftVoter(9, UUID, [], options)],
  ['REMOVE_RAFT_VOTER', (admin, options) => admin.removeRaftVoter(9, UUID, options)],
  ['UPDATE_FEATURES', (admin, options) => admin.updateFeatures({ x: { maxVersionLevel: 1 } }, options)],
  ['CREATE_ACLS', (admin, options) => admin.createAcls([ACL], options)],
  ['DELETE_ACLS', (admin, options) => admin.deleteAcls([ACL], options)],
  [
    'ALTER_CLIENT_QUOTAS',
    (admin, options) => admin.alterClientQuotas([{ entity: { user: 'u' }, ops: { producer_byte_rate: 1 } }], options)
  ],
  [
    'ALTER_USER_SCRAM_CREDENTIALS',
    (admin, options) => admin.alterUserScramCredentials([{ user: 'u', mechanism: 'SCRAM-SHA-256' }], options)
  ],
  ['CREATE_DELEGATION_TOKEN', (admin, options) => admin.createDelegationToken(options)],
  ['RENEW_DELEGATION_TOKEN', (admin, options) => admin.renewDelegationToken(Buffer.alloc(1), options)],
  ['EXPIRE_DELEGATION_TOKEN', (admin, options) => admin.expireDelegationToken(Buffer.alloc(1), options)],
  ['INIT_PRODUCER_ID', (admin, options) => admin.fenceProducers(['t'], options)],
  ['WRITE_TXN_MARKERS', (admin, options) => admin.abortTransaction(MARKER, options)],
  [
    'ALTER_REPLICA_LOG_DIRS',
    (admin, options) => admin.alterReplicaLogDirs([{ ...A0, brokerId: 1, logDir: '/data' }], options)
  ],
  [
    'ALTER_PARTITION_REASSIGNMENTS',
    (admin, options) => admin.alterPartitionReassignments([{ ...A0, targetReplicas: [1] }], options)
  ],
  ['ELECT_LEADERS', (admin, options) => admin.electLeaders('PREFERRED', [A0], options)]
]

const STAGES = ['before the call', 'without a connection', 'in flight', 'after a lost response'] as const
const ENDINGS = ['signal', 'timeout', 'close'] as const

async function interrupt(
  { cluster, kafka }: Application,
  [api, call]: Write,
  stage: (typeof STAGES)[number],
  ending: (typeof ENDINGS)[number]
): Promise<void> {
  await using admin = kafka.admin()
  const controller = new AbortController()
  const reason = Object.freeze(new Error('cancelled'))
  const end = { signal: () => controller.abort(reason), close: () => admin.close(), timeout() {} }[ending]
  const held = Promise.withResolvers<void>()
  let receivedCount = 0
  cluster.intercept = (request, handle) => {
    if (request.apiKey !== ApiKey[api]) return handle()
    receivedCount++
    const handled = stage === 'in flight' ? undefined : handle()
    return held.promise.then(() => handled ?? handle())
  }

  const outage = stage === 'without a connection' ? cluster.cutOff('application') : undefined
  if (stage === 'before the call') await end()
  // The client gives up on a response after 2 s.
  const waitMs = { 'before the call': 0, 'without a connection': 100, 'in flight': 900, 'after a lost response': 2050 }[
    stage
  ]
  const timeoutMs = ending === 'timeout' ? waitMs : undefined
  const failing = call(admin, { signal: controller.signal, timeoutMs }).catch((error: unknown) => error)
  await cluster.sleep(waitMs)
  await end()
  const error = await failing

  outage?.[Symbol.dispose]()
  held.resolve()
  if (ending !== 'close') await admin.describeCluster()
  await cluster.sleep(50)

  const isSent = stage === 'in flight' || stage === 'after a lost response'
  assert.equal(receivedCount > 0, isSent, api)
  if (ending === 'signal') return assert.equal(error, reason, api)
  assert.ok(error instanceof KafkaError, api)
  const code = ending === 'close' ? 'CLIENT_CLOSED' : 'REQUEST_TIMED_OUT'
  assert.deepEqual([api, error.code, error.outcome], [api, code, isSent ? 'unknown' : 'not-done'])
}

for (const stage of STAGES) {
  for (const ending of ENDINGS) {
    scenario(`every write reports its outcome for a ${ending} ${stage}`, async (application) => {
      for (const write of writes) await interrupt(application, write, stage, ending)
    })
  }
}

scenario('a refused write is not done, unless an earlier attempt got no response', async ({ kafka, wire }) => {
  const admin = kafka.admin()
  await assert.rejects(admin.createTopics(['a']), { code: 'TOPIC_ALREADY_EXISTS', outcome: 'not-done' })
  await assert.rejects(admin.unregisterBroker(9), { outcome: 'not-done' })
  await assert.rejects(admin.electLeaders('PREFERRED', [A0]), { outcome: 'not-done' })

  wire.rewriteOnce(CreateTopicsResponse, () => 'hang up')
  await assert.rejects(admin.createTopics(['b']), { code: 'TOPIC_ALREADY_EXISTS', outcome: 'unknown' })
})

scenario(
  'each item has its own outcome, and a partly applied call is never reported as not done',
  async ({ kafka, wire }) => {
    const admin = kafka.admin()
    await assert.rejects(admin.createTopics(['a', 'b']), { outcome: 'unknown' })

    wire.rewriteOnce(CreateTopicsResponse, (response) => ({
      ...response,
      topics: response.topics.map((topic) => ({ ...topic, errorCode: topic.errorCode || ErrorCode.REQUEST_TIMED_OUT }))
    }))
    const { errors } = await admin.createTopics(['a', 'c']).outcomes()
    assert.deepEqual([errors.get('a')?.outcome, errors.get('c')?.outcome], ['not-done', 'unknown'])
  }
)
