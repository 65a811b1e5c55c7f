// Incidents of brokers and controllers, each caused in real processes that a real Prometheus watches. Each must fire its
// alert on the right node, page at most once, and resolve when the runbook's advice is followed.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import {
  appendFileSync,
  mkdtempDisposableSync,
  readFileSync,
  renameSync,
  rmSync,
  statfsSync,
  writeFileSync
} from 'node:fs'
import { connect, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { describe, test } from 'node:test'
import { promisify } from 'node:util'
import { Kafka } from '@odradek/client'
import { eventually } from '@odradek/testkit'
import { freePorts } from '@odradek/testkit/ports'
import { MachineDisk } from '../../scripts/chaos/disks.ts'
import { interopClusterId, startBroker } from '../support/brokers.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { Controllers } from '../support/controllers.ts'
import { WAIT_MS, watchAlerts } from './prometheus-alerts.ts'
import { skipWithout, startPrometheus } from './prometheus-server.ts'

const run = promisify(execFile)
const BIN = join(import.meta.dirname, '../../node_modules/.bin')
const command = (name: string, ...args: string[]) => run(join(BIN, name), args)
const CLUSTER = 'kafka_cluster="main"'

/** Exit code 2 means that the doctor has found problems. */
const doctor = (brokers: string, ...args: string[]): Promise<{ stdout: string }> =>
  command('odradek', 'doctor', '-b', brokers, ...args).catch((error) =>
    error.code === 2 ? error : Promise.reject(error)
  )

/** Reserves the metrics listeners of the nodes 1 to `nodeCount`. `watch` starts Prometheus once they are running. */
async function createSite(nodeCount: number) {
  const stack = new AsyncDisposableStack()
  const { path: folder } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'odradek-incidents-')))
  const addresses = (await freePorts(nodeCount)).map((port) => `127.0.0.1:${port}`)
  let prometheus: Awaited<ReturnType<typeof startPrometheus>>
  const { expectValues, expectAlerts } = watchAlerts(() => prometheus)

  async function watch(): Promise<void> {
    prometheus = stack.use(await startPrometheus(folder, [addresses, [], []]))
    await expectValues({ 'sum(up)': [nodeCount], ALERTS: [] })
  }

  /** The alerts that have fired since then, as `Name` or `Name on NODE_ID`. */
  async function listFired(sinceMs: number, labels: string): Promise<string[]> {
    const fired = await prometheus.query(
      `max_over_time(ALERTS{alertstate="firing",${labels}}[${Date.now() - sinceMs}ms])`
    )
    const node = (instance?: string) => (instance === undefined ? '' : ` on ${addresses.indexOf(instance) + 1}`)
    return fired.map(({ labels }) => labels.alertname + node(labels.instance)).sort()
  }

  /** `nodes` are exactly those on which the alert must fire; none for an alert on the cluster. */
  async function expectIncident({ alert, nodes, otherPages = [], cause, remedy }: Incident): Promise<void> {
    await expectValues({ ALERTS: [] })
    const sinceMs = Date.now()
    await cause()
    await expectValues({ [`count(ALERTS{alertstate="firing",alertname="${alert}"})`]: [Math.max(1, nodes.length)] })
    await expectAlerts({ [alert]: CLUSTER }, remedy)
    await expectValues({ ALERTS: [] })

    const expected = nodes.length === 0 ? [alert] : nodes.map((id) => `${alert} on ${id}`)
    assert.deepEqual(await listFired(sinceMs, `alertname="${alert}"`), expected)
    assert.deepEqual(await listFired(sinceMs, `alertname!="${alert}",severity="critical"`), otherPages)
  }

  const metricsOf = (id: number) => ({ 'odradek.metrics.listener': addresses[id - 1] })
  return Object.assign(stack, { folder, metricsOf, watch, expectValues, expectAlerts, expectIncident, listFired })
}

interface Incident {
  readonly alert: string
  readonly nodes: readonly number[]
  /** The other critical alerts that must fire. Nothing else may page. */
  readonly otherPages?: readonly string[]
  readonly cause: () => unknown
  readonly remedy: () => Promise<unknown>
}

/** A network link that can be cut. */
async function startRelay({ port, targetPort }: { readonly port: number; readonly targetPort: number }) {
  const sockets = new Set<Socket>()
  const server = createServer((near) => {
    const far = connect(targetPort, 'localhost')
    for (const [from, to] of [
      [near, far],
      [far, near]
    ]) {
      sockets.add(from)
      from
        .on('error', () => {})
        .on('close', () => to.destroy())
        .pipe(to)
    }
  })
  const repair = () => once(server.listen(port, '127.0.0.1'), 'listening')
  function cut(): void {
    server.close()
    for (const socket of sockets) socket.destroy()
    sockets.clear()
  }
  await repair()
  return { cut, repair, [Symbol.dispose]: cut }
}

/** Another program's file leaves this share of the disk free. */
function fillDisk({ data }: MachineDisk, freeShare: number): void {
  const { bavail, blocks, bsize } = statfsSync(data)
  appendFileSync(join(dirname(data), 'filler'), Buffer.alloc(Math.floor(bavail - freeShare * blocks) * bsize))
}

const skip = skipWithout('prometheus')

describe('incidents of brokers and controllers', { skip, concurrency: 2 }, () => {
  test('disks fill up and hang', { skip: process.getuid?.() !== 0 && 'mounting needs root' }, async (t) => {
    await using site = await createSite(3)
    const disks = [1, 2, 3].map((id) =>
      site.adopt(new MachineDisk(join(site.folder, `disk-${id}`)), (disk) => disk.remove())
    )
    const cluster = site.use(
      await ProcessCluster.start(
        disks.map(({ data }, index) => ({ overrides: { ...site.metricsOf(index + 1), 'log.dirs': data } }))
      )
    )
    site.defer(() => disks[2].thaw())
    const kafka = site.use(new Kafka({ brokers: cluster.bootstrapServers }))
    await kafka.admin().createTopics([{ name: 'orders', numPartitions: 3 }])
    const producer = kafka.producer()
    let sent = 0
    site.use(setInterval(() => producer.send('orders', { partition: sent++ % 3, value: 'order' }, () => {}), 300))
    await site.watch()
    const remedy = async () => {
      for (const disk of disks) disk.free()
    }

    await t.test('one is nearly full', () =>
      site.expectIncident({ alert: 'KafkaDiskNearlyFull', nodes: [2], cause: () => fillDisk(disks[1], 0.08), remedy })
    )
    await t.test('one is full', () =>
      site.expectIncident({ alert: 'KafkaDiskFull', nodes: [2], cause: () => fillDisk(disks[1], 0.03), remedy })
    )
    await t.test('all are full', () =>
      site.expectIncident({
        alert: 'KafkaDiskFull',
        nodes: [1, 2, 3],
        otherPages: ['KafkaPartitionsUnderMinIsr'],
        cause: async () => {
          // If all disks filled up at once, no follower might fall behind, and the ISR would stay complete.
          for (const disk of disks.slice(1)) fillDisk(disk, 0.03)
          await site.expectValues({ 'ALERTS{alertstate="firing",alertname="KafkaPartitionsUnderMinIsr"}': [1] })
          fillDisk(disks[0], 0.03)
        },
        remedy
      })
    )
    await t.test('one hangs', { skip: !disks[2].canFreeze }, () =>
      site.expectIncident({
        alert: 'KafkaDiskHanging',
        nodes: [3],
        cause: () => disks[2].freeze(),
        remedy: async () => {
          await site.expectValues({ 'min(min_over_time(up[10s]))': [1] })
          await disks[2].thaw()
        }
      })
    )
  })

  test('records are lost', async (t) => {
    await using site = await createSite(4)
    const nodes = [1, 2, 3, 4].map((id) => ({
      overrides: site.metricsOf(id),
      ...(id === 4 && { roles: 'broker' as const })
    }))
    const cluster = site.use(await ProcessCluster.start(nodes, { 'min.insync.replicas': '1' }))
    const brokers = cluster.bootstrapServers
    const kafka = site.use(new Kafka({ brokers }))
    await site.watch()

    await t.test('all copies are corrupt', async () => {
      await kafka.admin().createTopics([{ name: 'ledger', replicasAssignments: { 0: [2, 1, 3] } }])
      const producer = kafka.producer()
      for (const value of ['first', 'second', 'third']) await producer.send('ledger', { value })
      // A broker would repair recent records from its memory.
      for (const id of [1, 2, 3]) {
        await cluster.stop(id)
        await cluster.startNode(id)
        await eventually(async () => {
          const topics = await kafka.admin().describeTopics(['ledger'])
          assert.equal(topics.get('ledger')?.partitions[0].isr.length, 3)
        }, WAIT_MS)
      }
      await site.expectValues({ ALERTS: [] })
      const sinceMs = Date.now()
      for (const id of [1, 2, 3]) {
        const segment = join(cluster.node(id).dataDir, 'ledger-0/00000000000000000000.log')
        writeFileSync(segment, readFileSync(segment, 'latin1').replace('second', 'broken'), {
          encoding: 'latin1',
          flag: 'r+'
        })
      }
      await doctor(brokers, '--scrub')
      await site.expectAlerts({ KafkaRecordsWithoutCopy: CLUSTER }, async () => {
        const firing = 'ALERTS{alertstate="firing",alertname="KafkaRecordsWithoutCopy"}'
        await site.expectValues({ [`${firing} and on (instance) kafka_cluster_partition_replicascount > 0`]: [1] })
        const [, range] = /--give-up (ledger-0:[\d-]+)/.exec((await doctor(brokers)).stdout) ?? assert.fail()
        await doctor(brokers, '--give-up', range)
      })
      assert.match(String(await site.listFired(sinceMs, 'severity="critical"')), /^KafkaRecordsWithoutCopy on \d$/)
    })

    await t.test('a new controller holds an unclean election, and stops', async () => {
      const admin = kafka.admin()
      const findController = async () => (await admin.describeMetadataQuorum()).leaderId
      await admin.createTopics([{ name: 'orders', replicasAssignments: { 0: [4, 3] } }])
      await cluster.stop(3)
      await kafka.producer().send('orders', { value: 'only on broker 4' })
      await cluster.stop(4)
      await cluster.startNode(3)
      const first = await findController()
      await cluster.stop(first)
      await cluster.startNode(first)

      const election = ['--election-type', 'unclean', '--topic', 'orders', '--partition', '0']
      const sinceMs = Date.now()
      await command('kafka-leader-election', '--bootstrap-server', brokers, ...election)
      const second = await findController()
      await cluster.stop(second)
      await Promise.all([second, 4].map((id) => cluster.startNode(id)))
      await site.expectAlerts({ KafkaUncleanLeaderElection: CLUSTER }, async () => {
        const { stdout } = await command('odradek', 'cluster', 'events', '--warnings', '-b', brokers)
        assert.match(stdout, /Unclean leader election of broker 3.*orders-0/)
      })
      // The outage that led to the election has its own alerts.
      const pages = await site.listFired(
        sinceMs,
        'severity="critical",alertname!~"KafkaPartitionsOffline|KafkaProcessDown"'
      )
      assert.deepEqual(pages, ['KafkaUncleanLeaderElection'])
      await site.expectValues({ ALERTS: [] })
    })
  })

  test('links break', async (t) => {
    await using site = await createSite(2)
    const [quorum, quorumRelay, client, own, replication, replicationRelay] = await freePorts(6)
    const toController = site.use(await startRelay({ port: quorumRelay, targetPort: quorum }))
    const toSecond = site.use(await startRelay({ port: replicationRelay, targetPort: replication }))
    const first = site.use(
      await startBroker({
        port: own,
        overrides: {
          ...site.metricsOf(1),
          'controller.quorum.voters': `1@127.0.0.1:${quorumRelay}`,
          'advertised.listeners': `PLAINTEXT://localhost:${own},CONTROLLER://127.0.0.1:${quorumRelay}`,
          listeners: `PLAINTEXT://localhost:${own},CONTROLLER://localhost:${quorum}`
        }
      })
    )
    // The coordinators are on the first broker, and the brokers share no partition.
    const kafka = site.use(new Kafka({ brokers: first.bootstrapServers }))
    const producer = kafka.producer({ transactionalId: 'teller', transactionTimeoutMs: 600_000 })
    await producer.initTransactions()
    const overrides = {
      ...site.metricsOf(2),
      'node.id': '2',
      'process.roles': 'broker',
      'controller.quorum.voters': `1@127.0.0.1:${quorumRelay}`,
      listeners: `PLAINTEXT://localhost:${replication},OUTSIDE://localhost:${client}`,
      'advertised.listeners': `PLAINTEXT://127.0.0.1:${replicationRelay},OUTSIDE://localhost:${client}`,
      'listener.security.protocol.map': 'CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT'
    }
    site.use(await startBroker({ port: client, overrides }))
    await site.watch()
    await site.expectValues({ kafka_brokers: [2] })

    await t.test('a broker is cut off from the controller', () =>
      site.expectIncident({
        alert: 'KafkaBrokerFenced',
        nodes: [2],
        cause: toController.cut,
        remedy: toController.repair
      })
    )
    await t.test('a coordinator cannot reach the leader of a partition', async () => {
      await kafka.admin().createTopics([{ name: 'ledger', replicasAssignments: { 0: [2] } }])
      producer.beginTransaction()
      await producer.send('ledger', { value: 'open' })
      let committed: Promise<unknown> | undefined
      await site.expectIncident({
        alert: 'KafkaBrokerLinkBroken',
        nodes: [1],
        cause: () => {
          toSecond.cut()
          committed = producer.commitTransaction()
        },
        remedy: async () => {
          await site.expectValues({ 'ALERTS{peer="2"}': [1], 'max(kafka_cluster_partition_laststableoffsetlag)': [1] })
          await toSecond.repair()
        }
      })
      await committed
      await site.expectValues({ 'max(kafka_cluster_partition_laststableoffsetlag)': [0] })
    })
  })

  test('controllers fail', async (t) => {
    await using site = await createSite(3)
    const disk =
      process.getuid?.() === 0
        ? site.adopt(new MachineDisk(join(site.folder, 'disk')), (one) => one.remove())
        : undefined
    const quorum = site.use(
      await Controllers.start(['odradek', 'odradek', 'odradek'], { isDynamic: true, joinsByItself: false })
    )
    site.defer(() => disk?.thaw())
    for (const id of quorum.ids) {
      await quorum.stop(id)
      appendFileSync(quorum.fileOf(id), `odradek.metrics.listener=${site.metricsOf(id)['odradek.metrics.listener']}\n`)
      quorum.start(id)
    }
    const tool = (...args: string[]) =>
      eventually(
        () => command('kafka-metadata-quorum', '--bootstrap-controller', quorum.bootstrapControllers, ...args),
        WAIT_MS
      )
    const add = (id: number) => tool('--command-config', quorum.fileOf(id), 'add-controller')
    for (const id of [2, 3]) await add(id)
    await site.watch()

    const [, oldDirectoryId] = quorum.voter(3)
    await t.test('a voter gets a new disk', () =>
      site.expectIncident({
        alert: 'KafkaControllerVoteMissing',
        nodes: [3],
        cause: async () => {
          await quorum.stop(3)
          appendFileSync(quorum.fileOf(3), `log.dirs=${disk?.data ?? join(site.folder, 'disk')}\n`)
          await command(
            'kafka-storage',
            'format',
            '-t',
            interopClusterId,
            '-c',
            quorum.fileOf(3),
            '--no-initial-controllers'
          )
          quorum.start(3)
        },
        remedy: async () => {
          await tool('remove-controller', '--controller-id', '3', '--controller-directory-id', oldDirectoryId)
          // Half of the advice does not end the incident.
          await site.expectValues({
            'max(kafka_server_raftmetrics_number_of_voters)': [2],
            'max(odradek_controller_vote_missing)': [1]
          })
          await add(3)
        }
      })
    )
    await t.test("a voter's disk hangs", { skip: !disk?.canFreeze }, () =>
      site.expectIncident({
        alert: 'KafkaControllerBehind',
        nodes: [3],
        cause: () => disk?.freeze(),
        remedy: async () => disk?.thaw()
      })
    )
    await t.test('the majority stops', async () => {
      await Promise.all([1, 2].map((id) => quorum.stop(id)))
      await site.expectAlerts({ KafkaNoSingleActiveController: CLUSTER }, async () => {
        for (const id of [1, 2]) quorum.start(id)
      })
    })
  })

  test('the remote store and the certificate fail', async (t) => {
    await using site = await createSite(1)
    const [store, keyStore, key, request] = ['store', 'store.pem', 'key', 'request'].map((name) =>
      join(site.folder, name)
    )
    await run('openssl', [
      'req',
      '-newkey',
      'rsa:2048',
      '-nodes',
      '-subj',
      '/CN=localhost',
      '-keyout',
      key,
      '-out',
      request
    ])
    async function issue(days: number): Promise<void> {
      const { stdout } = await run('openssl', ['x509', '-req', '-in', request, '-signkey', key, '-days', String(days)])
      writeFileSync(`${keyStore}.new`, readFileSync(key, 'utf8') + stdout)
      renameSync(`${keyStore}.new`, keyStore)
    }
    // A short lifetime alone is no reason for an alert.
    await issue(1)
    const [port] = await freePorts(1)
    const overrides = {
      ...site.metricsOf(1),
      'ssl.keystore.type': 'PEM',
      'ssl.keystore.location': keyStore,
      'remote.log.storage.system.enable': 'true',
      'remote.log.storage.manager.class.name': 'odradek',
      'rsm.config.url': store,
      'remote.log.manager.task.interval.ms': '1000',
      'rlmm.config.remote.log.metadata.topic.num.partitions': '1',
      'rlmm.config.remote.log.metadata.topic.replication.factor': '1'
    }
    const broker = site.use(await startBroker({ overrides, listeners: { TLS: { port, protocol: 'SSL' } } }))
    const kafka = site.use(new Kafka({ brokers: broker.bootstrapServers }))
    await kafka
      .admin()
      .createTopics([{ name: 'ledger', configs: { 'remote.storage.enable': 'true', 'segment.ms': '1000' } }])
    const producer = kafka.producer()
    site.use(setInterval(() => producer.send('ledger', { value: 'entry' }, () => {}), 3000))
    await site.watch()
    await site.expectValues({ 'max(kafka_server_brokertopicmetrics_remotecopybytes_total) > bool 0': [1] })

    await t.test('uploads fail', () =>
      site.expectIncident({
        alert: 'KafkaTieredStorageHeldUp',
        nodes: [1],
        cause: () => {
          renameSync(store, `${store}-unmounted`)
          writeFileSync(store, '')
        },
        remedy: async () => {
          rmSync(store)
          renameSync(`${store}-unmounted`, store)
        }
      })
    )
    await t.test('the certificate expires', () =>
      site.expectIncident({
        alert: 'KafkaCertificateExpiring',
        nodes: [1],
        cause: () => issue(0),
        remedy: () => issue(365)
      })
    )
  })
})
