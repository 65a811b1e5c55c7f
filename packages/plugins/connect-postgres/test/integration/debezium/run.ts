// Runs the connectors of the scenario in a worker, and reads what they wrote.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Kafka } from '@odradek/client'
import { freePort } from '../../../../../../test/support/brokers.ts'
import { PASSWORD, soon, type TestDatabase } from '../../../../../../test/support/postgres/server.ts'
import { lightJava } from '../../../../../../test/support/toolchains.ts'
import { JSON_CONVERTERS } from '../../../../../services/connect/test/support/test-worker.ts'
import { readSinkSettings } from '../../../src/sink/sink-settings.ts'
import { readSourceSettings } from '../../../src/source-settings.ts'
import { SINKS, SOURCES } from './scenario.ts'

export interface Worker extends AsyncDisposable {
  request(method: string, path: string, body?: unknown): Promise<{ status: number; body?: unknown }>
}

interface Java {
  readonly classPath: string
  readonly plugins: string
}

export interface Written {
  readonly key: string | null
  readonly value: string | null
  readonly headers: readonly string[]
}

export async function startJavaWorker(
  { classPath, plugins }: Java,
  folder: string,
  bootstrapServers: string
): Promise<Worker> {
  const url = `http://127.0.0.1:${await freePort()}`
  const file = join(folder, 'java.properties')
  const settings = {
    ...JSON_CONVERTERS,
    // Our connectors keep a user's NULL by default, and Java's need this setting for it.
    'value.converter.replace.null.with.default': false,
    'bootstrap.servers': bootstrapServers,
    listeners: url,
    'plugin.path': plugins,
    'plugin.discovery': 'service_load',
    'offset.storage.file.filename': join(folder, 'java.offsets'),
    'offset.flush.interval.ms': 1000,
    // On a slow machine a request would otherwise be written twice, and a commit given up.
    'producer.enable.idempotence': true,
    'offset.flush.timeout.ms': 60_000
  }
  writeFileSync(
    file,
    Object.entries(settings).reduce((text, [name, value]) => `${text}${name}=${value}\n`, '')
  )
  const flags = ['-Xmx700m', ...lightJava, '-Duser.timezone=UTC']
  const quiet = '-Dorg.slf4j.simpleLogger.defaultLogLevel=error'
  const main = 'org.apache.kafka.connect.cli.ConnectStandalone'
  const child = spawn('java', [...flags, quiet, '-cp', classPath, main, file], { stdio: ['ignore', 'ignore', 'pipe'] })
  let log = ''
  child.stderr.on('data', (chunk) => {
    log = (log + chunk).slice(-5000)
  })
  const worker: Worker = {
    async request(method, path, body) {
      const headers = { 'content-type': 'application/json' }
      const response = await fetch(url + path, { method, headers, body: JSON.stringify(body) })
      return { status: response.status, body: await response.json() }
    },
    async [Symbol.asyncDispose]() {
      if (child.kill('SIGKILL')) await once(child, 'exit')
    }
  }
  try {
    await soon(async () => assert.equal((await fetch(`${url}/health`).catch(() => undefined))?.status, 200, log))
  } catch (error) {
    await worker[Symbol.asyncDispose]()
    throw error
  }
  return worker
}

async function create(worker: Worker, name: string, settings: Record<string, string>): Promise<void> {
  const { status, body } = await worker.request('PUT', `/connectors/${name}/config`, settings)
  assert.equal(status, 201, JSON.stringify(body))
}

/** Waits for `check`, unless a task fails first. */
export async function whileRunning(worker: Worker, check: () => Promise<void>): Promise<void> {
  const failure = await soon(async () => {
    const status = JSON.stringify((await worker.request('GET', '/connectors?expand=status')).body)
    return /"FAILED".*/.exec(status)?.[0].replace(/\\n\\t[^\\"]*/g, '') ?? (await check())
  })
  assert.equal(failure, undefined)
}

export async function startSources(
  worker: Worker,
  database: TestDatabase,
  side: string,
  brokers: string
): Promise<void> {
  const { 'schema.exclude.list': _, ...shared } = database.debezium
  // The CloudEventsConverter has its own JsonConverter, which does not get the worker's settings.
  const nulls = side === 'theirs' && { 'value.converter.json.replace.null.with.default': 'false' }
  const common = { ...shared, ...nulls, 'signal.kafka.bootstrap.servers': brokers }
  for (const [i, [prefix, own]] of Object.entries(SOURCES).entries())
    await create(worker, prefix, { ...common, 'topic.prefix': prefix, 'slot.name': `${side}_${i}`, ...own })
  const streams = `SELECT count(*) FROM pg_replication_slots JOIN pg_stat_replication ON pid = active_pid
    WHERE slot_name LIKE '${side}%' AND state = 'streaming'`
  await whileRunning(worker, async () => assert.equal(Number(await database.sql(streams)), Object.keys(SOURCES).length))
}

/** The sinks write to the tables of `schema`. */
export async function startSinks(worker: Worker, database: TestDatabase, schema: string, brokers: string) {
  for (const [name, own] of Object.entries(SINKS))
    await create(worker, `${schema}-${name}`, {
      'connector.class': 'io.debezium.connector.jdbc.JdbcSinkConnector',
      'connection.url': `${database.sink['connection.url']}?stringtype=unspecified`,
      'connection.username': 'postgres',
      'connection.password': PASSWORD,
      // Debezium's sink fails on the headers of a changed key when they are read as maps.
      'header.converter': 'org.apache.kafka.connect.storage.StringConverter',
      'connection.pool.min_size': '1',
      'collection.name.format': `${schema}.${name}_\${topic}`,
      'consumer.override.bootstrap.servers': brokers,
      ...own
    })
}

/** A partition other than the first has its number in its name. */
export async function readTopics(
  kafka: Kafka,
  pattern = /^(?!__consumer|signalled-signal)/
): Promise<Record<string, Written[]>> {
  await using admin = kafka.admin()
  await using consumer = kafka.consumer({ 'auto.offset.reset': 'earliest' })
  const topics = [...(await admin.listTopics()).keys()].filter((topic) => pattern.test(topic)).sort()
  const described = await admin.describeTopics(topics)
  const partitions = topics.flatMap((topic) =>
    (described.get(topic)?.partitions ?? []).map((_, partition) => ({ topic, partition }))
  )
  const name = ({ topic, partition }: { topic: string; partition: number }): string =>
    partition === 0 ? topic : `${topic}-${partition}`
  const written = Object.fromEntries(partitions.map((partition): [string, Written[]] => [name(partition), []]))
  consumer.assign(partitions)
  const ends = await consumer.endOffsets(partitions)
  const signal = AbortSignal.timeout(60_000)
  while (partitions.some((one) => written[name(one)].length < Number(ends.get(`${one.topic}-${one.partition}`))))
    for (const record of await consumer.poll({ timeoutMs: 100, signal }))
      written[name(record)].push({
        key: record.rawKey?.toString() ?? null,
        value: record.rawValue?.toString() ?? null,
        headers: [...record.headers].map(({ key, value }) => `${key}=${value}`)
      })
  return written
}

export function sourcesFinish(worker: Worker, kafka: Kafka): Promise<void> {
  return whileRunning(worker, async () => {
    const topics = Object.values(await readTopics(kafka, /finish$/))
    const finished = topics.filter((records) => /\{"id":1\}\}$|\{id=1\}$/.test(records.at(-1)?.key ?? ''))
    assert.equal(finished.length, Object.keys(SOURCES).length)
  })
}

/** The columns, keys and rows of the tables of a schema. */
export async function readTables(database: TestDatabase, schema: string): Promise<Record<string, string[]>> {
  const tables: Record<string, string[]> = {}
  for (const name of await database.sql(`SELECT tablename FROM pg_tables WHERE schemaname = '${schema}' ORDER BY 1`)) {
    const table = `${schema}."${name}"`
    tables[name] = [
      ...(await database.sql(`SELECT attname, format_type(atttypid, atttypmod), attnotnull, pg_get_expr(adbin, adrelid)
        FROM pg_attribute LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
        WHERE attrelid = '${table}'::regclass AND attnum > 0 ORDER BY attnum`)),
      ...(await database.sql(
        `SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = '${table}'::regclass`
      )),
      ...(await database.sql(`TABLE ${table}`)).sort()
    ]
  }
  return tables
}

export async function sinksFinish(worker: Worker, kafka: Kafka, schema: string): Promise<void> {
  const written = await readTopics(kafka, /^(?:plain|flat)/)
  await using admin = kafka.admin()
  for (const [name, { topics }] of Object.entries(SINKS)) {
    const group = `connect-${schema}-${name}`
    const total = topics.split(',').reduce((sum, topic) => sum + written[topic].length, 0)
    await whileRunning(worker, async () => {
      const offsets = (await admin.listConsumerGroupOffsets([group]).outcomes()).values.get(group)?.offsets.values()
      assert.equal(
        [...(offsets ?? [])].reduce((sum, committed) => sum + (committed?.offset ?? 0), 0),
        total,
        group
      )
    })
  }
}

/** The settings in the definitions of Debezium's connectors that ours neither know nor refuse. */
export async function unknownSettings(java: Worker, database: TestDatabase): Promise<string[]> {
  const sink = { ...database.sink, 'connector.class': 'io.debezium.connector.jdbc.JdbcSinkConnector' }
  const unknown: string[] = []
  for (const [settings, read] of [
    [database.debezium, readSourceSettings],
    [sink, readSinkSettings]
  ] as const) {
    const { body } = await java.request('GET', `/connector-plugins/${settings['connector.class']}/config`)
    assert.ok(Array.isArray(body) && body.length > 40)
    for (const { name } of body)
      try {
        unknown.push(...read({ [name]: '1', ...settings }).unknown)
      } catch (error) {
        assert.ok((error as Error).message.includes(name), `${name}: ${error}`)
      }
  }
  return unknown
}
