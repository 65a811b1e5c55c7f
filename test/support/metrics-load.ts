// Two nodes of Odradek or of Apache Kafka, and steps of work whose metrics do not depend on timing. Node 1 is the
// controller too.
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { Kafka } from '@odradek/client'
import {
  ApiVersionsRequest,
  ApiVersionsResponse,
  encodeBatch,
  MetadataRequest,
  SaslAuthenticateRequest,
  SaslAuthenticateResponse,
  SaslHandshakeRequest,
  SaslHandshakeResponse
} from '@odradek/protocol'
import { RawClient } from '../../packages/node/broker/test/support/raw-client.ts'
import { fetchOne, produce } from '../../packages/node/broker/test/support/test-broker.ts'
import { type BrokerProcess, defaultKind, freePort, startBroker, temporaryDir } from './brokers.ts'

type NodeId = 1 | 2

const PATIENCE_MS = 60_000
const SESSION_MS = 1_500
const PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="secret";'
const batchOf = (count: number, key?: string, bytes = 10) =>
  encodeBatch({
    timestamp: Date.now(),
    records: Array.from({ length: count }, () => ({ key, value: 'x'.repeat(bytes) }))
  })

export class MetricsLoad implements AsyncDisposable {
  readonly #dir = temporaryDir('metrics')
  readonly #ports: Readonly<Record<string, number>>
  readonly #nodes = new Map<NodeId, BrokerProcess>()
  readonly #kafka: Kafka
  readonly #clients: RawClient[] = []

  private constructor(ports: Readonly<Record<string, number>>) {
    this.#ports = ports
    this.#kafka = new Kafka({ brokers: `localhost:${ports.broker1}` })
  }

  static async create(): Promise<MetricsLoad> {
    const ports: Record<string, number> = {}
    for (const name of ['controller', 'sasl', 'broker1', 'broker2', 'metrics1', 'metrics2'])
      ports[name] = await freePort()
    return new MetricsLoad(ports)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#clients) client.close()
    await Promise.all(Array.from(this.#nodes.values(), (node) => node.kill()))
    await this.#kafka[Symbol.asyncDispose]()
    for (const node of this.#nodes.values()) await node[Symbol.asyncDispose]()
    rmSync(this.#dir, { recursive: true, force: true })
  }

  /**
   * With ODRADEK_INTEROP_BROKER=apache, JMX_EXPORTER_JAR names the agent and JMX_EXPORTER_RULES the rules that Strimzi
   * gives it.
   */
  async #start(id: NodeId): Promise<void> {
    const { controller, sasl, [`broker${id}`]: port, [`metrics${id}`]: metrics } = this.#ports
    const { JMX_EXPORTER_JAR: jar, JMX_EXPORTER_RULES: rules } = process.env
    const listeners = `PLAINTEXT://localhost:${port}${id === 1 ? `,SASL://localhost:${sasl},CONTROLLER://localhost:${controller}` : ''}`
    const overrides = {
      'node.id': String(id),
      'process.roles': id === 1 ? 'broker,controller' : 'broker',
      'controller.quorum.voters': `1@localhost:${controller}`,
      listeners,
      'advertised.listeners': listeners,
      'listener.security.protocol.map': 'CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL:SASL_PLAINTEXT',
      'listener.name.sasl.sasl.enabled.mechanisms': 'PLAIN',
      'listener.name.sasl.plain.sasl.jaas.config': PLAIN,
      'connections.max.reauth.ms': String(SESSION_MS),
      'log.dirs': `${this.#dir}/${id}a,${this.#dir}/${id}b`,
      'num.network.threads': '1',
      'log.cleaner.backoff.ms': '200',
      'broker.session.timeout.ms': '6000',
      'broker.heartbeat.interval.ms': '200',
      'offsets.topic.num.partitions': '2',
      'group.share.heartbeat.interval.ms': '100',
      'group.share.min.heartbeat.interval.ms': '100',
      'metadata.log.max.record.bytes.between.snapshots': '2000',
      ...(defaultKind === 'odradek' && { 'odradek.metrics.listener': `127.0.0.1:${metrics}` })
    }
    const kafkaOptions = defaultKind === 'apache' ? [`-javaagent:${jar}=127.0.0.1:${metrics}:${rules}`] : []
    await this.#nodes.get(id)?.[Symbol.asyncDispose]()
    const node = await startBroker({ port, dataDir: join(this.#dir, `${id}a`), overrides, kafkaOptions })
    this.#nodes.set(id, node)
    await this.expect(id, { kafka_server_kafkaserver_brokerstate: 3 })
  }

  /** The values by series. Labels are sorted, because the order is the exporter's choice. */
  async scrape(id: NodeId): Promise<Map<string, number>> {
    const text = await (await fetch(`http://127.0.0.1:${this.#ports[`metrics${id}`]}/metrics`)).text()
    const lines = text.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)
    const sorted = (labels: string) => labels.match(/\w+="[^"]*"/g)?.sort()
    return new Map(
      Array.from(lines, ([, name, labels, value]) => [labels ? `${name}{${sorted(labels)}}` : name, Number(value)])
    )
  }

  /** Waits for the values, because a node counts some things after its response. */
  async expect(id: NodeId, expected: Readonly<Record<string, number | 'positive'>>): Promise<void> {
    for (const endMs = Date.now() + PATIENCE_MS; ; await setTimeout(50)) {
      const values = await this.scrape(id).catch(() => new Map<string, number>())
      const shown = (series: string) =>
        expected[series] === 'positive' && Number(values.get(series)) > 0 ? 'positive' : values.get(series)
      const found = Object.fromEntries(Object.keys(expected).map((series) => [series, shown(series)]))
      if (isDeepStrictEqual(found, expected) || Date.now() > endMs) return assert.deepEqual(found, expected)
    }
  }

  async #connect(name: string): Promise<RawClient> {
    this.#clients.push(await RawClient.connect(this.#ports[name]))
    return this.#clients[this.#clients.length - 1]
  }

  /** Node 2 starts later, so that node 1 has all coordinators. */
  async start(): Promise<void> {
    await this.#start(1)
    const configs = { 'cleanup.policy': 'compact', 'segment.ms': '1', 'min.cleanable.dirty.ratio': '0' }
    await this.#kafka.admin().createTopics([
      {
        name: 'plain',
        replicasAssignments: { 0: [1] },
        configs: { 'retention.bytes': '1000', 'max.message.bytes': '500' }
      },
      { name: 'keyed', replicasAssignments: { 0: [1] }, configs },
      { name: 'ledger', replicasAssignments: { 0: [1] }, configs: { 'flush.messages': '1' } }
    ])
    await this.expect(1, { kafka_server_replicamanager_leadercount: 3 })
  }

  async records(): Promise<void> {
    const client = await this.#connect('broker1')
    await client.call(ApiVersionsRequest, ApiVersionsResponse, 3, {
      clientSoftwareName: 'raw',
      clientSoftwareVersion: '1.2'
    })
    const [damaged, shifted] = [batchOf(1), batchOf(1)]
    damaged[damaged.length - 2] ^= 1
    shifted.writeBigInt64BE(5n)
    const gapped = encodeBatch({ timestamp: Date.now(), records: [{ value: 'x' }], lastOffsetDelta: 3 })
    for (const batch of [batchOf(2), batchOf(4), damaged, shifted, gapped, batchOf(1, undefined, 600)])
      await produce(client, 'plain', batch)
    await produce(client, 'keyed', batchOf(3))
    await produce(client, 'plain', batchOf(1), { partition: 9 })
    await fetchOne(client, 'plain', 0)
    await fetchOne(client, 'plain', 99)
    await fetchOne(client, 'plain', 0, { partition: 9 })
    await fetchOne(client, 'plain', 6, { maxWaitMs: 20 })
  }

  async cleaner(): Promise<void> {
    const client = await this.#connect('broker1')
    await produce(client, 'keyed', batchOf(50, 'same'))
    // The next batch begins a new segment, because it is newer by more than segment.ms.
    await produce(
      client,
      'keyed',
      encodeBatch({ timestamp: Date.now() + 1000, records: [{ key: 'other', value: 'x' }] })
    )
    await this.expect(1, { 'kafka_log_log_size{partition="0",topic="keyed"}': 156 })
  }

  async transactions(): Promise<void> {
    await using producer = this.#kafka.producer({ transactionalId: 'teller' })
    await producer.initTransactions()
    producer.beginTransaction()
    await producer.send('ledger', { value: 'paid' })
    await producer.commitTransaction()
    await this.expect(1, { 'kafka_log_log_logendoffset{partition="0",topic="ledger"}': 2 })
  }

  async groups(): Promise<void> {
    for (const groupProtocol of ['classic', 'consumer'] as const) {
      const options = {
        groupId: groupProtocol,
        groupProtocol,
        autoOffsetReset: 'earliest',
        enableAutoCommit: false
      } as const
      await using consumer = this.#kafka.consumer(options)
      consumer.subscribe(['plain'])
      for (let count = 0; count < 6;) count += [...(await consumer.poll({ timeoutMs: 100 }))].length
      await consumer.commitSync()
    }
    await this.#kafka.admin().deleteConsumerGroupOffsets('classic', [{ topic: 'plain', partition: 0 }])
  }

  /** The consumer stays in its group until `whileOpen` has resolved. */
  async shareGroup(whileOpen: () => Promise<void>): Promise<void> {
    const ops = [{ name: 'share.auto.offset.reset', value: 'earliest' }]
    await this.#kafka.admin().incrementalAlterConfigs([{ type: 'GROUP', name: 'workers', ops }])
    await using consumer = this.#kafka.shareConsumer({ groupId: 'workers', shareAcknowledgementMode: 'explicit' })
    consumer.subscribe(['plain'])
    const verdicts = ['accept', 'accept', 'accept', 'reject', 'reject', 'release', 'accept'] as const
    for (let count = 0; count < verdicts.length;) {
      for (const record of await consumer.poll({ timeoutMs: 100 })) consumer.acknowledge(record, verdicts[count++])
      await consumer.commitSync()
    }
    await whileOpen()
  }

  /** Two logins succeed and one fails. One client logs in again, and the other outlives its session. */
  async logins(): Promise<void> {
    const login = async (client: RawClient, password: string): Promise<RawClient> => {
      await client.call(SaslHandshakeRequest, SaslHandshakeResponse, 1, { mechanism: 'PLAIN' })
      await client.call(SaslAuthenticateRequest, SaslAuthenticateResponse, 2, {
        authBytes: Buffer.from(`\0ann\0${password}`)
      })
      return client
    }
    const expiring = await login(await this.#connect('sasl'), 'secret')
    const renewing = await login(await this.#connect('sasl'), 'secret')
    await login(await this.#connect('sasl'), 'wrong')
    await login(renewing, 'secret')
    do {
      await setTimeout(100)
      expiring.request(MetadataRequest, 12, { topics: [] })
    } while (!(await expiring.isEndedByBroker()))
  }

  async replication(): Promise<void> {
    await this.#start(2)
    const admin = this.#kafka.admin()
    await admin.alterPartitionReassignments([{ topic: 'plain', partition: 0, targetReplicas: [1, 2] }])
    await admin.createTopics([{ name: 'lonely', replicasAssignments: { 0: [2] } }])
    await this.expect(1, { 'kafka_cluster_partition_insyncreplicascount{partition="0",topic="plain"}': 2 })
    await this.expect(2, { kafka_server_replicamanager_leadercount: 1 })
  }

  /** The only replica of a partition is eligible after a clean stop. */
  async restart(): Promise<void> {
    await this.#start(2)
    await this.expect(2, { kafka_server_replicamanager_leadercount: 1 })
    await this.expect(1, { kafka_server_replicamanager_underreplicatedpartitions: 0 })
  }

  async crash(): Promise<void> {
    await this.#nodes.get(2)?.kill()
    await this.expect(1, { kafka_controller_kafkacontroller_fencedbrokercount: 1 })
    await this.expect(1, { kafka_server_replicamanager_underreplicatedpartitions: 1 })
  }
}
