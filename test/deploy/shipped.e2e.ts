// The shipped compose files and the chart, from the image's own root, with one host for each service or pod.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, type TestContext, test } from 'node:test'
import { CertificateFolder } from '@odradek/server/certificates'
import { eventually } from '@odradek/testkit'
import { missingForHosts, TestNetwork } from '@odradek/testkit/hosts'
import { hasLineClients } from '../support/line-clients.ts'
import { SequenceLoad } from '../support/sequence-load.ts'
import { compiledJava } from '../support/toolchains.ts'
import { buildImage, missingForLimits } from './container.ts'
import { Deployment } from './deployment.ts'
import { asJson, command, curl, LibrdkafkaLoad } from './hosts/programs.ts'
import { fromChart, fromCompose, type Service } from './manifests.ts'

const resource = (kind: string, name: string, spec: object) => ({
  apiVersion: 'kafka.strimzi.io/v1',
  kind,
  metadata: { name },
  spec
})
const DECLARED = [
  resource('KafkaTopic', 'secured', { partitions: 3, replicas: 3, config: { 'retention.ms': 604_800_000 } }),
  resource('KafkaUser', 'alice', {
    authentication: { type: 'scram-sha-512', password: `\${directory:/etc/kafka/passwords:alice}` },
    authorization: {
      type: 'simple',
      acls: ['topic', 'group'].map((type) => ({ resource: { type, name: '*' }, operations: ['All'] }))
    }
  })
]
const missingTool = ['helm', 'docker-compose'].find((name) => spawnSync(name, ['version']).status !== 0)
const skip = missingForHosts() || (missingTool !== undefined && `no ${missingTool}`)
const timeout = 480_000
const SERVICE = 'shop-odradek.data.svc'
const SCHEMA = asJson({ schema: '"string"' })
let image: string

async function deploy(t: TestContext, family: 4 | 6): Promise<{ deployment: Deployment; folder: string }> {
  const network = await TestNetwork.create({ family })
  const deployment = new Deployment(image, network, await network.addHost('clients'))
  t.after(async () => {
    console.log(deployment.describe())
    await deployment[Symbol.asyncDispose]()
    await network[Symbol.asyncDispose]()
  })
  return { deployment, folder: network.folder }
}

/**
 * Java's client and librdkafka go on through a rolling restart and the loss of a host with its disk, and lose nothing.
 */
async function survives(deployment: Deployment, nodes: readonly Service[], bootstrapServers: string): Promise<void> {
  const { outside } = deployment
  const odradek = (...args: string[]) => deployment.container(nodes[0]).exec('odradek', ...args, '-b', bootstrapServers)
  const total = async (metric: string): Promise<number> => {
    const pages = await Promise.all(nodes.map(({ name }) => curl(outside, `http://${name}:9464/metrics`)))
    const samples = pages.join('\n').matchAll(new RegExp(`^${metric}(?:{.*})? (.*)`, 'gm'))
    return samples.reduce((sum, [, value]) => sum + Number(value), 0)
  }
  await deployment.start(...nodes)
  for (const topic of ['java', 'librdkafka']) await odradek('topic', 'create', topic, '-p', '6')
  const options = { host: outside, bootstrapServers, topic: 'java', partitions: 6, pauseMs: 20, describe: () => '' }
  const java = new SequenceLoad(compiledJava('SequenceWriter'), options)
  const librdkafka = new LibrdkafkaLoad(outside, 'librdkafka', { 'bootstrap.servers': bootstrapServers })
  const progress = () => Promise.all([java.progress(500), librdkafka.progress()])
  await progress()
  for (const node of nodes) {
    assert.equal(await deployment.stop(node, 'SIGTERM'), 0)
    await deployment.start(node)
    await progress()
  }
  // The node that has run longest leads partitions. Its peers get no sign of its end.
  deployment.container(nodes[0]).host.setCable(false)
  await deployment.stop(nodes[0], 'SIGKILL')
  await progress()
  rmSync(nodes[0].volumes?.['/var/lib/kafka/data'] ?? assert.fail(), { recursive: true })
  await deployment.start(nodes[0])
  await eventually(async () => {
    await odradek('doctor')
    // This needs the vote of the new disk.
    await odradek('node', 'may-stop', '2')
  }, 90_000)
  const features = ['kafka-features', '--bootstrap-server', bootstrapServers, 'describe']
  assert.match(await deployment.container(nodes[0]).exec(...features), /kraft.version.*FinalizedVersionLevel: 1/)
  const before = await total('odradek_zero_copy_bytes_total')
  await Promise.all([java.finish(), librdkafka.finish()])
  assert.ok((await total('odradek_zero_copy_bytes_total')) > before, 'the clients have read by sendfile')
}

describe('what is shipped, on separate hosts', { skip, concurrency: 2 }, () => {
  before(() => {
    image = join(mkdtempSync(join(tmpdir(), 'odradek-image-')), 'root')
    buildImage(image)
  })
  after(() => rmSync(join(image, '..'), { recursive: true }))

  test('three nodes of the compose file lose nothing', { timeout }, async (t) => {
    if (!hasLineClients(t)) return
    const { deployment, folder } = await deploy(t, 4)
    await survives(deployment, fromCompose('compose-cluster.yaml', folder), 'kafka-1:19092,kafka-2:19092,kafka-3:19092')
  })

  test('three pods of the chart with two cores each lose nothing, on IPv6 alone', { timeout }, async (t) => {
    if (!hasLineClients(t)) return
    const { deployment, folder } = await deploy(t, 6)
    const pods = fromChart('replicas=3,cores=2', folder)
    await survives(deployment, pods, `${SERVICE}:9092`)
    const inPod = (...words: string[]) =>
      deployment.container(pods[0]).exec(...words, '--bootstrap-server', `${SERVICE}:9092`)
    const replicas = (await inPod('kafka-topics', '--describe')).match(/(?<=Replicas: )\S+/g) ?? []
    assert.equal(new Set(replicas.join().split(',')).size, 6)
    for (const ids of replicas)
      assert.deepEqual(
        ids
          .replace(/100(\d)002/g, '$1')
          .split(',')
          .sort(),
        ['1', '2', '3']
      )
  })

  test("all cores are those of the container's quota, and their folders are in its volume", {
    timeout,
    skip: skip || missingForLimits() || availableParallelism() < 2
  }, async (t) => {
    const { deployment, folder } = await deploy(t, 4)
    const [, kafka] = fromCompose('compose.yaml', folder)
    for (const cores of [1, 2]) {
      const variables = { ...kafka.variables, KAFKA_ODRADEK_CORES: 'all' }
      const node = { ...kafka, variables, limits: { memoryBytes: 2 ** 30, cores } }
      await deployment.start(node)
      const names = await deployment.container(node).exec('ls', '/var/lib/kafka/data')
      assert.deepEqual(names.trim().split('\n'), ['logs', 'logs-core-2'].slice(0, cores))
      assert.equal(await deployment.stop(node, 'SIGTERM'), 0)
    }
  })

  test('one node of the compose file serves its registry and its console', { timeout }, async (t) => {
    const { deployment, folder } = await deploy(t, 4)
    const [pages, kafka] = fromCompose('compose.yaml', folder)
    await deployment.start(kafka)
    await deployment.start(pages)
    const { outside } = deployment
    assert.match(await curl(outside, 'http://kafka:8081/subjects/orders-value/versions', ...SCHEMA), /"id":1/)
    assert.match(await curl(outside, `http://${deployment.container(pages).host.address}:9080/schemas`), /orders-value/)
  })

  test('three pods with TLS and SASL serve records, schemas and the console, on IPv6 alone', { timeout }, async (t) => {
    if (!hasLineClients(t)) return
    const { deployment, folder } = await deploy(t, 6)
    const certificates = new CertificateFolder(join(folder, 'certificates'))
    const pem = readFileSync(certificates.issue('nodes', [SERVICE, '*.shop-odradek-nodes.data.svc']), 'utf8')
    const [certificate, key] = pem.split(/(?=-----BEGIN PRIVATE)/)
    const authority = certificates.file('ca.pem')
    const [pages, ...pods] = fromChart(
      'tls.secretName=tls,sasl.secretName=admin,console.enabled=true,schemaRegistry.enabled=true,apply.secretName=users,metrics.enabled=true',
      folder,
      {
        tls: { 'tls.crt': certificate, 'tls.key': key, 'ca.crt': readFileSync(authority, 'utf8') },
        admin: { password: 'secret' },
        users: { alice: 'hers' }
      },
      DECLARED
    )
    const nodes = pods.slice(0, 3)
    await deployment.start(...nodes)
    await deployment.start(pages)
    const { outside } = deployment
    const access = ['-b', `${SERVICE}:9092`, '--command-config', '/tmp/client.properties']
    const describe = ['kafka-topics', '--describe', '--topic', 'secured', '--bootstrap-server', ...access.slice(1)]
    await deployment.runJob(pods[3])
    const described = await deployment.container(nodes[0]).exec(...describe)
    assert.match(described, /PartitionCount: 3\s+ReplicationFactor: 3.*retention.ms=604800000/)
    const load = new LibrdkafkaLoad(outside, 'secured', {
      'bootstrap.servers': `${SERVICE}:9092`,
      'security.protocol': 'SASL_SSL',
      'ssl.ca.location': authority,
      'sasl.mechanism': 'SCRAM-SHA-512',
      'sasl.username': 'alice',
      'sasl.password': 'hers'
    })
    await load.progress()
    await deployment.stop(nodes[1], 'SIGTERM')
    await deployment.start(nodes[1])
    await load.progress()
    await load.finish()
    const registry = ({ name }: Service, path: string, ...args: string[]) =>
      curl(outside, '--cacert', authority, `https://${name}:8081${path}`, ...args)
    await registry(nodes[0], '/subjects/secured-value/versions', '-u', 'admin:secret', ...SCHEMA)
    assert.match(await registry(nodes[1], '/schemas/ids/1', '-u', 'admin:secret'), /string/)
    await assert.rejects(registry(nodes[1], '/schemas/ids/1'), /401/)
    const user = ['--alter', '--user', 'admin', '--add-config', 'SCRAM-SHA-512=[password=other]']
    await deployment.container(nodes[0]).exec('kafka-configs', '--bootstrap-server', ...access.slice(1), ...user)
    const page = await eventually(() => curl(outside, '-u', 'admin:other', `http://${pages.sharedName}:9080/topics`))
    assert.match(page, /secured/)
  })

  test('one pod keeps to 256 MiB and half a core under load', {
    timeout,
    skip: skip || missingForLimits()
  }, async (t) => {
    const { deployment, folder } = await deploy(t, 4)
    const pod = { ...fromChart('replicas=1', folder)[0], limits: { memoryBytes: 256 * 2 ** 20, cores: 0.5 } }
    await deployment.start(pod)
    const run = (name: string, ...args: string[]) =>
      command(
        deployment.outside,
        name,
        '--bootstrap-server',
        `${SERVICE}:9092`,
        '--topic',
        'large',
        '--num-records',
        '4000',
        ...args
      ).result()
    assert.match(
      await run('kafka-producer-perf-test', '--record-size', '100000', '--throughput', '-1'),
      /^4000 records sent/m
    )
    assert.match(await run('kafka-consumer-perf-test', '--timeout', '120000'), /, 4000, /)
    assert.equal(await deployment.stop(pod, 'SIGTERM'), 0)
  })
})
