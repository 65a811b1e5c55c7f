// Members whose event loop is blocked keep their session, until max.poll.interval.ms. The blocking call is another
// process, which changes the groups meanwhile, and ends when a frozen member that it has started has lost its session.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { describe, type TestContext, test } from 'node:test'
import { type ConsumerOptions, Kafka, type KafkaOptions, string } from '@odradek/client'
import { KafkaStreams, StreamsBuilder } from '@odradek/streams'
import { certificates } from '../../../packages/foundation/world/test/node/certificates.ts'
import { freePort, startBroker } from '../../support/brokers.ts'
import { withoutKafka } from '../broker-of-suite.ts'
import { eventually } from '../eventually.ts'

const SESSION_MS = 6000
const WAIT_MS = 90_000
const text = { key: string(), value: string() }
const classic = { sessionTimeoutMs: SESSION_MS, heartbeatIntervalMs: 500 }
const oneLine = (pem: string): string => pem.replaceAll('\n', ' ')

const overrides = {
  'group.initial.rebalance.delay.ms': '0',
  'group.streams.initial.rebalance.delay.ms': '0',
  'ssl.keystore.type': 'PEM',
  'ssl.keystore.key': oneLine(certificates.server.key),
  'ssl.keystore.certificate.chain': oneLine(certificates.server.cert),
  'listener.name.sasl_ssl.sasl.enabled.mechanisms': 'SCRAM-SHA-256',
  'listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config':
    'org.apache.kafka.common.security.scram.ScramLoginModule required;'
} as Record<string, string>
for (const type of ['consumer', 'streams'])
  for (const bound of ['', 'min.']) {
    overrides[`group.${type}.${bound}session.timeout.ms`] = String(SESSION_MS)
    overrides[`group.${type}.${bound}heartbeat.interval.ms`] = '500'
  }

const frozenMember = (brokers: string): string => `
  import { Kafka } from '@odradek/client'
  const consumer = new Kafka({ brokers: '${brokers}' }).consumer({ groupId: 'frozen', autoOffsetReset: 'earliest' })
  for await (const _ of consumer.stream('in')) {
    console.log('blocked')
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ${WAIT_MS})
    process.exit()
  }`

/** Each new partition of `growing` raises the epoch of its reader, and the coordinator sends each assignment once. */
const meanwhile = (brokers: string): string => `
  import { spawn } from 'node:child_process'
  import { once } from 'node:events'
  import { setTimeout as sleep } from 'node:timers/promises'
  import { Kafka } from '@odradek/client'
  await using kafka = new Kafka({ brokers: '${brokers}' })
  const admin = kafka.admin()
  const until = async (group, holds) => {
    for (const endMs = Date.now() + ${WAIT_MS / 3}; !holds((await admin.describeConsumerGroups([group])).get(group).members); await sleep(100))
      if (Date.now() > endMs) throw new Error('never in group ' + group + ': ' + holds)
  }
  for (const count of [2, 3, 4]) {
    await admin.createPartitions({ growing: count })
    await until('growing', ([member]) => member?.assignment.length === count)
  }
  const frozen = spawn(process.execPath, ['--input-type=module', '-e', ${JSON.stringify(frozenMember(brokers))}], { stdio: ['ignore', 'pipe', 'ignore'] })
  try {
    await once(frozen.stdout, 'data', { signal: AbortSignal.timeout(${WAIT_MS / 3}) })
    frozen.kill('SIGSTOP')
    await until('frozen', (members) => members.length === 0)
  } finally {
    frozen.kill('SIGKILL')
  }
  await until('late', (members) => members.length === 0)`

/** Polls until the end of the test. */
function join(t: TestContext, options: KafkaOptions, own: ConsumerOptions & { groupId: string }) {
  const kafka = new Kafka(options)
  const consumer = kafka.consumer({ autoOffsetReset: 'earliest', enableAutoCommit: false, ...own })
  const member = { consumer, name: own.groupId, events: [] as string[] }
  const note = (event: string) => (partitions: readonly unknown[]) =>
    void (partitions.length > 0 && member.events.push(event))
  consumer.subscribe([own.groupId === 'growing' ? 'growing' : 'in'], {
    onLost: note('lost'),
    onRevoked: note('revoked')
  })
  let isEnded = false
  const polling = (async () => {
    while (!isEnded) for (const _ of await consumer.poll({ timeoutMs: 100 })) member.events.push('record')
  })().catch((error) => member.events.push(String(error)))
  t.after(async () => {
    isEnded = true
    await polling
    await kafka.close()
  })
  return member
}

describe('a blocked event loop', { skip: withoutKafka(), timeout: 240_000 }, () => {
  test('costs no session before max.poll.interval.ms, with any protocol and security, and a frozen process loses its own', async (t) => {
    const listeners = {
      SSL: { port: await freePort(), protocol: 'SSL' },
      SASL_SSL: { port: await freePort(), protocol: 'SASL_SSL' }
    }
    const broker = await startBroker({ listeners, overrides })
    try {
      await blockMembers(t, broker.bootstrapServers, listeners)
    } finally {
      t.after(() => broker[Symbol.asyncDispose]())
    }
  })
})

async function blockMembers(t: TestContext, brokers: string, listeners: Record<string, { port: number }>) {
  await using kafka = new Kafka({ brokers })
  const admin = kafka.admin()
  await admin.createTopics(['in', 'growing', 'trigger', 'out'].map((name) => ({ name, numPartitions: 1 })))
  await admin.alterUserScramCredentials([{ user: 'ann', mechanism: 'SCRAM-SHA-256', upsert: { password: 'secret' } }])
  for (const name of ['in', 'growing']) await kafka.producer().send(name, { value: 'v' })
  const tls = { ca: certificates.authority.cert }
  const sasl = { mechanism: 'scram-sha-256', username: 'ann', password: 'secret' } as const
  const secure = { brokers: `localhost:${listeners.SASL_SSL.port}`, tls, sasl }
  await eventually(async () => {
    await using probe = new Kafka(secure)
    await probe.admin().describeCluster()
  }, WAIT_MS)
  const members = [
    join(t, { brokers }, { groupId: 'classic', ...classic }),
    join(t, { brokers }, { groupId: 'growing', groupProtocol: 'consumer', requestTimeoutMs: 5000 }),
    join(t, { brokers: `localhost:${listeners.SSL.port}`, tls }, { groupId: 'tls', groupProtocol: 'consumer' }),
    join(t, secure, { groupId: 'sasl', ...classic })
  ]
  const late = join(t, { brokers }, { groupId: 'late', groupProtocol: 'consumer', maxPollIntervalMs: 2000 })
  const hasRecord = ({ events }: typeof late): boolean => events.includes('record')
  await eventually(() => assert.ok([...members, late].every(hasRecord)), WAIT_MS)

  let calls = 0
  const block = (): void => {
    if (++calls > 1) return
    const flags = ['--input-type=module', '-e', meanwhile(brokers)]
    execFileSync(process.execPath, flags, { cwd: import.meta.dirname, timeout: 2 * WAIT_MS })
  }
  const builder = new StreamsBuilder()
  builder.stream('trigger', text).peek(block).to('out', text)
  await kafka.producer().send('trigger', { key: 'k', value: 'v' })
  await using streams = new KafkaStreams(builder.build(), {
    applicationId: 'app',
    brokers,
    groupProtocol: 'streams',
    processingGuarantee: 'exactly_once_v2'
  })
  await streams.start()
  const reader = kafka.consumer({ isolationLevel: 'read_committed', autoOffsetReset: 'earliest' })
  reader.assign([{ topic: 'out', partition: 0 }])
  while ((await reader.poll({ timeoutMs: 100 })).count === 0) assert.ifError(streams.error)
  assert.equal(calls, 1)

  await eventually(() => assert.equal(members[1].consumer.assignment().length, 4), WAIT_MS)
  for (const { consumer, name, events } of members) {
    await consumer.commitSync()
    assert.deepEqual(events, ['record'], name)
  }
  await eventually(() => assert.ok(late.events.includes('lost')), WAIT_MS)
}
