import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { startKafka } from '../src/index.ts'

const program = `
  import { Kafka } from ${JSON.stringify(import.meta.resolve('@odradek/client'))}
  const kafka = new Kafka({ brokers: process.argv[1] })
  await kafka.producer().send('topic', { value: 'record' })
  for await (const { value } of kafka.consumer({ groupId: 'group', autoOffsetReset: 'earliest' }).stream('topic')) {
    console.log(String(value))
    break
  }
  await kafka.close()
`

test('a consumer that may start no thread reads, logs nothing about it, and lets its process end', async () => {
  await using broker = await startKafka({ topics: ['topic'] })
  const permissions = ['--permission', '--allow-fs-read=*', '--allow-net']
  const flags = [...permissions, '--no-warnings', '--input-type=module', '-e', program, broker.bootstrapServers]
  const { stdout, stderr } = await promisify(execFile)(process.execPath, flags, { timeout: 60_000 })
  assert.equal(stdout, 'record\n')
  assert.doesNotMatch(stderr, /thread|worker/i)
})
