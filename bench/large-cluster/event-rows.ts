// Periodic tasks, failures and restarts. They come last, because they change the cluster.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { encodeLoadReport } from '@odradek/metadata'
import { interopClusterId } from '../../test/support/brokers.ts'
import { type Cluster, OFFSET_CHECKS, PERIOD_MS, retry } from './cluster.ts'
import { Connection } from './connection.ts'
import { startArchiver } from './group-rows.ts'
import { awaitIdle, type Row, row } from './row.ts'
import { DISK, REPLICA_BYTES, StandIn } from './stand-in.ts'

const CLUSTER_WIDE = { resourceType: 4, resourceName: '' }
const QUORUM = { topics: [{ topicName: '__cluster_metadata', partitions: [{}] }] }

/** The tasks whose default interval is longer than a row. */
const SHORT_INTERVALS = {
  'leader.imbalance.check.interval.seconds': String(PERIOD_MS / 1000),
  ...Object.fromEntries(
    [
      'delegation.token.expiry.check.interval.ms',
      'log.cleaner.backoff.ms',
      'log.flush.offset.checkpoint.interval.ms',
      'log.flush.start.offset.checkpoint.interval.ms',
      'log.initial.task.delay.ms',
      'log.retention.check.interval.ms',
      'producer.id.expiration.check.interval.ms',
      'share.coordinator.cold.partition.snapshot.interval.ms',
      'share.coordinator.state.topic.prune.interval.ms',
      'transaction.abort.timed.out.transaction.cleanup.interval.ms',
      'transaction.remove.expired.transaction.cleanup.interval.ms',
      'unclean.leader.election.interval.ms'
    ].map((name) => [name, String(PERIOD_MS)])
  )
}

/** Resolves when the broker has applied all earlier changes. */
async function propagate({ broker, controller }: Cluster): Promise<void> {
  const [entityName, key] = [`sentinel-${performance.now()}`, 'producer_byte_rate']
  await controller.call('AlterClientQuotas', 1, {
    entries: [{ entity: [{ entityType: 'user', entityName }], ops: [{ key, value: 1 }] }]
  })
  await retry(async () => {
    const { entries } = await broker.call('DescribeClientQuotas', 1, {
      components: [{ entityType: 'user', match: entityName }]
    })
    if (entries?.length !== 1) throw new Error('the broker lags')
  })
}

/** A change of the cluster, until the broker has applied it. */
const change = (name: string, work: (cluster: Cluster) => Promise<unknown>): Row =>
  row(name, 10, async (cluster) => {
    await work(cluster)
    await propagate(cluster)
  })

const balancing: Row = {
  name: 'balancing and healing for 40 s, with a new broker',
  growth: 10,
  async prepare(cluster) {
    const { controller, standIns, ports, resources } = cluster
    const added = resources.use(new StandIn({ id: 1000, nodePort: ports.broker }))
    await added.register(controller)
    const reports = [...standIns, added].map((standIn) => {
      const load = { bytes: REPLICA_BYTES, writeRate: 1000, readRate: 1000 }
      const replicas = [...standIn.replicas].flatMap(([name, partitions]) =>
        partitions.map((partition) => ({ topicId: cluster.topicId(name), partition, ...load }))
      )
      return { standIn, field: encodeLoadReport({ disks: [{ id: standIn.directory, ...DISK }], replicas }) }
    })

    return async () => {
      await cluster.configure(CLUSTER_WIDE, 'odradek.heal.after.ms', '900000')
      await cluster.configure(CLUSTER_WIDE, 'odradek.balance.enable', 'true')
      // Each broker reports every ten seconds.
      for (const { standIn, field } of [...reports, ...reports, ...reports, ...reports]) {
        await Promise.all([
          standIn.beat(controller, { unknownTaggedFields: [field] }),
          setTimeout(10_000 / reports.length)
        ])
      }
      await cluster.configure(CLUSTER_WIDE, 'odradek.balance.enable', 'false')
      await cluster.configure(CLUSTER_WIDE, 'odradek.heal.after.ms', '-1')
    }
  }
}

const snapshot: Row = {
  name: 'a metadata snapshot',
  growth: 10,
  async prepare(cluster) {
    await cluster.restart({ 'metadata.log.max.snapshot.interval.ms': String(2 * PERIOD_MS) })
    const folder = join(cluster.node.dataDir, '__cluster_metadata-0')
    const newest = () =>
      readdirSync(folder)
        .filter((name) => name.endsWith('.checkpoint'))
        .sort()
        .at(-1)
    async function awaitSnapshot(): Promise<void> {
      const before = newest()
      await retry(async () => {
        if (newest() === before) throw new Error('the node writes no snapshot')
      })
    }
    await awaitSnapshot()
    return awaitSnapshot
  }
}

const failover: Row = {
  name: 'the active controller is killed, and another takes over',
  growth: 10,
  async prepare(cluster) {
    const ports: number[] = []
    for (const voterId of [2, 3]) {
      const started = await cluster.startController(voterId)
      const { port } = started
      ports.push(port)
      await retry(async () => {
        const { topics } = await cluster.controller.call('DescribeQuorum', 2, QUORUM)
        const [{ observers, currentVoters }] = topics[0].partitions
        // An attempt that has timed out may still have succeeded.
        if (currentVoters.some(({ replicaId }) => replicaId === voterId)) return
        const voterDirectoryId = observers.find(({ replicaId }) => replicaId === voterId)?.replicaDirectoryId
        const listeners = [{ name: 'CONTROLLER', host: '127.0.0.1', port }]
        const voter = { clusterId: interopClusterId, voterId, voterDirectoryId, listeners }
        await cluster.controller.call('AddRaftVoter', 0, { ...voter, timeoutMs: 60_000 })
      }).catch((error: Error) => {
        throw new Error(`${error.message}\nController ${voterId} has logged:\n${started.output().slice(-3000)}`)
      })
    }
    // Loading the metadata is part of their startup.
    cluster.meterPorts.delete(cluster.ports.meter)
    await awaitIdle(cluster)

    return async () => {
      await cluster.node.kill()
      const allocate = async (port: number) => {
        using controller = await Connection.open(port)
        const [{ id, epoch }] = cluster.standIns.slice(-1)
        await controller.call('AllocateProducerIds', 0, { brokerId: id, brokerEpoch: epoch })
      }
      await retry(() => Promise.any(ports.map(allocate)))
    }
  }
}

export const EVENT_ROWS: readonly Row[] = [
  row('five idle seconds', 10, () => setTimeout(5000)),
  balancing,
  change('a broker shuts down', ({ standIns, controller }) =>
    retry(async () => {
      if (!(await standIns[0].beat(controller, { wantShutDown: true })).shouldShutDown) throw new Error('it must wait')
    })
  ),
  change('a broker is fenced', ({ standIns, controller }) => standIns[1].beat(controller, { wantFence: true })),
  change('a fenced broker returns', ({ standIns, controller }) => standIns[1].beat(controller)),
  change('a broker is unregistered', ({ standIns, broker }) =>
    broker.call('UnregisterBroker', 0, { brokerId: standIns[2].id })
  ),
  change('delete a hundredth of the topics', ({ broker, topics }) =>
    broker.call('DeleteTopics', 5, { topicNames: topics.slice(-topics.length / 100), timeoutMs: 60_000 })
  ),
  // The restart already applies the settings of the next row.
  { ...row('a restart after a kill', 10, (cluster) => cluster.restart(OFFSET_CHECKS)), isStartup: true },
  {
    name: 'the check for expired offsets, with a regex consumer of half the topics',
    growth: 10,
    isCompared: true,
    async prepare(cluster) {
      await cluster.runWith(OFFSET_CHECKS)
      await startArchiver(cluster)
      return () => setTimeout(2 * PERIOD_MS)
    }
  },
  {
    name: 'all other periodic tasks, twice',
    growth: 10,
    async prepare(cluster) {
      await cluster.restart(SHORT_INTERVALS)
      return () => setTimeout(2 * PERIOD_MS)
    }
  },
  snapshot,
  failover
]
