// Sends the same scripts of transaction requests to Odradek and Apache Kafka, in each version of the protocol, and
// compares responses and logs line by line.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import {
  ApiVersionsRequest,
  ApiVersionsResponse,
  UpdateFeaturesRequest,
  UpdateFeaturesResponse
} from '@odradek/protocol'
import { type BrokerKind, type BrokerProcess, startBroker } from '../support/brokers.ts'
import { RawClient } from '../support/raw-client.ts'
import { kafkaClassPath, toolchain } from '../support/toolchains.ts'
import { TransactionSession } from '../support/transaction-scripts.ts'

type Script = (session: TransactionSession, kind: BrokerKind) => Promise<void>

const NEVER = 'never'

/**
 * Clients use transaction.version 2 only if the cluster has it. At level 1 both brokers accept such requests, at level
 * 0 only Odradek.
 */
const scripts: Record<string, Script> = {
  'a client that adds partitions by itself': async (session) => {
    const topic = await session.topic('a')
    const producer = await session.init({}, 4)
    await session.produce(producer, topic, 0, { version: 11 })
    await session.produce(producer, topic, 0, { version: 10 })
    await session.add(producer, { [topic]: [0, 3] })
    await session.add(producer, { [topic]: [0] })
    await session.produce(producer, topic, 0, { version: 11 })
    await session.produce(producer, topic, 1, { version: 11 })
    await session.describe()
    await session.read(topic)
    await session.end(producer, true, 4)
    await session.describe()
    await session.end(producer, true, 4)
    await session.end(producer, false, 4)
    await session.produce(producer, topic, 2, { version: 11 })
    await session.add(producer, { [topic]: [0] }, 1)
    await session.produce(producer, topic, 2, { version: 11 })
    await session.end(producer, false, 3)
    await session.end(producer, false, 3)
    await session.end(producer, true, 1)
    await session.producers(topic)
    await session.read(topic)
  },
  'a client whose broker adds partitions': async (session) => {
    const topic = await session.topic('a')
    const first = await session.init()
    await session.produce(first, topic, 0)
    await session.produce(first, topic, 1)
    await session.produce(first, topic, 1)
    await session.describe()
    const second = await session.end(first, true)
    await session.describe()
    await session.end(first, true)
    await session.end(first, false)
    await session.produce(first, topic, 2)
    await session.produce(second, topic, 2)
    await session.produce(second, topic, 0)
    await session.end(first, true)
    const third = await session.end(second, false)
    await session.end(second, false)
    await session.end(third, true)
    const fourth = await session.end(third, false)
    await session.describe()
    await session.end(third, false)
    await session.end({ ...fourth, producerEpoch: fourth.producerEpoch + 1 }, true)
    await session.end({ producerId: fourth.producerId + 900, producerEpoch: 0 }, true)
    await session.producers(topic)
    await session.read(topic)
  },
  'nothing in the transaction': async (session) => {
    const producer = await session.init()
    await session.end(producer, true, 4)
    await session.end(producer, false, 4)
    await session.end(producer, true)
    const next = await session.end(producer, false)
    await session.end(producer, false)
    await session.end(next, false)
    await session.describe()
  },
  'producers that follow one another': async (session) => {
    const topic = await session.topic('a')
    const zombie = await session.init()
    await session.produce(zombie, topic, 0)
    const heir = await session.init({ transactionTimeoutMs: 50_000 })
    await session.produce(zombie, topic, 1)
    await session.produce(zombie, topic, 1, { version: 11 })
    await session.end(zombie, true)
    await session.end(zombie, true, 4)
    await session.end(zombie, true, 1)
    await session.add(zombie, { [topic]: [0] })
    await session.add(zombie, { [topic]: [0] }, 1)
    await session.addOffsets(zombie, 'group')
    await session.addOffsets(zombie, 'group', 1)
    await session.init(zombie)
    await session.init(zombie, 3)
    await session.describe()
    await session.produce(heir, topic, 0)
    await session.end(heir, true)
    await session.read(topic)
  },
  'InitProducerId of a producer that goes on': async (session) => {
    const topic = await session.topic('a')
    const first = await session.init()
    const second = await session.init(first)
    await session.init(first)
    await session.produce(second, topic, 0)
    const third = await session.init(second)
    await session.describe()
    await session.init(second)
    await session.produce(third, topic, 0)
    await session.end(third, true)
    await session.init({ ...third, producerEpoch: 900 })
    await session.init({ producerId: third.producerId + 900, producerEpoch: 0 })
    await session.read(topic)
  },
  'InitProducerId with nonsense': async (session) => {
    await session.init({ transactionTimeoutMs: 0 })
    await session.init({ transactionTimeoutMs: -1 })
    await session.init({ transactionTimeoutMs: 900_001 })
    await session.init({ producerId: 5, producerEpoch: -1 })
    await session.init({ producerId: -1, producerEpoch: 5 })
    await session.init({ producerId: 5, producerEpoch: 5 })
    await session.describe()
    for (const version of [0, 1, 2, 3, 4, 5]) await session.init({}, version)
  },
  'requests without a member': async (session) => {
    const topic = await session.topic('a')
    const nobody = { producerId: 9_999_999, producerEpoch: 0 }
    await session.findCoordinator(1, session.id)
    await session.describe()
    await session.describe('')
    for (const version of [0, 2, 3]) await session.add(nobody, { [topic]: [0] }, version)
    await session.add(nobody, { [NEVER]: [0], [topic]: [0] })
    await session.addOffsets(nobody, 'group')
    await session.end(nobody, true)
    await session.end(nobody, true, 2)
    for (const version of [3, 10, 11, 12]) await session.produce(nobody, topic, 0, { version })
    await session.produce(nobody, topic, 0, { transactionalId: null })
    await session.produce(nobody, topic, 0, { transactionalId: '' })
    await session.produce(nobody, topic, 0, { isTransactional: false })
    await session.read(topic)
  },
  'sequences and other producers in one transaction': async (session) => {
    const topic = await session.topic('a')
    const producer = await session.init()
    await session.produce(producer, topic, 5)
    await session.produce(producer, topic, 0)
    await session.produce(producer, topic, 7)
    await session.produce(producer, topic, 1, { isTransactional: false })
    await session.produce({ ...producer, producerEpoch: producer.producerEpoch + 1 }, topic, 0)
    await session.produce({ ...producer, producerId: producer.producerId + 900 }, topic, 0)
    const next = await session.end(producer, true)
    await session.produce(next, topic, 3)
    await session.produce(next, topic, 0, { isTransactional: false, transactionalId: null })
    await session.end(next, false)
    await session.producers(topic)
    await session.read(topic)
  },
  'offsets of a group, added by the client': async (session) => {
    const topic = await session.topic('a')
    const group = `${session.id}-group`
    const producer = await session.init({}, 4)
    for (const version of [0, 2, 3, 4]) await session.commitOffset(producer, group, topic, {}, version)
    await session.addOffsets(producer, group)
    await session.addOffsets(producer, '')
    for (const version of [0, 2, 3, 4])
      await session.commitOffset(producer, group, topic, { offset: 10 + version }, version)
    await session.offset(group, topic, false)
    await session.end(producer, true, 4)
    await session.offset(group, topic)
    await session.addOffsets(producer, group, 1)
    await session.commitOffset(producer, group, topic, { offset: 99 }, 4)
    await session.end(producer, false, 4)
    await session.offset(group, topic)
  },
  'offsets of a group, added by the broker': async (session) => {
    const topic = await session.topic('a')
    const group = `${session.id}-group`
    const first = await session.init()
    await session.commitOffset(first, group, topic, { offset: 5, metadata: 'here' })
    await session.commitOffset(first, group, NEVER)
    await session.commitOffset(first, group, topic, { partition: 7 })
    await session.commitOffset(first, group, topic, { metadata: 'x'.repeat(5_000) })
    await session.commitOffset(first, group, topic, { memberId: 'somebody', generationId: 3 })
    await session.commitOffset(first, group, topic, { generationId: 3 })
    await session.commitOffset(first, group, topic, { groupInstanceId: 'static' })
    await session.commitOffset(first, '', topic)
    await session.offset(group, topic, false)
    const second = await session.end(first, true)
    await session.offset(group, topic)
    await session.commitOffset(first, group, topic, { offset: 6 })
    await session.commitOffset({ producerId: 9_999_999, producerEpoch: 0 }, group, topic, { offset: 6 })
    await session.commitOffset(second, group, topic, { offset: 7 })
    await session.end(second, false)
    await session.offset(group, topic)
  },
  'a transaction that is open for too long': async (session) => {
    const topic = await session.topic('a')
    // The time runs while the first Produce is verified, and must outlast that on a slow machine.
    const first = await session.init({ transactionTimeoutMs: 5_000 })
    await session.produce(first, topic, 0)
    await session.describe(session.id, 'CompleteAbort')
    await session.produce(first, topic, 1)
    await session.produce(first, topic, 1, { version: 11 })
    await session.end(first, true)
    await session.end(first, true, 4)
    await session.end(first, false, 4)
    const second = await session.end(first, false)
    await session.produce(second, topic, 0)
    await session.describe(session.id, 'CompleteAbort')
    const third = await session.init(second)
    await session.produce(third, topic, 0)
    await session.end(third, true)
    await session.read(topic)
  },
  'markers of an administrator': async (session, kind) => {
    const topic = await session.topic('a')
    const producer = await session.init()
    await session.writeMarkers({ ...producer, isCommit: false }, { [topic]: [0, 5], [NEVER]: [0] })
    await session.produce(producer, topic, 0)
    await session.producers(topic)
    await session.writeMarkers({ ...producer, isCommit: false }, { [topic]: [0] }, 1)
    await session.producers(topic)
    await session.produce(producer, topic, 1)
    await session.writeMarkers(
      { ...producer, producerEpoch: producer.producerEpoch + 5, isCommit: true, coordinatorEpoch: 7 },
      { [topic]: [0] }
    )
    await session.writeMarkers(
      { ...producer, producerEpoch: producer.producerEpoch + 6, isCommit: true, coordinatorEpoch: 6 },
      { [topic]: [0] }
    )
    await session.writeMarkers({ ...producer, isCommit: true, coordinatorEpoch: 7 }, { [topic]: [0] })
    await session.producers(topic)
    await session.end(producer, true)
    // The partition refuses the coordinator's marker, and Apache Kafka then never completes the commit.
    await session.read(topic, kind === 'apache' ? 'PrepareCommit' : 'CompleteCommit')
  },
  'markers with the epoch rules of transaction.version 2': async (session) => {
    const topic = await session.topic('a')
    const producer = await session.init()
    await session.produce(producer, topic, 0)
    await session.writeMarkers({ ...producer, isCommit: false, transactionVersion: 2 }, { [topic]: [0] })
    await session.producers(topic)
    const later = { ...producer, producerEpoch: producer.producerEpoch + 1 }
    await session.writeMarkers({ ...later, isCommit: false, transactionVersion: 2 }, { [topic]: [0] })
    await session.writeMarkers({ ...later, isCommit: false, transactionVersion: 2 }, { [topic]: [0] })
    await session.producers(topic)
    await session.read(topic)
  },
  'lists of transactions': async (session) => {
    const topic = await session.topic('a')
    const open = await session.init()
    await session.produce(open, topic, 0)
    await session.init({ transactionalId: `${session.id}-second` })
    await session.list({})
    for (const version of [0, 1]) await session.list({ stateFilters: ['Ongoing'] }, version)
    await session.list({ stateFilters: ['Empty', 'Odd', 'ongoing'] })
    await session.list({ producerIdFilters: [open.producerId] })
    await session.list({ durationFilter: 600_000 })
    await session.list({ durationFilter: 0, stateFilters: ['Ongoing'] })
    for (const transactionalIdPattern of ['', '.*', '.*-second', 'second', '(', 'a{2,1}', '(?=x)', '[[:alpha:]]+.*'])
      await session.list({ transactionalIdPattern })
    await session.end(open, true)
  }
}

const oldScripts = new Set([
  'a client that adds partitions by itself',
  'InitProducerId with nonsense',
  'offsets of a group, added by the client'
])
const kinds: readonly BrokerKind[] = ['apache', 'odradek']
const overrides = { 'transaction.abort.timed.out.transaction.cleanup.interval.ms': '100' }
const hasJava = toolchain({ skip: () => {} }, 'Java with Maven', kafkaClassPath) !== undefined

describe('transactions get the same responses as from Apache Kafka', { skip: !hasJava, timeout: 600_000 }, () => {
  const brokers = new Map<BrokerKind, BrokerProcess>()
  before(async () => {
    for (const kind of kinds) brokers.set(kind, await startBroker({ kind, overrides }))
  })
  after(async () => {
    for (const broker of brokers.values()) await broker[Symbol.asyncDispose]()
  })

  for (const level of [2, 1, 0]) {
    describe(`at transaction.version ${level}`, () => {
      before(async () => {
        for (const { port } of brokers.values()) await setTransactionVersion(port, level)
      })
      for (const [name, script] of Object.entries(scripts)) {
        if (level === 0 && !oldScripts.has(name)) continue
        test(name, async () => {
          const [expected, actual] = await Promise.all(
            kinds.map(async (kind) => {
              const client = await RawClient.connect(brokers.get(kind)?.port ?? 0, { answerTimeoutMs: 60_000 })
              const session = new TransactionSession(client, `t${level}-${Object.keys(scripts).indexOf(name)}`)
              try {
                await script(session, kind)
              } finally {
                client.close()
              }
              return session.transcript
            })
          )
          assert.deepEqual(actual, expected)
        })
      }
    })
  }
})

async function setTransactionVersion(port: number, maxVersionLevel: number): Promise<void> {
  const client = await RawClient.connect(port)
  const featureUpdates = [
    { feature: 'transaction.version', maxVersionLevel, upgradeType: maxVersionLevel === 2 ? 1 : 2 }
  ]
  const response = await client.call(UpdateFeaturesRequest, UpdateFeaturesResponse, 1, {
    timeoutMs: 10_000,
    featureUpdates
  })
  assert.equal(response.errorCode, 0, response.errorMessage ?? '')
  // Apache Kafka responds before its broker has read the metadata
  for (;;) {
    const { finalizedFeatures } = await client.call(ApiVersionsRequest, ApiVersionsResponse, 3, {
      clientSoftwareName: 'test',
      clientSoftwareVersion: '1'
    })
    if (
      (finalizedFeatures.find(({ name }) => name === 'transaction.version')?.maxVersionLevel ?? 0) === maxVersionLevel
    )
      break
  }
  client.close()
}
