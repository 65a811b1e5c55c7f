// The order of a node's start, and a stop at each of its steps.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { developmentProperties, loadBrokerConfig } from '@odradek/config'
import { GroupCoordinator, TransactionCoordinator } from '@odradek/coordinator'
import { formatStorage, MetadataNode } from '@odradek/metadata'
import { ErrorCode } from '@odradek/protocol'
import { LogManager } from '@odradek/storage'
import { simulate } from '@odradek/testkit'
import { assertFields } from '@odradek/testkit/assert-fields'
import { AuditLog } from '../../src/access/audit-log.ts'
import { ListenerSecurity } from '../../src/authentication/listener-security.ts'
import { BrokerPeers } from '../../src/cluster/broker-peers.ts'
import { History } from '../../src/history/history.ts'
import { BrokerLifecycle } from '../../src/lifecycle/broker-lifecycle.ts'
import { BrokerLoads } from '../../src/lifecycle/broker-loads.ts'
import { DirectoryAssignments } from '../../src/lifecycle/directory-assignments.ts'
import { DiskFailover } from '../../src/lifecycle/disk-failover.ts'
import { Lifelines } from '../../src/lifecycle/lifelines.ts'
import { MetadataApplier } from '../../src/lifecycle/metadata-applier.ts'
import { PartitionLogs } from '../../src/lifecycle/partition-logs.ts'
import { BrokerServer } from '../../src/node/broker-server.ts'
import { Listeners } from '../../src/node/listeners.ts'
import { Membership } from '../../src/node/membership.ts'
import { SchemaValidation } from '../../src/produce/schema-validation.ts'
import { Scrubber } from '../../src/repair/scrubber.ts'
import { ReplicaManager } from '../../src/replica/replica-manager.ts'
import { Replication } from '../../src/replica/replication.ts'
import { SharePartitions } from '../../src/share/share-partitions.ts'
import { Sharing } from '../../src/share/sharing.ts'
import { ClientTelemetry } from '../../src/telemetry/client-telemetry.ts'
import { fail, idFor, never, watch } from '../support/virtual-node.ts'

type Methods = Record<string, (...given: unknown[]) => unknown>

/** `isLast`: a stop during this step lets no further one begin. */
const STEPS: [owner: object, method: string, isLast: boolean][] = [
  [Listeners, 'bind', true],
  [LogManager, 'open', true],
  [ListenerSecurity.prototype, 'whenCurrent', true],
  [MetadataNode.prototype, 'whenReady', true],
  [Membership.prototype, 'openRemoteStorage', true],
  [BrokerLifecycle.prototype, 'register', false],
  [MetadataNode.prototype, 'whenPublished', true],
  [LogManager.prototype, 'load', true],
  [MetadataApplier.prototype, 'whenApplied', true],
  [PartitionLogs.prototype, 'setStraysAside', true],
  [BrokerLifecycle.prototype, 'unfence', false],
  [MetadataApplier.prototype, 'whenApplied', false],
  [ListenerSecurity.prototype, 'whenCurrent', true]
]

function configure() {
  const properties = developmentProperties({ port: 9092, host: 'node', dataDir: '/data' })
  return loadBrokerConfig({
    properties,
    overrides: { 'odradek.client.metrics.otlp.url': 'http://127.0.0.1:4318', 'odradek.audit.log': '/audit' }
  }).config
}

for (const [index, [, method, isLast]] of STEPS.entries())
  test(`a start waits for step ${index + 1}, ${method}, and a stop during it leaves nothing running`, async (t) => {
    await simulate({ seed: 1 }, async (sim) => {
      const [{ world }, config] = [sim.node('node'), configure()]
      const [held, interrupted] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
      const begun: string[] = []
      for (const [owner, name] of STEPS.slice(0, -2)) {
        const original = (owner as Methods)[name]
        t.mock.method(owner as Methods, name, async function (this: object, ...given: unknown[]) {
          const isHeld = begun.push(name) === index + 1
          return (await Promise.all([original.apply(this, given), isHeld && held.promise]))[0]
        })
      }
      const stopLoading = t.mock.method(LogManager.prototype, 'stopLoading')
      const open = t.mock.method(Listeners.prototype, 'open')
      await sim.complete(formatStorage(world, { config, clusterId: idFor('cluster'), standalone: true }))
      const started = watch(BrokerServer.start({ world, config, interrupted: interrupted.promise }))
      await sim.advance(5000)
      interrupted.resolve()
      await sim.advance(1000)
      assert.deepEqual([begun, started.isDone], [STEPS.slice(0, index + 1).map(([, name]) => name), false])
      assert.equal(stopLoading.mock.callCount(), Number(index > 1))
      held.resolve()
      await sim.advance(10_000)
      assert.deepEqual([started.error?.code, open.mock.callCount()], ['START_INTERRUPTED', 0])
      if (isLast) assert.equal(begun.length, index + 1)
      await sim.run({ maxEvents: 0 })
    })
  })

test('a supervised broker stays fenced until it may serve, and a stop closes all its parts, also after one has failed', async (t) => {
  await simulate({ seed: 1 }, async (sim) => {
    const [{ world }, config] = [sim.node('node'), configure()]
    const parts = [
      AuditLog,
      Listeners,
      ListenerSecurity,
      MetadataNode,
      Lifelines,
      ClientTelemetry,
      Sharing,
      SharePartitions,
      TransactionCoordinator,
      GroupCoordinator,
      ReplicaManager,
      Scrubber,
      Replication,
      DiskFailover,
      BrokerLoads,
      DirectoryAssignments,
      BrokerLifecycle,
      History
    ]
    const closes = parts.map((part) => t.mock.method(part.prototype as { close(): unknown }, 'close'))
    const peers = t.mock.method(BrokerPeers.prototype, 'close')
    t.mock.method(SchemaValidation.prototype, 'close', fail)
    const allowed = Promise.withResolvers<void>()
    await sim.complete(formatStorage(world, { config, clusterId: idFor('cluster'), standalone: true }))
    const starting = BrokerServer.start({
      world,
      config,
      supervision: { onMetricsPort() {}, onRegistered: () => allowed.promise }
    })
    const started = watch(starting)
    await sim.advance(5000)
    assert.equal(started.isDone, false)
    allowed.resolve()
    const server = await sim.complete(starting)
    t.mock.method(server.metadata, 'call', async () => ({ errorCode: ErrorCode.NOT_CONTROLLER }), { times: 1 })
    await assert.rejects(async () => server.producerIds.next(), { code: 'PRODUCER_IDS_UNAVAILABLE' })
    t.mock.method(server.metadata, 'whenCaughtUp', fail, { times: 1 })
    await assert.rejects(server.whenMetadataApplied(), /planned/)
    await sim.complete(server.shutdown())
    assert.deepEqual([parts.filter((_, at) => closes[at].mock.callCount() === 0), peers.mock.callCount()], [[], 4])
    await sim.run({ maxEvents: 0 })
  })
})

test('a broker names its last epoch after a clean stop, and its new one when it asks for producer ids', async (t) => {
  await simulate({ seed: 1 }, async (sim) => {
    const { world } = sim.node('node')
    await sim.complete(formatStorage(world, { config: configure(), clusterId: idFor('cluster'), standalone: true }))
    const call = t.mock.method(MetadataNode.prototype, 'call')
    const last = (api: string) => call.mock.calls.findLast((one) => one.arguments[0] === api)?.arguments[1]
    let previousBrokerEpoch = -1
    for (let start = 0; start < 2; start++) {
      const server = await sim.complete(BrokerServer.start({ world, config: configure() }))
      const brokerEpoch = server.image.brokers.get(server.nodeId)?.epoch ?? assert.fail()
      await sim.complete(Promise.resolve(server.producerIds.next()))
      assertFields([last('registerBroker'), last('allocateProducerIds')], [{ previousBrokerEpoch }, { brokerEpoch }])
      await sim.complete(server.shutdown())
      previousBrokerEpoch = brokerEpoch
    }
  })
})

test('a supervised broker that waits for its turn can be stopped', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const [{ world }, config, interrupted] = [sim.node('node'), configure(), Promise.withResolvers<void>()]
    await sim.complete(formatStorage(world, { config, clusterId: idFor('cluster'), standalone: true }))
    const supervision = { onMetricsPort() {}, onRegistered: never }
    const started = watch(BrokerServer.start({ world, config, supervision, interrupted: interrupted.promise }))
    await sim.advance(5000)
    interrupted.resolve()
    await sim.advance(10_000)
    assert.equal(started.error?.code, 'START_INTERRUPTED')
  })
})
