// Records apache.ndjson: the metric names, types and labels of Apache Kafka 4.3.1's Connect worker, under JMX exporter
// 1.0.1 with Strimzi's rules for Connect and for MirrorMaker 2.
// Usage: node test/connect/metrics/record.ts STRIMZI/examples/metrics
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Kafka } from '@odradek/client'
import { eventually } from '@odradek/testkit'
import { startKafka } from 'odradek'
import { freePort } from '../../support/brokers.ts'
import { connectClassPath, jmxExporterJar, lightJava } from '../../support/toolchains.ts'

const WAIT_MS = 120_000
const RECORDED = /^kafka_connect_(connector|coordinator_assigned|mirror|sink|source|task|worker)|_records_lag$/

using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-metrics-'))
function write(name: string, text: string): string {
  writeFileSync(join(folder.path, name), text)
  return join(folder.path, name)
}

/** The exporter reloads its rules when the file changes. */
function useRules(example: string): string {
  const [, rules] = readFileSync(join(process.argv[2], example), 'utf8').split('metrics-config.yml: |\n')
  return write('rules.yml', rules)
}

await using west = await startKafka({ topics: ['orders'] })
await using east = await startKafka({ topics: ['in'] })
await using westKafka = new Kafka({ brokers: west.bootstrapServers })
await using eastKafka = new Kafka({ brokers: east.bootstrapServers })
await eastKafka.producer().sendBatch('in', [{ value: '1' }, { value: '{' }, { value: '3' }])
await westKafka.producer().sendBatch('orders', [{ value: 'a' }, { value: 'b' }, { value: 'c' }])

const [restPort, metricsPort] = [await freePort(), await freePort()]
const json = 'org.apache.kafka.connect.json.JsonConverter'
const settings = [
  `bootstrap.servers=${east.bootstrapServers}`,
  `listeners=http://127.0.0.1:${restPort}`,
  'group.id=workers',
  'plugin.discovery=service_load',
  'offset.flush.interval.ms=1000',
  ...['key', 'value'].flatMap((part) => [`${part}.converter=${json}`, `${part}.converter.schemas.enable=false`]),
  ...['config', 'offset', 'status'].flatMap((name) => [
    `${name}.storage.topic=${name}`,
    `${name}.storage.replication.factor=1`
  ])
]
const agent = `-javaagent:${jmxExporterJar()}=127.0.0.1:${metricsPort}:${useRules('kafka-connect-metrics.yaml')}`
const flags = [...lightJava, agent, '-Dorg.slf4j.simpleLogger.defaultLogLevel=error', '-cp', connectClassPath()]
const main = 'org.apache.kafka.connect.cli.ConnectDistributed'
using _worker = spawn('java', [...flags, main, write('worker.properties', settings.join('\n'))], { stdio: 'ignore' })

const bytes = 'org.apache.kafka.connect.converters.ByteArrayConverter'
const sink = { 'connector.class': 'FileStreamSink', topics: 'in', file: join(folder.path, 'out') }
const mirror = {
  'source.cluster.alias': 'west',
  'target.cluster.alias': 'east',
  'source.cluster.bootstrap.servers': west.bootstrapServers,
  'target.cluster.bootstrap.servers': east.bootstrapServers,
  'key.converter': bytes,
  'value.converter': bytes,
  'replication.factor': 1,
  'offset-syncs.topic.replication.factor': 1,
  'checkpoints.topic.replication.factor': 1,
  'emit.checkpoints.interval.seconds': 1,
  'sync.topic.acls.enabled': false
}
const connectors = {
  source: { 'connector.class': 'FileStreamSource', topic: 'lines', file: write('lines', 'a\nb\n') },
  tolerant: {
    ...sink,
    'errors.tolerance': 'all',
    'errors.deadletterqueue.topic.name': 'dead',
    'errors.deadletterqueue.topic.replication.factor': 1
  },
  strict: sink,
  'west->east.MirrorSourceConnector': { ...mirror, 'connector.class': 'MirrorSourceConnector' },
  'west->east.MirrorCheckpointConnector': { ...mirror, 'connector.class': 'MirrorCheckpointConnector' }
}
await westKafka.admin().alterConsumerGroupOffsets('readers', [{ topic: 'orders', partition: 0, offset: 3 }])
for (const [name, config] of Object.entries(connectors)) {
  const request = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: JSON.stringify(config) }
  const url = `http://127.0.0.1:${restPort}/connectors/${encodeURIComponent(name)}/config`
  await eventually(async () => assert.ok((await fetch(url, request)).ok, name), WAIT_MS)
}

const families = new Map<string, object>()
/** Waits for the expected series, and adds the families that no earlier scrape had. */
async function scrape(...expected: RegExp[]): Promise<void> {
  const text = await eventually(async () => {
    const found = await (await fetch(`http://127.0.0.1:${metricsPort}/metrics`)).text()
    for (const pattern of expected) assert.ok(pattern.test(found), String(pattern))
    return found
  }, WAIT_MS)

  for (const [, name, type, sample] of text.matchAll(/^# TYPE (\S+) (\w+)\n(.*)/gm)) {
    // The exporter adds `_objectname` when two attributes have matched the same rule.
    const names = Array.from(sample.matchAll(/(\w+)="(?:\\.|[^"\\])*"/g), ([, label]) => label)
    const labels = names.filter((label) => label !== '_objectname')
    if (RECORDED.test(name) && !families.has(name)) families.set(name, { name, type, labels })
  }
}
await scrape(/task_status.*status="failed"/, /produce_requests.*tolerant.* 1/, /records_lag.*orders/)
useRules('kafka-mirror-maker-2-metrics.yaml')
await scrape(/mirrorsourceconnector_record_count/, /checkpoint_latency_ms/)

const lines = Array.from(families.values(), (family) => `${JSON.stringify(family)}\n`)
writeFileSync(join(import.meta.dirname, 'apache.ndjson'), lines.toSorted().join(''))
