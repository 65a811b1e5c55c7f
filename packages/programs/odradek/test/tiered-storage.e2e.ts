import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { eventually } from '@odradek/testkit'
import { startConsole } from '@odradek/testkit/console'
import type { CommandIo } from '../src/commands/support/io.ts'
import { Kafka, startKafka } from '../src/index.ts'
import { main } from '../src/main.ts'

const QUICK = {
  'remote.log.manager.task.interval.ms': 1000,
  'log.retention.check.interval.ms': 1000,
  'log.initial.task.delay.ms': 0,
  'rlmm.config.remote.log.metadata.topic.num.partitions': 1
}

async function odradek(...args: readonly string[]): Promise<Record<string, unknown>[]> {
  const out: string[] = []
  const io = { out: (text: string) => out.push(text), err: assert.fail, cwd: '/', env: {} }
  await main([...args, '--output', 'json'], io as unknown as CommandIo)
  return out
    .join('')
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line))
}

test('the console and the commands explain why tiered storage is held up, and show the sizes when it works again', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-tier-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const tier = join(folder, 'store')
  writeFileSync(tier, 'not a folder')
  await using kafka = await startKafka({
    tier,
    topics: [
      { name: 'ledger', config: { 'local.retention.ms': 1 } },
      { name: 'plain', config: { 'remote.storage.enable': false } },
      { name: 'compacted', config: { 'cleanup.policy': 'compact,delete' } },
      '_internal'
    ],
    config: QUICK,
    logLevel: 'OFF'
  })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  await using shown = await startConsole(client)
  const describe = async (topic: string) =>
    (await odradek('topic', 'describe', topic, '--brokers', kafka.bootstrapServers))[0]
  const afterTime = (check: (partition: Record<string, unknown>) => void) =>
    eventually(async () => {
      await kafka.clock.advance(2000)
      check((await shown.api('/topics/ledger')).partitions[0])
    })
  const findExamples = async (name: string) =>
    (await odradek('doctor', '--brokers', kafka.bootstrapServers)).find(({ check }) => check === name)?.examples
  await eventually(async () =>
    assert.match(String(await findExamples('remote-store-unusable')), /^broker 1: .*store fails with E/)
  )
  await client.producer().send('ledger', { value: 'one' })

  await afterTime(({ heldUp }) => assert.match(String(heldUp), /store fails with E/))
  const { localBytes, remoteBytes } = await describe('ledger')
  assert.deepEqual([localBytes, remoteBytes], [71, 0])
  assert.match(await shown.page('/topics/ledger'), /Tiered storage is held up.*store fails with E/)
  assert.match(String(await findExamples('tiered-storage-held-up')), /^ledger-0 since .*store fails with E/)

  rmSync(tier)
  await afterTime(({ heldUp, bytes }) => assert.deepEqual([heldUp ?? null, bytes], [null, 0]))
  assert.partialDeepStrictEqual(await describe('ledger'), { records: 1, localBytes: 0, remoteBytes: 71 })
  assert.match(await shown.page('/topics/ledger'), /^(?!.*held up).*Remote size/s)
  const off = { name: 'remote.storage.enable', value: 'false' }
  assert.match(await shown.submit('/topics/ledger/settings', off), /up to 1 record will be deleted/)
  assert.doesNotMatch(await shown.page('/topics/plain'), /Remote size/)
  for (const topic of ['plain', 'compacted', '_internal']) assert.ok(!('remoteBytes' in (await describe(topic))), topic)
  await eventually(async () => {
    await kafka.clock.advance(2000)
    assert.equal(await findExamples('remote-store-unusable'), undefined)
  })
})

test('the doctor reports remote records without a copy until they are given up', async (t) => {
  const tier = mkdtempSync(join(tmpdir(), 'odradek-tier-'))
  t.after(() => rmSync(tier, { recursive: true }))
  const topics = [{ name: 'ledger', config: { 'local.retention.ms': 1 } }]
  await using kafka = await startKafka({ tier, topics, config: QUICK, logLevel: 'OFF' })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  const brokers = ['--brokers', kafka.bootstrapServers]
  const find = async (...flags: string[]) =>
    (await odradek('doctor', ...flags, ...brokers)).find(({ check }) => check === 'remote-records-unreadable')
  await client.producer().send('ledger', { value: 'one' })
  await eventually(async () => {
    await kafka.clock.advance(2000)
    assert.partialDeepStrictEqual(await odradek('topic', 'describe', 'ledger', ...brokers), [{ localBytes: 0 }])
  })
  assert.equal(await find(), undefined)

  for (const name of readdirSync(tier, { recursive: true, encoding: 'utf8' }))
    if (name.endsWith('.log')) rmSync(join(tier, name))
  const finding = await find('--scrub')
  assert.deepEqual(finding?.examples, ['ledger-0:0-0'])
  assert.match(String(finding?.advice), /odradek doctor --give-up ledger-0:0-0$/)
  assert.equal(await find('--give-up', 'ledger-0:0-0'), undefined)
  await client.producer().send('ledger', { value: 'two' })
  const consumer = client.consumer({ autoOffsetReset: 'earliest' })
  consumer.assign([{ topic: 'ledger', partition: 0 }])
  await eventually(async () =>
    assert.deepEqual(
      Array.from(await consumer.poll({ timeoutMs: 200 }), ({ offset }) => offset),
      [1]
    )
  )
})
