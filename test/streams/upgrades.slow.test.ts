// Random deployments with stores on disk, which cannot run in virtual time, and the reset tool on real applications.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { Kafka } from '@odradek/client'
import { KafkaStreams, StreamsBuilder } from '@odradek/streams'
import { startKafka } from 'odradek'
import { Deployments, type Environment } from '../../packages/libraries/streams/test/upgrade/deployments.ts'
import { main as reset } from '../../packages/programs/cli/src/commands/kafka-streams-application-reset.ts'
import { memoryIo } from '../../packages/programs/cli/test/support/memory-io.ts'

for (const seed of [1, 2])
  test(`a changed topology is refused, or continues every count on disk (seed ${seed})`, {
    timeout: 240_000
  }, async (t) => {
    const folder = mkdtempSync(join(tmpdir(), 'odradek-upgrades-'))
    t.after(() => rmSync(folder, { recursive: true, force: true }))
    await using broker = await startKafka()
    const brokers = broker.bootstrapServers
    await using kafka = new Kafka({ brokers })
    const environment: Environment = {
      kafka,
      timestamp: Date.now(),
      instance: (machine, topology, options) =>
        new KafkaStreams(topology, { ...options, brokers, logger: {}, stateDir: join(folder, String(machine)) }),
      async until(isDone) {
        while (!(await isDone())) t.signal.throwIfAborted()
      }
    }
    await new Deployments(environment, seed).run(8)
  })

test('a reset deletes its own topics and description, and keeps those of stopped applications', async () => {
  await using broker = await startKafka()
  const brokers = broker.bootstrapServers
  await using kafka = new Kafka({ brokers })
  const admin = kafka.admin()
  // The application `app-old` has neither a description nor a group.
  await admin.createTopics(['in', 'app-old-n-changelog'])
  for (const [applicationId, store] of [
    ['app', 'v2-totals'],
    ['app-v2', 'n']
  ]) {
    const builder = new StreamsBuilder()
    builder.table('in', { store })
    await using streams = new KafkaStreams(builder.build(), { applicationId, brokers })
    await streams.start()
  }

  const io = memoryIo()
  assert.equal(await reset(['--bootstrap-server', brokers, '--application-id', 'app'], io), 0)
  assert.equal(io.stderr(), '')
  const remaining = [...(await admin.listTopics()).keys()].sort()
  assert.deepEqual(remaining, ['app-old-n-changelog', 'app-v2-n-changelog', 'app-v2-odradek-topology', 'in'])
})
