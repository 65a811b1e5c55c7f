import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { string, topic } from '@odradek/client'
import { Kafka } from '@odradek/queue'
import { freePort } from '@odradek/server/free-port'
import { KafkaStreams, StreamsBuilder } from '@odradek/streams'
import type { Logger } from '@odradek/world'
import { beginKafka, type EmbeddedKafka, type StartKafkaOptions, startKafka } from '../src/start-kafka.ts'

const file = join(import.meta.dirname, 'fixtures/secured.yaml')
const config = { 'offsets.topic.num.partitions': 1, 'share.coordinator.state.topic.num.partitions': 1 }

function secured(options: StartKafkaOptions = {}) {
  const warnings: string[] = []
  const isEnabled = (level: string) => level === 'WARN' || level === 'ERROR'
  const logger: Logger = { isEnabled, log: (level, _, message) => void (isEnabled(level) && warnings.push(message)) }
  return { warnings, options: { apply: [file], secure: true, config, logger, ...options } }
}

async function readFirst(broker: EmbeddedKafka, groupId: string): Promise<string | undefined> {
  await using kafka = new Kafka(broker.clientOptions('CN=audit'))
  for await (const { value } of kafka.consumer({ groupId, autoOffsetReset: 'earliest' }).stream('orders')) {
    return String(value)
  }
  return undefined
}

test('a missing permission is denied, and the logged line grants it', async (t) => {
  const { warnings, options } = secured()
  await using broker = await startKafka(options)
  await assert.rejects(readFirst(broker, 'no: #1'), { code: 'GROUP_AUTHORIZATION_FAILED' })
  await assert.rejects(readFirst(broker, 'no: #1'), { code: 'GROUP_AUTHORIZATION_FAILED' })
  await assert.rejects(readFirst(broker, 'closed'), { code: 'GROUP_AUTHORIZATION_FAILED' })
  assert.equal(warnings.length, 2, warnings.join('\n'))
  assert.match(warnings[0], /secured\.yaml:24:\n.*\n {2}$/)
  assert.match(warnings[1], /^A deny rule/)

  const folder = mkdtempSync(join(tmpdir(), 'secured-'))
  t.after(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, 'fixed.yaml'), `${readFileSync(file, 'utf8')}    ${warnings[0].split('\n')[1]}\n`)
  await using fixed = await startKafka({ ...options, apply: [folder] })
  await using shop = new Kafka(fixed.clientOptions('shop'))
  await shop.producer().send('orders', { value: 'tea' })
  // The deny rule for another host must not apply here.
  assert.equal(await readFirst(fixed, 'no: #1'), 'tea')
})

test('useKafka adds the line to each failure, and fails no test itself', () => {
  const args = ['--test', '--test-reporter=spec', join(import.meta.dirname, 'fixtures/denied-tests.ts')]
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined }
  const { stdout } = spawnSync(process.execPath, args, { env, encoding: 'utf8', timeout: 120_000 })
  const [log, ...failures] = stdout.split(/^test at /m)

  assert.match(log, /✔ expects a denial/)
  assert.match(log, /# to consume\n/)
  assert.equal(failures.length, 2, stdout)
  assert.match(failures[0], /no receipt.*name: "receipts" }, operations: \[Write] }/s)
  assert.match(failures[1], /timed out.*name: "receipts" }, operations: \[Write] }/s)
})

test('Streams reports an input or a global table that it may not see, and the broker logs the lines', async () => {
  const { warnings, options } = secured({ topics: ['hidden', 'rates'] })
  await using broker = await startKafka(options)
  const builder = new StreamsBuilder()
  builder.stream(topic('hidden', { key: string(), value: string() })).foreach(() => {})
  builder.globalTable(topic('rates', { key: string(), value: string() }))
  const stateDir = mkdtempSync(join(tmpdir(), 'secured-'))
  const login = broker.clientOptions('shop')
  const streams = new KafkaStreams(builder.build(), {
    ...login,
    applicationId: 'count',
    stateDir,
    logger: options.logger
  })

  try {
    // Programs of 0.9 retry on this code until their input and its ACLs have been created.
    const code = 'UNKNOWN_TOPIC_OR_PARTITION'
    await assert.rejects(streams.start(), { code, reason: 'PERMISSION_MISSING', message: /Read on hidden, rates/ })
    for (const name of ['hidden', 'rates']) assert.ok(warnings.join().includes(`"${name}" }, operations: [Read]`), name)
  } finally {
    await streams.close()
    rmSync(stateDir, { recursive: true })
  }
})

test('a denied worker gets a role, which is enough to process a job', async (t) => {
  const { warnings, options } = secured()
  const processOne = async (apply: string) => {
    await using broker = await startKafka({ ...options, apply: [apply] })
    await using superuser = new Kafka(broker.clientOptions('superuser'))
    await superuser.queue('print').add({})
    await using shop = new Kafka(broker.clientOptions('shop'))
    await new Promise(
      (resolve, reject) =>
        void shop
          .queue('print')
          .work(() => resolve(undefined))
          .catch(reject)
    )
  }
  await assert.rejects(processOne(file), { code: 'TOPIC_AUTHORIZATION_FAILED' })

  const folder = mkdtempSync(join(tmpdir(), 'secured-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const line = /- \{ role: queue-worker.*/.exec(warnings.join('\n'))?.[0]
  writeFileSync(join(folder, 'fixed.yaml'), readFileSync(file, 'utf8').replace('roles:', `roles:\n      ${line}`))
  await processOne(folder)
})

test('a client that connects during startup waits for its user, and a role causes no warning', async () => {
  const { warnings, options } = secured()
  const { kafka, started } = beginKafka(options, await freePort('127.0.0.1', 1))
  await using broker = kafka
  const logger = { isEnabled: () => false, log() {} }
  await using shop = new Kafka({
    ...broker.clientOptions('shop'),
    reconnectBackoffMs: 1,
    reconnectBackoffMaxMs: 1,
    logger
  })
  await Promise.all([shop.producer().send('orders', { value: 'early' }), started])

  await using superuser = new Kafka(broker.clientOptions('superuser'))
  await superuser.queue('mail').add({})
  await shop.admin().createTopics([{ name: 'orders' }], { ifNotExists: true })
  await shop.queue('mail').add({})
  await new Promise((resolve) => void shop.queue('mail').work(() => resolve(undefined)))
  assert.deepEqual(warnings, [])
})

test('three secured brokers keep their faults, clock, restarts and services', async () => {
  await using broker = await startKafka(secured({ brokers: 3, schemaRegistry: true, http: true }).options)
  await using shop = new Kafka(broker.clientProperties('shop'))
  const producer = shop.producer()
  const lost = broker.inject('Produce', { close: 'after', times: 1 })
  assert.equal((await producer.send('orders', { value: 'a' })).offset, 0)
  assert.equal(lost.count, 1)

  await broker.clock.advance(1000)
  await broker.brokers[1].stop()
  await broker.brokers[1].start()
  assert.equal((await producer.send('orders', { value: 'b' })).offset, 1)

  const { username, password } = broker.clientOptions('shop').sasl
  const headers = { authorization: `Basic ${btoa(`${username}:${password}`)}` }
  for (const url of [`${broker.schemaRegistryUrl}/subjects`, `${broker.httpUrl}/topics`]) {
    assert.deepEqual([(await fetch(url)).status, (await fetch(url, { headers })).status], [401, 200], url)
  }
})

test('the files cannot declare the superuser', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'secured-'))
  t.after(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, 'users.yaml'), readFileSync(file, 'utf8').replace('name: shop', 'name: superuser'))
  const started = startKafka({ apply: [folder], secure: true }).then((broker) => broker.close())
  await assert.rejects(started, { code: 'CONFIG_INVALID', message: /reserves the user superuser/ })
})

test('there is no login for an unknown user, or without the option', async () => {
  await using open = await startKafka()
  assert.throws(() => open.clientOptions('shop'), { code: 'CONFIG_INVALID' })
  await using broker = await startKafka({ secure: true })
  assert.throws(() => broker.clientOptions('shop'), { code: 'CONFIG_INVALID' })
})
