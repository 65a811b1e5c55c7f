// The secured, tiered cluster of the manual loses a zone, its quorum and everything, while librdkafka writes and reads.
import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { eventually } from '@odradek/testkit'
import { missingForHosts, type TestHost, TestNetwork } from '@odradek/testkit/hosts'
import { pythonWithClients, toolchain } from '../../support/toolchains.ts'
import { Reader, readBlocks, shell, stop } from './manual.ts'
import { LibrdkafkaLoad } from './programs.ts'

const ADMIN = '--command-config data-secure/admin.properties'
const SOON_TIERED = '--config segment.ms=3000 --config local.retention.ms=1000'

// The hosts inherit these, so that segments move to the store within seconds in place of minutes, and the survivor
// does not wait for a controller when it stops.
Object.assign(process.env, {
  KAFKA_CONTROLLED_SHUTDOWN_ENABLE: 'false',
  KAFKA_REMOTE_LOG_MANAGER_TASK_INTERVAL_MS: '2000',
  KAFKA_REMOTE_LOG_MANAGER_TASK_RETRY_BACKOFF_MAX_MS: '2000',
  KAFKA_LOG_RETENTION_CHECK_INTERVAL_MS: '2000'
})

function startLoad(laptop: TestHost, topic: string, broker: string): LibrdkafkaLoad {
  const admin = readFileSync(join(laptop.folder, 'data-secure/admin.properties'), 'utf8')

  return new LibrdkafkaLoad(laptop, topic, {
    'bootstrap.servers': broker,
    'security.protocol': 'SASL_SSL',
    'ssl.ca.location': join(laptop.folder, 'data-secure/ca.pem'),
    'sasl.mechanism': 'PLAIN',
    'sasl.username': 'admin',
    'sasl.password': /password="(.*)"/.exec(admin)?.[1] ?? assert.fail(),
    'message.timeout.ms': '0',
    'request.timeout.ms': '4000',
    'topic.metadata.refresh.interval.ms': '2000',
    'metadata.max.age.ms': '900000',
    log_level: '2'
  })
}

/** The number of records in each partition of `orders`, which must be 0, 1, 2, … at these offsets. */
async function countSequences(laptop: TestHost, broker: string): Promise<number[]> {
  const consume = `odradek consume orders --from-beginning -e -f '%p %o %v\\n' -b ${broker} ${ADMIN}`
  await shell(laptop, `(${consume} > records)`).result()
  const counts = [0, 0, 0]

  for (const line of readFileSync(join(laptop.folder, 'records'), 'utf8').trim().split('\n')) {
    const [partition, offset, value] = line.split(' ', 3).map(Number)
    assert.deepEqual({ offset, value }, { offset: counts[partition], value: counts[partition] })
    counts[partition]++
  }
  return counts
}

test('a cluster comes back from the loss of a zone, of its quorum and of everything', {
  skip: missingForHosts(),
  timeout: 900_000
}, async (t) => {
  if (toolchain(t, 'librdkafka', pythonWithClients) === undefined) return
  await using network = await TestNetwork.create()
  const reader = new Reader(network)

  await reader.follow(readBlocks('deploy/nodes', 'A cluster in three zones').flat())
  const laptop = reader.host('laptop')
  const odradek = (line: string) => shell(laptop, `odradek ${line} ${ADMIN}`).result()
  await odradek(`topic create orders -p 3 ${SOON_TIERED} -b kafka-3:9092`)

  // The load fails at the first record that is missing, doubled or out of order.
  const load = startLoad(laptop, 'orders', 'kafka-3:9092')
  await load.progress()

  await reader.lose('kafka-1')
  await load.progress()
  await reader.follow(readBlocks('recover/disasters', 'Replace a lost machine or zone').flat())
  await load.progress()

  const firstSegment = (data: string) => join(reader.host('kafka-3').folder, data, `orders-0/${'0'.repeat(20)}.log`)
  const isLocal = () => ['data', 'data-core-2'].map(firstSegment).some(existsSync)
  await eventually(() => assert.ok(!isLocal(), 'the first records are only in the store'), 120_000)

  const [diagnosis, ...recovery] = readBlocks('recover/disasters', 'Recover the quorum')
  await reader.lose('kafka-2', 'kafka-4')
  await reader.follow(diagnosis)
  await assert.rejects(odradek('node ls -b kafka-3:9092'), /lost its majority/)
  await assert.rejects(shell(reader.host('kafka-3'), 'odradek cluster recover --lost 1,2').result(), /stop it first/)
  await stop(reader.node('kafka-3'))
  await reader.follow(recovery.flat())
  await load.progress()
  assert.equal((await odradek('node ls -b kafka-3:9092')).match(/broker, voter","state":"running/g)?.length, 3)

  const [backup, restore] = readBlocks('recover/disasters', 'Restore the whole cluster')
  const acknowledged = await load.progress()
  await reader.follow(backup)
  await reader.lose('kafka-3', 'kafka-5', 'kafka-6')
  await load.abandon()
  await reader.follow(restore)

  for (const count of await countSequences(laptop, 'kafka-7:9092')) {
    assert.ok(count >= acknowledged, `${count} records are restored, and ${acknowledged} preceded the backup`)
  }

  await odradek('topic create payments -p 3 -b kafka-7:9092')
  const nextLoad = startLoad(laptop, 'payments', 'kafka-7:9092')
  await nextLoad.progress()
  await nextLoad.finish()
})
