// `odradek apply` and `odradek export` on Apache Kafka 4.4 and on our node, both with SCRAM and ACLs. Apache's tools and
// Jikkou are the witnesses. It takes about a minute, so `npm test` leaves it out: node test/apply/apache.long.ts
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { Kafka } from '@odradek/client'
import { eventually } from '@odradek/testkit'
import { type BrokerKind, freePort, startBroker } from '../support/brokers.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { javaTools, runProcess } from '../support/java-tools.ts'
import { ToolRunner } from '../support/tool-runner.ts'
import { jikkouClassPath, lightJava, repositoryRoot, run } from '../support/toolchains.ts'

const SCRAM = 'org.apache.kafka.common.security.scram.ScramLoginModule required'
const ACLS = 'org.apache.kafka.tools.AclCommand'
const COMMAND = join(repositoryRoot, 'lib/bin/odradek.mjs')
const LONG_MAX = '9223372036854775807'

const folder = mkdtempSync(join(tmpdir(), 'odradek-apply-'))
after(() => rmSync(folder, { recursive: true }))

function write(name: string, text: string): string {
  writeFileSync(join(folder, name), text)
  return join(folder, name)
}

const resource = (kind: string, metadata: string, spec: string): string =>
  `---\napiVersion: kafka.strimzi.io/v1\nkind: ${kind}\nmetadata: { name: ${metadata} }\nspec: ${spec}\n`

/** Settings of every type, in spellings that a broker does not echo. */
const STOCK = resource(
  'KafkaTopic',
  'stock',
  `{ topicName: Stock_EU, partitions: 1, config: { cleanup.policy: "compact, delete", max.compaction.lag.ms: ${LONG_MAX},
     max.message.bytes: 2.197152e+07, min.cleanable.dirty.ratio: 0.10, preallocate: "False", compression.type: zstd } }`
)
const orders = (spec: string): string => resource('KafkaTopic', 'orders', `{ replicas: 1, ${spec} }`)
const alice = (password: string, operations: string, quotas: string): string =>
  resource(
    'KafkaUser',
    'alice',
    `{ authentication: { type: scram-sha-512, password: "\${file:${write(`${password}.txt`, `is=${password}`)}:is}" },
       quotas: { ${quotas} }, authorization: { type: simple, acls: [
         { resource: { type: topic, name: orders }, operations: [${operations}] },
         { resource: { type: group, name: shop-, patternType: prefix }, operations: [Read] } ] } }`
  )

async function startSecured(kind: BrokerKind) {
  const port = await freePort()
  const broker = await startBroker({
    kind,
    format: ['--add-scram', 'SCRAM-SHA-512=[name=admin,password=admin]'],
    listeners: { CLIENTS: { port, protocol: 'SASL_PLAINTEXT' } },
    overrides: {
      'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
      'listener.name.clients.scram-sha-512.sasl.jaas.config': `${SCRAM};`,
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS;User:admin'
    }
  })
  const tools = new ToolRunner(folder)
  const address = `localhost:${port}`
  const clientFile = (user: string, password: string): string => {
    const login = `sasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=${SCRAM} username="${user}" password="${password}";`
    return write('client.properties', `bootstrap.servers=${address}\nsecurity.protocol=SASL_PLAINTEXT\n${login}`)
  }
  const access = ([user, password]: string[]) => [address, '--command-config', clientFile(user, password)]

  return {
    clientFile,
    odradek: (words: string[], login = ['admin', 'admin']) =>
      runProcess(process.execPath, [COMMAND, ...words, '-b', ...access(login)]),
    async witness(mainClass: string, words: string, login = ['admin', 'admin'], input = ''): Promise<string> {
      const { stdout, stderr } = await tools.run(
        mainClass,
        ['--bootstrap-server', ...access(login), ...words.split(' ')],
        input
      )
      return stdout + stderr
    },
    async [Symbol.asyncDispose]() {
      await Promise.all([tools[Symbol.asyncDispose](), broker[Symbol.asyncDispose]()])
    }
  }
}

for (const kind of ['apache', 'odradek'] as const) {
  test(`the lifecycle of a declaration file on ${kind}`, { timeout: 600_000 }, async (t) => {
    await using cluster = await startSecured(kind)
    const { witness, odradek } = cluster
    const apply = async (text: string, code: number, ...flags: string[]): Promise<string> => {
      const { exitCode, stdout, stderr } = await odradek(['apply', write('shop.yaml', text), ...flags])
      assert.equal(exitCode, code, stdout + stderr)
      return stdout + stderr
    }
    const topics = () => witness(javaTools.topics, '--describe --exclude-internal')
    const user = () => witness(javaTools.configs, '--describe --user alice')
    const acls = async () =>
      [...(await witness(ACLS, '--list')).matchAll(/User:(\w+), .*operation=(\w+)/g)]
        .map(([, ...words]) => words.join(' '))
        .sort()
    const everything = async () => [await topics(), await user(), await acls()]

    const first =
      orders('partitions: 2, config: { retention.ms: -1 }') +
      STOCK +
      alice('one', 'Read, Write', 'producerByteRate: 1048576')
    const second =
      orders('partitions: 3, config: { retention.ms: -1 }') + STOCK + alice('two', 'Read', 'requestPercentage: 55')
    await eventually(async () => assert.equal(await topics(), ''), 90_000)

    await t.test('a dry run and a wrong file change nothing', async () => {
      const before = await everything()
      await apply(first, 0, '--dry-run')
      await apply(first, 2, '--check')
      const wrong = (spec: string) => apply(first + resource('KafkaTopic', 'wrong', spec), 1)
      assert.match(await wrong('{ config: { retention.hours: 1 } }'), /shop.yaml:\d+: .*retention.hours.*retention.ms/)
      assert.match(await wrong('{ config: { segment.bytes: 5 } }'), /shop.yaml:\d+: .*segment.bytes/)
      assert.match(await wrong('{ replicas: 2 }'), /shop.yaml:\d+: .*(broker|replica)/i)
      assert.deepEqual(await everything(), before)
    })

    await t.test('a run creates what is declared, and a second one finds nothing to do', async () => {
      await apply(first, 0)
      const described = await topics()
      assert.match(described, /orders.*PartitionCount: 2.*retention.ms=-1/)
      for (const setting of [
        `max.compaction.lag.ms=${LONG_MAX}`,
        'max.message.bytes=21971520',
        'compression.type=zstd'
      ]) {
        assert.match(described, RegExp(`Stock_EU.*${setting}`))
      }
      assert.match(await user(), /producer_byte_rate=1048576.0.*SCRAM-SHA-512=iterations/s)
      assert.deepEqual(await acls(), ['alice READ', 'alice READ', 'alice WRITE'])
      assert.equal(await witness(javaTools.consoleProducer, '--topic orders', ['alice', 'one'], 'a\nb\nc\n'), '')
      await apply(first, 0, '--check')
    })

    await t.test('an edited file changes the password, ACLs and quotas, and leaves what others have set', async () => {
      await witness(javaTools.configs, '--alter --topic orders --add-config segment.ms=3600000')
      await witness(ACLS, '--add --allow-principal User:bob --operation Read --topic orders')
      await apply(second, 0, '--allow-loss')

      assert.match(await topics(), /orders.*PartitionCount: 3.*segment.ms=3600000/)
      assert.match(await user(), /are request_percentage=55.0\n/)
      assert.deepEqual(await acls(), ['alice READ', 'alice READ', 'bob READ'])
      assert.equal(await witness(javaTools.topics, '--list', ['alice', 'two']), 'orders\n')
      assert.match(await witness(javaTools.topics, '--list', ['alice', 'one']), /Authentication failed/)
      await apply(second, 0, '--check')
    })

    await t.test('a loss of records, fewer partitions and a user without permissions are refused', async () => {
      const before = await everything()
      assert.match(await apply(orders('config: { retention.ms: 1 }'), 1), /\b3 records/)
      assert.match(await apply(orders('partitions: 2'), 1, '--allow-loss'), /partitions/)
      for (const flag of ['--allow-loss', '--check']) {
        const { exitCode, stderr } = await odradek(['apply', write('shop.yaml', first), flag], ['alice', 'two'])
        assert.equal(exitCode, 1, stderr)
      }
      assert.deepEqual(await everything(), before)
    })

    await t.test('an export gives an empty plan, and has no password', async () => {
      const { exitCode, stdout: text, stderr } = await odradek(['export'])
      assert.equal(exitCode, 0, stderr)
      assert.match(text, RegExp(`${LONG_MAX}.*name: alice.*name: bob`, 's'))
      assert.doesNotMatch(text, /\btwo\b/)
      await apply(text, 0, '--check')
    })

    await t.test('Jikkou finds nothing to do, except for a topic that it wants otherwise', async () => {
      await apply(orders('config: { segment.ms: null }'), 0)
      const topic = (name: string, spec: string) =>
        `---\napiVersion: kafka.jikkou.io/v1beta2\nkind: KafkaTopic\nmetadata: { name: ${name} }\nspec: ${spec}\n`
      const wanted =
        topic('orders', '{ partitions: 3, replicas: 1, configs: { retention.ms: -1 } }') +
        topic('Stock_EU', '{ partitions: 2, replicas: 1 }')

      const program = join(repositoryRoot, 'test/support/java/JikkouJudge.java')
      const args = [program, cluster.clientFile('admin', 'admin'), write('jikkou.yaml', wanted)]
      const plan = run('java', [...lightJava, '-cp', jikkouClassPath(), ...args]).match(/(?<=^plan: ).*/gm)
      assert.deepEqual(plan?.sort(), ['Stock_EU UPDATE', 'orders NONE'])
    })
  })
}

test('records above the high watermark of an Apache Kafka leader need consent', async () => {
  const nodes = [{ roles: 'controller' }, { kind: 'apache', roles: 'broker' }, { roles: 'broker' }] as const
  await using cluster = await ProcessCluster.start([...nodes])
  const brokers = cluster.node(2).bootstrapServers
  await using kafka = new Kafka({ brokers })
  const admin = kafka.admin()
  await eventually(async () => assert.equal((await admin.describeCluster()).nodes.length, 2))
  const configs = { 'min.insync.replicas': 2, 'retention.ms': -1 }
  await admin.createTopics([{ name: 'orders', replicasAssignments: { 0: [2, 3] }, configs }])
  await cluster.stop(3)

  const producer = kafka.producer({ acks: 1, enableIdempotence: false })
  await producer.sendBatch('orders', [{ value: 'old', timestamp: 1 }, { value: 'young' }])
  const ends = await admin.listOffsets([{ topic: 'orders', partition: 0, spec: 'latest' }])
  assert.equal(ends.get('orders-0')?.offset, 0)

  const file = write('shorter.yaml', resource('KafkaTopic', 'orders', '{ config: { retention.ms: 3600000 } }'))
  const { stdout } = await runProcess(process.execPath, [COMMAND, 'apply', file, '--brokers', brokers])
  assert.match(stdout, /! shorter retention deletes 1 record now, and more later \(2 records/)
})
