import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka, startKafka } from '../../src/index.ts'
import { runCommand } from '../support/run-command.ts'

test("produce sends a line that its topic allows, in order, and respects the topic's limit and the user's", async () => {
  await using cluster = await startKafka({ logLevel: 'OFF' })
  await using kafka = new Kafka({ brokers: cluster.bootstrapServers })
  await kafka.admin().createTopics([
    { name: 'scans', numPartitions: 1, configs: { 'max.message.bytes': '5000000' } },
    { name: 'small', numPartitions: 1 }
  ])
  const input = `first\n${'x'.repeat(1_600_000)}\nlast\n`
  const run = (...args: string[]) => runCommand([...args, '-b', cluster.bootstrapServers], { input })

  assert.equal((await run('produce', 'scans')).code, 0)
  const { text } = await run('consume', 'scans', '--from-beginning', '-e', '-f', '%v\\n')
  assert.equal(text.replace(/x{1600000}/, 'large'), 'first\nlarge\nlast\n')
  assert.match((await run('produce', 'small')).text, /1 record sent, 1 failed/)
  assert.match((await run('produce', 'scans', '-X', 'max.request.size=1100000')).text, /max.request.size=1100000/)
})
