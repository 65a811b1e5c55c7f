// A healthy cluster with unusual but correct clients has no findings, no notes in the console, and no alerts. The alert
// rules run on the series that this cluster has produced.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { string, topic } from '@odradek/client'
import { examineCluster, listReaders, readCluster } from '@odradek/operations'
import { KafkaStreams, StreamsBuilder } from '@odradek/streams'
import { stringify } from 'yaml'
import { type Site, scenario } from '../../packages/services/operations/test/support/site.ts'
import { FILES, skipWithout } from '../deploy/prometheus-server.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
/** Longer than the slowest alert needs. */
const MINUTES = 32
const CHECKED_MINUTES = [1, 7, 12, 18, 25, 31]
const RULES_FILE = join(FILES, 'alerts.yml')
const PATIENT = {
  fetchMaxWaitMs: 20_000,
  heartbeatIntervalMs: 14_000,
  groupProtocol: 'classic',
  autoOffsetReset: 'earliest',
  enableAutoCommit: false
} as const
const settings = {
  'odradek.metrics.listener': '0.0.0.0:9404',
  // Fewer idle requests keep half an hour cheap.
  'metadata.max.idle.interval.ms': '0',
  'broker.heartbeat.interval.ms': '10000',
  'broker.session.timeout.ms': '60000',
  'replica.lag.time.max.ms': '60000',
  'transaction.max.timeout.ms': String(30 * MINUTE_MS),
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1'
}

/** What the clients do in each minute. */
type Step = (minute: number) => Promise<unknown>

/** A member that takes `count` records a minute, and commits the offset after the last one, as Sarama does. */
async function consume({ kafka }: Site, name: string, { count = 500, commitMinutes = 1 } = {}): Promise<Step> {
  const consumer = kafka.consumer({
    ...PATIENT,
    groupId: name,
    maxPollRecords: count,
    isolationLevel: 'read_committed'
  })
  consumer.subscribe([name])
  while (consumer.assignment().length === 0) await consumer.poll(100)
  consumer.seek({ topic: name, partition: 0 }, 0)

  let offset = 0
  return async (minute) => {
    for (const record of await consumer.poll(200)) offset = record.offset + 1
    if (minute % commitMinutes === 0) await consumer.commitSync([{ topic: name, partition: 0, offset }])
  }
}

async function startClients(site: Site): Promise<Step[]> {
  const { kafka, cluster } = site
  const { admin, producer, world } = site.clients
  const now = () => Math.floor(world.clock.now())
  const old = (count: number) => Array.from({ length: count }, () => ({ value: 'old', timestamp: now() - 9 * HOUR_MS }))
  await admin.createTopics([
    ...['backfill', 'sparse', 'rare', 'long', 'idle'].map((name) => ({ name, numPartitions: 1 })),
    { name: 'delayed', numPartitions: 1, configs: { 'odradek.deliver.at.enable': 'true' } }
  ])
  const steps: Step[] = []
  for (const name of ['backfill', 'sparse', 'long', 'delayed'])
    steps.push(await consume(site, name, { count: 10, commitMinutes: name === 'backfill' ? 4 : 1 }))
  const rare = await consume(site, 'rare', { commitMinutes: 9 })

  await producer.sendBatch('backfill', old(1000))
  steps.push(rare, (minute) => producer.sendBatch('rare', old(minute < 9 ? 0 : 2)))
  // A record with an old timestamp arrives just before a checkup, long after the previous one.
  steps.push((minute) => producer.sendBatch('sparse', old(minute === 12 ? 3 : 0)))

  const deliverAt = String(now() + 24 * HOUR_MS)
  steps.push(async (minute) => {
    for (let n = 0; n < 5; n++) await producer.send('delayed', { value: 'later', headers: { deliverAt } })
    if (minute === 0 || minute === MINUTES - 1) await producer.send('delayed', { value: 'due' })
  })

  const writer = kafka.producer({ transactionalId: 'long', transactionTimeoutMs: 30 * MINUTE_MS })
  await writer.initTransactions()
  writer.beginTransaction()
  await writer.sendBatch('long', old(3))
  steps.push(async (minute) => minute === 25 && (await writer.commitTransaction()))

  const queue = kafka.queue('mail')
  await queue.setUp()
  await queue.pause()
  await queue.addMany([1, 2, 3].map((value) => ({ value })))
  void queue.work(() => {})

  const once = kafka.producer({ transactionalId: 'once' })
  await once.transaction((transaction) => transaction.sendBatch('idle', old(2)))
  const builder = new StreamsBuilder()
  builder.stream(topic('idle', { key: string(), value: string() })).peek(() => {})
  const streamsWorld = cluster.sim.node('streams').world
  await new KafkaStreams(builder.build(), {
    applicationId: 'idle',
    brokers: 'broker1:9092',
    world: streamsWorld,
    'poll.ms': 20_000
  }).start()
  return steps
}

/** The samples by series, with the label that the rules select. */
async function scrape(site: Site): Promise<Map<string, string>> {
  const samples = (await site.scrape(1)).matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)
  return new Map(Array.from(samples, ([, name, labels = '', value]) => [`${name}{kafka_cluster="a",${labels}}`, value]))
}

const scrapes: Map<string, string>[] = []

scenario(
  'the doctor and the console are quiet beside unusual but correct clients',
  { brokers: 1, isCombined: true, settings, maxVirtualMs: HOUR_MS },
  async (site) => {
    const { clients } = site
    const steps = await startClients(site)
    const noise: string[] = []
    scrapes.length = 0

    for (let minute = 0; minute < MINUTES; minute++) {
      const passing = site.pass(MINUTE_MS)
      for (const step of steps) await step(minute)
      scrapes.push(await scrape(site))

      if (CHECKED_MINUTES.includes(minute)) {
        const { findings, unknown } = await examineCluster(clients)
        const { problems } = await readCluster(clients, { isFresh: true })
        const stuck = (await clients.lags.read(clients)).flatMap((group) => group.stuck)
        const named = [...findings, ...problems].map(({ check, examples }) => `${check} ${examples}`)
        noise.push(...[...named, ...unknown.map(({ why }) => why), ...stuck].map((what) => `${minute}: ${what}`))
      }
      await passing
    }
    assert.deepEqual(noise, [])

    // The last due record follows 155 delayed ones, and is still unread.
    const series = 'kafka_consumergroup_lag_sum{kafka_cluster="a",consumergroup="delayed",topic="delayed"}'
    assert.deepEqual([scrapes[20].get(series), scrapes[MINUTES - 1].get(series)], ['0', '1'])
    assert.equal((await listReaders(clients, 'delayed'))[0].lag, 1)
    assert.equal((await clients.admin.describeGroupLag('delayed')).lag, 1)
  }
)

test('no alert fires on the metrics of that cluster', { skip: skipWithout('promtool') }, (t) => {
  assert.equal(scrapes.length, MINUTES)
  const rules = readFileSync(RULES_FILE, 'utf8')
  const names = [...new Set(scrapes.flatMap((one) => [...one.keys()]))]
  const input_series = names
    .filter((series) => rules.includes(series.slice(0, series.indexOf('{') + 1)))
    .map((series) => ({ series, values: scrapes.map((one) => one.get(series) ?? '_').join(' ') }))
  const promql_expr_test = scrapes.map((_, minute) => ({
    expr: 'count by (alertname, consumergroup) (ALERTS{alertstate="firing"})',
    eval_time: `${minute}m`,
    exp_samples: []
  }))

  const folder = mkdtempSync(join(tmpdir(), 'odradek-quiet-'))
  t.after(() => rmSync(folder, { recursive: true, force: true }))
  const file = join(folder, 'tests.yml')
  const tests = [{ interval: '1m', input_series, promql_expr_test }]
  writeFileSync(file, stringify({ rule_files: [RULES_FILE], evaluation_interval: '1m', tests }))
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' })
  assert.equal(status, 0, stdout + stderr)
})
