// What the leader's erasure leaves in the files of each replica.
import assert from 'node:assert/strict'
import { mkdtempDisposableSync, readdirSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { eventually } from '@odradek/testkit'
import { Kafka, startKafka } from 'odradek'

const TOPIC = 'mail.jobs.failed'

/** The number of replicas whose files contain the string. */
function countReplicas(root: string, text: string): number {
  const files = readdirSync(root, { recursive: true, withFileTypes: true })
  const segments = files.filter((file) => file.isFile() && file.parentPath.endsWith(`${TOPIC}-0`))
  const found = segments.filter(({ parentPath, name }) => readFileSync(join(parentPath, name)).includes(text))
  return new Set(found.map(({ parentPath }) => parentPath)).size
}

test('each replica deletes the full segment of a removed job, after its caller has gone', async () => {
  using root = mkdtempDisposableSync(join(tmpdir(), 'odradek-failed-'))
  const config = { 'default.replication.factor': 3, 'log.retention.check.interval.ms': 1000 }
  await using cluster = await startKafka({ brokers: 3, dataDir: root.path, config, logLevel: 'OFF' })
  {
    await using kafka = new Kafka({ brokers: cluster.bootstrapServers, logger: {} })
    const queue = kafka.queue('mail')
    await queue.setUp()
    const ops = [
      { name: 'segment.bytes', value: String(2 ** 20) },
      { name: 'file.delete.delay.ms', value: '0' }
    ]
    await kafka.admin().incrementalAlterConfigs([{ type: 'TOPIC', name: TOPIC, ops }])

    const producer = kafka.producer({ compressionType: 'none' })
    for (const value of ['the older job', 'the removed job'.padEnd(600_000), 'the newer job'.padEnd(600_000)]) {
      await producer.send(TOPIC, { value: JSON.stringify(value) })
    }
    await eventually(() => assert.equal(countReplicas(root.path, 'the removed job'), 3), 10_000)
    assert.equal(await queue.removeFailed([(await queue.listFailed())[1].id]), 1)
  }

  await eventually(async () => {
    await cluster.clock.advance(5000)
    assert.equal(countReplicas(root.path, 'the removed job'), 0)
  }, 60_000)
  assert.equal(countReplicas(root.path, 'the older job'), 3)
  assert.equal(countReplicas(root.path, 'the newer job'), 3)
})
