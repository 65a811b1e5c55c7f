// Strimzi's own model beside our reader and our export. It needs Maven and Java, so `npm test` leaves it out:
//
//   node test/apply/strimzi.long.ts [FOLDER]
//
// Each file of the folder is read by both, and its topics and users are applied to a cluster in this process, which
// must then be as Strimzi has read it. Connectors are only read, because they name hosts of others.
import assert from 'node:assert/strict'
import { mkdtempDisposableSync, readdirSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { test } from 'node:test'
import { errorText } from '@odradek/base'
import type { AclBinding, Admin } from '@odradek/client'
import { type Declarations, executePlan, formatProblems, planApply, readDeclarations } from '@odradek/operations/apply'
import { eventually } from '@odradek/testkit'
import { createNodeWorld } from '@odradek/world/node'
import { Kafka, startKafka } from 'odradek'
import { runProcess } from '../support/java-tools.ts'
import { lightJava, repositoryRoot, run, strimziClassPath } from '../support/toolchains.ts'

/** A line of StrimziJudge.java. */
interface Reading {
  readonly file: string
  readonly error?: string
  readonly kind?: string
  readonly name: string
  readonly resourceName: string
  readonly unknown?: readonly string[]
  readonly partitions?: number | null
  readonly replicas?: number | null
  readonly config?: Readonly<Record<string, string | null>>
  readonly authentication?: string
  readonly acls?: readonly string[]
  readonly quotas?: Readonly<Record<string, number>>
}

const SECURED = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS'
}
const KUBERNETES_NAME = /^(?=.{1,253}$)[a-z\d]([a-z\d-]*[a-z\d])?(\.[a-z\d]([a-z\d-]*[a-z\d])?)*$/

function judge(files: readonly string[]): Reading[] {
  const program = join(repositoryRoot, 'test/support/java/StrimziJudge.java')
  const lines = run('java', [...lightJava, '-cp', strimziClassPath(), program, ...files]).trim()
  return lines.split('\n').map((line) => JSON.parse(line))
}

const ofKind = (readings: readonly Reading[], kind: string) => readings.filter((reading) => reading.kind === kind)
const squeeze = (word: string): string => word.replaceAll('_', '').toLowerCase()

/** Strimzi's operator names a user with a certificate by its subject. */
const principalName = ({ name, authentication }: Reading): string =>
  authentication?.startsWith('tls') ? `CN=${name}` : name

/** An ACL in the words of the judge. */
function aclLine({
  permission = 'ALLOW',
  operation,
  resourceType,
  patternType,
  resourceName,
  host
}: AclBinding): string {
  const pattern = patternType === 'PREFIXED' ? 'prefix' : 'literal'
  return [...[permission, operation, resourceType].map(squeeze), pattern, resourceName, host].join(' ')
}

const judgedAcls = ({ acls = [] }: Reading): string[] => acls.map((line) => line.replace(/^(\S+ ){3}/, squeeze)).sort()

async function assertClusterIs(admin: Admin, readings: readonly Reading[]): Promise<void> {
  for (const { name, partitions, replicas, config = {} } of ofKind(readings, 'KafkaTopic')) {
    const [topic] = (await admin.describeTopics([name])).values()
    const [{ entries }] = (await admin.describeConfigs([{ type: 'TOPIC', name }])).values()
    const own = [...entries.values()].filter(({ source }) => source === 'DYNAMIC_TOPIC_CONFIG')

    assert.deepEqual([topic.partitions.length, topic.partitions[0].replicas.length], [partitions ?? 1, replicas ?? 3])
    const comparable = (value: string | null) =>
      /^0\.\d+$/.test(value ?? '') ? Number(value) : value?.replaceAll(' ', '')
    assert.deepEqual(
      Object.fromEntries(own.map(({ name, value }) => [name, comparable(value)])),
      Object.fromEntries(Object.entries(config).map(([name, value]) => [name, comparable(value)]))
    )
  }

  for (const reading of ofKind(readings, 'KafkaUser')) {
    const user = principalName(reading)
    const acls = await admin.describeAcls({ principal: `User:${user}` })
    const [found] = await admin.describeClientQuotas({ components: { user } })
    assert.deepEqual(acls.map(aclLine).sort(), judgedAcls(reading))
    assert.deepEqual({ ...found?.quotas }, reading.quotas ?? {})
  }
}

async function clear(admin: Admin): Promise<void> {
  const topics = [...(await admin.listTopics()).keys()]
  const quotas = await admin.describeClientQuotas()
  const users = [...(await admin.describeUserScramCredentials()).keys()]
  await admin.deleteTopics(topics)
  await admin.alterUserScramCredentials(users.map((user) => ({ user, mechanism: 'SCRAM-SHA-512' })))
  await admin.deleteAcls([{ resourceType: 'ANY' }])
  await admin.alterClientQuotas(
    quotas.map(({ entity, quotas }) => ({
      entity,
      ops: Object.fromEntries(Object.keys(quotas).map((key) => [key, null]))
    }))
  )
}

function assertSameConnectors({ connectors }: Declarations, readings: readonly Reading[]): void {
  assert.deepEqual(
    connectors.map(({ configs }) => configs),
    ofKind(readings, 'KafkaConnector').map(({ name, config }) => ({ ...config, name }))
  )
}

test("Strimzi's model reads our export as the cluster is", async () => {
  await using brokers = await startKafka({ brokers: 3, config: SECURED })
  await using kafka = new Kafka({ brokers: brokers.bootstrapServers })
  const admin = kafka.admin()

  const names = ['orders', 'Orders_EU', '_private', '007', 'true', 'no', '1e3', '0x1F', 'a..b', 'x'.repeat(249)]
  const configs = {
    'cleanup.policy': 'compact,delete',
    'max.compaction.lag.ms': '9223372036854775807',
    'min.cleanable.dirty.ratio': '0.25',
    'retention.ms': '-1',
    preallocate: 'false'
  }
  await admin.createTopics(
    names.map((name, index) => ({ name, numPartitions: index + 1, replicationFactor: 2, configs }))
  )
  const rules = [
    { resourceType: 'TOPIC', resourceName: '*', operation: 'DESCRIBE_CONFIGS' },
    { resourceType: 'TOPIC', resourceName: '010', operation: 'WRITE', permission: 'DENY', host: '127.0.0.2' },
    { resourceType: 'GROUP', resourceName: 'off', operation: 'READ', patternType: 'PREFIXED' },
    { resourceType: 'CLUSTER', resourceName: 'kafka-cluster', operation: 'IDEMPOTENT_WRITE' },
    { resourceType: 'TRANSACTIONAL_ID', resourceName: '1_000', operation: 'ALL' }
  ] as const
  const users = ['alice', 'CN=bob', 'yes']
  await admin.createAcls(users.flatMap((user) => rules.map((rule) => ({ ...rule, principal: `User:${user}` }))))
  await admin.alterClientQuotas([
    { entity: { user: 'alice' }, ops: { producer_byte_rate: 1e9, controller_mutation_rate: 2.5 } }
  ])

  const command = [join(repositoryRoot, 'lib/bin/odradek.mjs'), 'export', '-b', brokers.bootstrapServers]
  const { exitCode, stdout: text, stderr } = await runProcess(process.execPath, command)
  assert.equal(exitCode, 0, stderr)
  using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-export-'))
  writeFileSync(join(folder.path, 'export.yaml'), text)
  const readings = judge([join(folder.path, 'export.yaml')])

  for (const { error, unknown, resourceName } of readings) {
    assert.deepEqual([error, unknown], [undefined, []])
    assert.match(resourceName, KUBERNETES_NAME)
  }
  assert.deepEqual(
    ofKind(readings, 'KafkaTopic')
      .map(({ name }) => name)
      .sort(),
    names.toSorted()
  )
  assert.deepEqual(ofKind(readings, 'KafkaUser').map(principalName).sort(), users.toSorted())
  await assertClusterIs(admin, readings)
})

const folder = process.argv[2]

test('each file makes the cluster as Strimzi reads it, or is refused', { skip: !folder && 'no folder' }, async (t) => {
  await using brokers = await startKafka({ brokers: 3, config: SECURED, logLevel: 'ERROR' })
  await using kafka = new Kafka({ brokers: brokers.bootstrapServers })
  const admin = kafka.admin()
  const openQueue = (name: string) => assert.fail(`Strimzi's files declare no queue, but ${name} was opened`)
  const clients = { admin, world: createNodeWorld({ logLevel: 'OFF' }), openQueue }
  const files = readdirSync(folder).map((name) => resolve(folder, name))
  const byFile = Map.groupBy(judge(files), ({ file }) => file)

  /** Resolves to the reason of a refusal. */
  const apply = async (file: string, readings: readonly Reading[]): Promise<string | undefined> => {
    const read = await readDeclarations([file], { cwd: folder, env: {} }).catch(errorText)
    if (typeof read === 'string') return read
    assert.deepEqual(
      readings.flatMap(({ error, unknown = [] }) => error ?? unknown),
      []
    )
    assertSameConnectors(read, readings)

    // Strimzi's operator makes up the passwords that a file does not name.
    const users = read.users.map((user) =>
      user.authentication === 'scram-sha-512' ? { ...user, password: user.password ?? 'made up' } : user
    )
    const plan = await planApply(clients, { ...read, users, connectors: [] })
    if (plan.problems.length > 0) return formatProblems(plan.problems)

    assert.deepEqual((await executePlan(plan, { signal: t.signal })).failures, [])
    await eventually(() => assertClusterIs(admin, readings), 5_000)
    return undefined
  }

  let refusedCount = 0
  for (const file of files) {
    await t.test(file, async (step) => {
      await clear(admin)
      const readings = byFile.get(file) ?? []
      const reason = await apply(file, readings)
      if (reason === undefined) return

      refusedCount++
      const isFaulty = readings.some(({ error, unknown }) => error !== undefined || unknown?.length)
      step.diagnostic(`refused, ${isFaulty ? 'and Strimzi finds a fault too' : 'but Strimzi reads it'}: ${reason}`)
    })
  }
  t.diagnostic(`${refusedCount} of ${files.length} files are refused`)
  assert.ok(refusedCount < files.length / 2)
})
