// odradek doctor against a broker whose real files are damaged.
import assert from 'node:assert/strict'
import { globSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { Kafka } from '@odradek/client'
import { partial } from '@odradek/testkit/partial'
import type { CommandIo } from '../src/commands/support/io.ts'
import { startKafka } from '../src/index.ts'
import { main } from '../src/main.ts'

async function doctor(...args: readonly string[]): Promise<string> {
  const out: string[] = []
  const write = (text: string) => out.push(text)
  const code = await main(
    ['doctor', '-o', 'text', ...args],
    partial<CommandIo>({
      out: write,
      err: write,
      cwd: '/',
      env: {}
    })
  )
  return `${code} ${out.join('')}`
}

test('the doctor finds damaged records at once, and gives up only those that it has named', {
  timeout: 120_000
}, async (context) => {
  const dataDir = mkdtempSync(join(tmpdir(), 'odradek-damage-'))
  context.after(() => rmSync(dataDir, { recursive: true, force: true }))
  await using kafka = await startKafka({ dataDir })
  const lines: string[] = []
  const logger = { isEnabled: () => true, log: (...parts: unknown[]) => void lines.push(parts.join(' ')) }
  await using client = new Kafka({ brokers: kafka.bootstrapServers, logger })
  await client.admin().createTopics([{ name: 'orders', configs: { 'segment.bytes': 1 << 20 } }])
  const producer = client.producer()
  for (let count = 0; count < 7; count++) await producer.send('orders', { value: Buffer.alloc(400_000) })
  const cluster = ['--brokers', kafka.bootstrapServers]
  assert.doesNotMatch(await doctor(...cluster, '--scrub'), /damaged|Not checked/)

  const [first, , third] = globSync(`${dataDir}/**/orders-0/*.log`).sort()
  writeFileSync(first, readFileSync(first).fill(1, 500_000, 500_001), { flag: 'r+' })
  truncateSync(third)
  assert.match(await doctor(dataDir), /^2 .*from offset 1 to 1\n.*from offset 4 to 5\n/s)
  assert.match(await doctor(...cluster, '--scrub'), /^2 .*odradek doctor --give-up orders-0:1-1,orders-0:4-5\n/s)
  const stuck = client.consumer()
  stuck.assign([{ topic: 'orders', partition: 0 }])
  stuck.seek({ topic: 'orders', partition: 0 }, 4)
  while (!lines.some((line) => line.includes('fails to read orders-0 at offset 4 with CORRUPT_MESSAGE'))) {
    context.signal.throwIfAborted()
    await stuck.poll({ timeoutMs: 200 })
  }
  await stuck.close()
  assert.match(await doctor(...cluster, '--give-up', 'orders-0:0-6'), /No broker reports orders-0:0-6/)
  assert.doesNotMatch(
    await doctor(...cluster, '--give-up', 'orders-0:1-1,orders-0:4-5', '--scrub'),
    /damaged|Not checked/
  )

  const consumer = client.consumer({ autoOffsetReset: 'earliest' })
  consumer.assign([{ topic: 'orders', partition: 0 }])
  const offsets: number[] = []
  while (offsets.at(-1) !== 6) for (const { offset } of await consumer.poll({ timeoutMs: 200 })) offsets.push(offset)
  assert.deepEqual(offsets, [0, 2, 3, 6])
})

test('a scrub names the brokers that it has repaired, and does not report them as out of sync', {
  timeout: 120_000
}, async (context) => {
  const dataDir = mkdtempSync(join(tmpdir(), 'odradek-damage-'))
  context.after(() => rmSync(dataDir, { recursive: true, force: true }))
  await using kafka = await startKafka({ dataDir, brokers: 3 })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  await client.admin().createTopics([{ name: 'orders', configs: { 'segment.bytes': 1 << 20 } }])
  const producer = client.producer()
  for (let count = 0; count < 5; count++) await producer.send('orders', { value: Buffer.alloc(400_000) })
  for (const path of globSync(`${dataDir}/**/orders-0/${'0'.repeat(20)}.log`)
    .sort()
    .slice(1))
    writeFileSync(path, readFileSync(path).fill(1, 500_000, 500_001), { flag: 'r+' })
  const scrub = () => doctor('--brokers', kafka.bootstrapServers, '--scrub')
  const report = await scrub()
  assert.deepEqual(report.match(/\d(?= has repaired)/g)?.sort(), ['2', '3'])
  assert.doesNotMatch(report, /in sync/)
  assert.doesNotMatch(await scrub(), /repaired/)
})
