// Starts with declarations, as processes. A producer asks for the topic from before the start on, which would create it
// with one partition.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, type TestContext, test } from 'node:test'
import { Kafka, type KafkaOptions } from '@odradek/client'
import { parseProperties } from '@odradek/config'
import { freePort } from '@odradek/server/free-port'
import { secureNode } from '@odradek/server/secure'
import { eventually } from '@odradek/testkit'
import { shapeOf, subjectFile, topicFile, userFile } from './files.ts'

const bin = join(import.meta.dirname, '../../bin/odradek.mjs')
const folder = mkdtempSync(join(tmpdir(), 'odradek-apply-'))
after(() => rmSync(folder, { recursive: true }))

const WAIT_MS = 90_000
const timeout = 240_000
const READY = /Stop it with Ctrl-C/
const RACING = { logger: {}, 'reconnect.backoff.ms': 20, 'reconnect.backoff.max.ms': 20 }
const COMPACT = { 'cleanup.policy': 'compact' }
const orders = (shape: string) => topicFile('orders', `{ ${shape}, config: { cleanup.policy: compact } }`)

function start(t: TestContext, args: readonly (string | number)[], env: Record<string, string> = {}) {
  const words = [bin, 'start', '--console', 'off', ...args.map(String)]
  const child = spawn(process.execPath, words, { cwd: folder, env: { ...process.env, ...env } })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk))

  const ended = once(child, 'close').then(([code]) => code)
  const stop = () => {
    child.kill('SIGTERM')
    return ended
  }
  t.after(stop)
  return { ended, stop, printed: (text: RegExp) => eventually(() => assert.match(output, text), WAIT_MS) }
}

function race(kafka: Kafka, topic = 'orders'): Promise<unknown> {
  const sending = kafka.producer({ 'max.block.ms': WAIT_MS }).send({ topic, key: 'k', value: 'first' })
  sending.catch(() => {})
  return sending
}

test('a wrong file stops the startup of a cluster before any broker runs', { timeout }, async (t) => {
  writeFileSync(join(folder, 'good.yaml'), orders('partitions: 2'))
  writeFileSync(join(folder, 'wrong.yaml'), topicFile('stock', 'partition: 2'))
  const node = start(t, ['--apply', 'good.yaml', 'wrong.yaml', '--brokers', 3, '--port', 0, '--data', 'never'])

  assert.equal(await node.ended, 1)
  await node.printed(/^[^\n]*wrong.yaml:6: .*did you mean partitions\?\n$/)
  assert.equal(existsSync(join(folder, 'never/node-1')), false)
})

test('a secured node with two cores has its topics, users and schemas when it is ready', { timeout }, async (t) => {
  const port = await freePort('127.0.0.1', 12)
  const data = join(folder, 'secured')
  const { clientFile } = secureNode({ data, port, host: undefined })
  const settings = Object.fromEntries(parseProperties(readFileSync(clientFile, 'utf8')))
  const open = (own: object) => new Kafka({ ...settings, ...own, brokers: `localhost:${port}` } as KafkaOptions)

  const rest = userFile('alice', `\${env:ALICE}`) + subjectFile('orders-value', '"string"')
  writeFileSync(join(folder, 'secured.yaml'), orders('partitions: 4, replicas: 3') + rest)
  await using kafka = open(RACING)
  const sending = race(kafka)
  const args = ['--secure', '--cores', 2, '--port', port, '--data', data, '--apply', 'secured.yaml']
  const node = start(t, [...args, '--override', 'odradek.schema.registry.listener=127.0.0.1:0'], { ALICE: 'secret' })
  await node.printed(READY)

  const login = 'org.apache.kafka.common.security.scram.ScramLoginModule required username="alice" password="secret";'
  await using alice = open({ 'sasl.mechanism': 'SCRAM-SHA-512', 'sasl.jaas.config': login })
  assert.deepEqual(await shapeOf(alice.admin(), 'orders'), { partitions: 4, replicas: 1, leaders: 2, configs: COMPACT })
  await node.printed(/orders-value.*All declared resources exist/s)
  await sending
  assert.equal(await node.stop(), 0)
})

test('a topic waits for its second broker, also across a restart, while the first serves', { timeout }, async (t) => {
  const port = await freePort('127.0.0.1', 4)
  const common = ['--host', '127.0.0.1', '--override', 'odradek.schema.registry.listener=off']
  const args = [...common, '--voter', '--port', port, '--data', 'first']
  const env = { KAFKA_ODRADEK_APPLY_TOPICS: 'orders:4:2:compact;single:2:1' }
  await using kafka = new Kafka({ brokers: `127.0.0.1:${port}`, ...RACING })
  const sending = race(kafka)

  const startFirst = async () => {
    const node = start(t, args, env)
    await node.printed(/Not created yet.*: orders\..*Stop it with Ctrl-C/s)
    await race(kafka, 'undeclared')
    assert.deepEqual([...(await kafka.admin().listTopics()).keys()].sort(), ['single', 'undeclared'])
    return node
  }
  assert.equal(await (await startFirst()).stop(), 0)
  const first = await startFirst()

  const second = start(t, [...common, '--join', `127.0.0.1:${port}`, '--port', port + 2, '--data', 'second'], env)
  await sending
  const { partitions, replicas, configs } = await eventually(() => shapeOf(kafka.admin(), 'orders'))
  assert.deepEqual({ partitions, replicas, configs }, { partitions: 4, replicas: 2, configs: COMPACT })
  await first.printed(/All declared resources exist/)
  await second.printed(READY)
  assert.equal(await second.stop(), 0)
})

test('the brokers of --brokers share the partitions', { timeout }, async (t) => {
  writeFileSync(join(folder, 'two.yaml'), orders('partitions: 4, replicas: 1'))
  const port = await freePort('127.0.0.1', 3)
  await using kafka = new Kafka({ brokers: `127.0.0.1:${port}`, ...RACING })
  const sending = race(kafka)

  await start(t, ['--brokers', 2, '--ephemeral', '--port', port, '--apply', 'two.yaml']).printed(READY)
  await sending
  assert.deepEqual(await shapeOf(kafka.admin(), 'orders'), { partitions: 4, replicas: 1, leaders: 2, configs: COMPACT })
})

test('a restart does not recreate a deleted user, and still creates a new one', { timeout }, async (t) => {
  const port = await freePort('127.0.0.1', 3)
  const args = ['--port', port, '--data', 'deleted-user', '--apply', 'users.yaml']
  await using kafka = new Kafka({ brokers: `127.0.0.1:${port}`, ...RACING })
  const listUsers = async () => [...(await kafka.admin().describeUserScramCredentials()).keys()].sort()

  writeFileSync(join(folder, 'users.yaml'), userFile('alice', `\${env:ALICE}`) + userFile('bob', `\${env:OTHER}`))
  const first = start(t, args, { ALICE: 'secret', OTHER: 'secret' })
  await first.printed(READY)
  await kafka.admin().alterUserScramCredentials([{ user: 'alice', mechanism: 'SCRAM-SHA-512' }])
  await first.stop()

  appendFileSync(join(folder, 'users.yaml'), userFile('carol', `\${env:OTHER}`))
  for (const ALICE of ['secret', '']) {
    // A node with a new data directory has only the cluster's metadata.
    rmSync(join(folder, 'deleted-user', 'odradek-known-users'))
    const node = start(t, args, { ALICE, OTHER: 'secret' })
    await node.printed(READY)
    assert.deepEqual(await listUsers(), ['bob', 'carol'])
    await node.printed(/user alice: it was deleted, so startup does not create it again/)
    assert.equal(await node.stop(), 0)
  }
})

test('a user whose creation has failed is created at the next startup', { timeout }, async (t) => {
  const port = await freePort('127.0.0.1', 3)
  const args = ['--port', port, '--data', 'failed-user', '--apply', 'failed.yaml']
  writeFileSync(join(folder, 'failed.yaml'), userFile('alice', `\${env:ALICE}`))
  assert.notEqual(await start(t, args, { ALICE: '' }).ended, 0)

  await start(t, args, { ALICE: 'secret' }).printed(READY)
  await using kafka = new Kafka({ brokers: `127.0.0.1:${port}`, logger: {} })
  assert.deepEqual([...(await kafka.admin().describeUserScramCredentials()).keys()], ['alice'])
})
