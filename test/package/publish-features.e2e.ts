// The features of the installed package that the build could break, and the other packages on Node, Bun and Deno.
// publish.e2e.ts has the basic uses.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { before, describe, test } from 'node:test'
import { VERSION } from '@odradek/base'
import { Kafka } from '@odradek/queue'
import { eventually } from '@odradek/testkit'
import { listSnippetPages } from '../house/pages.ts'
import { testShop } from '../queue/shop.ts'
import { type BrokerProcess, freePort, startBroker } from '../support/brokers.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { hasLineClients, LINES_TOPIC, LineClients } from '../support/line-clients.ts'
import { otherRuntimes, repositoryRoot, toolchain } from '../support/toolchains.ts'
import { installed, project, runIn } from './projects.ts'
import {
  compile,
  compileTypedProgram,
  file,
  installTarball,
  type Manifest,
  packs,
  served,
  start,
  tarballProject
} from './tarball.ts'

/**
 * Against a broker in another process: the client alone, with the features that differ most between runtimes (sockets,
 * zstd, timers).
 */
const clientOnly = `
import { Kafka } from '@odradek/client'
const [brokers, name] = process.argv.slice(2)
const kafka = new Kafka({ brokers })
await kafka.admin().createTopics([{ name, numPartitions: 2, replicationFactor: 1 }])
const producer = kafka.producer({ compressionType: 'zstd' })
for (let i = 0; i < 500; i++) void producer.send(name, { key: 'k' + i, value: 'v'.repeat(1000) })
await producer.flush()
const consumer = kafka.consumer({ groupId: name, autoOffsetReset: 'earliest' })
const keys = new Set()
for await (const record of consumer.stream(name)) {
  if (record.value.length !== 1000) throw new Error('a value of ' + record.value.length + ' bytes')
  keys.add(record.key.toString())
  record.ack()
  if (keys.size === 500) break
}
await consumer.close()
await kafka.close()
console.log('read ' + keys.size)
`

/** Serdes that read with their own schemas need no registry. */
const serdes = `
import { avro, jsonSchema, protobuf, SchemaRegistry } from './lib/schema-registry/index.js'
const registry = new SchemaRegistry({ url: 'http://localhost:1' })
const names = []
const named = (name) => ({ registry, subjectNameStrategy: ({ recordName }) => void names.push(name, recordName()) })
await jsonSchema({ ...named('jsonSchema'), schema: { title: 'T' } })
await protobuf({ ...named('protobuf'), schema: 'syntax = "proto3"; message T {}' })
await avro({ ...named('avro'), schema: { type: 'record', name: 'T', fields: [] } })
if (names.filter((name) => name === 'T').length === 3) console.log(names.filter((name) => name !== 'T').join(' '))
`

const connector = `
import { once } from 'node:events'
import { RetriableError } from 'odradek/connect'
export default {
  type: 'source',
  name: 'pids',
  version: new RetriableError().name,
  tasks: async (settings) => [{ ...settings, pid: String(process.pid) }],
  async *read({ settings, signal }) {
    yield { value: [settings.pid, process.pid, process.ppid].join(' '), partition: {}, offset: {} }
    if (!signal.aborted) await once(signal, 'abort')
  }
}
`

async function metric(broker: BrokerProcess, name: string): Promise<number> {
  const [, url] = /Metrics at (\S+)/.exec(broker.output()) ?? assert.fail(broker.output())
  const text = await (await fetch(url)).text()
  return Number(new RegExp(`^${name} (.+)$`, 'm').exec(text)?.[1])
}

describe('the package odradek', () => {
  before(async () => {
    await installTarball()
  })

  test('has types that infer and that compile themselves, with the settings of node16 and of bundlers', async () => {
    await compileTypedProgram({ module: 'node16' })
    await compileTypedProgram({ module: 'preserve', moduleResolution: 'bundler' })
  })

  test('compiles with the programs of the guides under `tsc --init`', async () => {
    const pages = ['README.md', ...listSnippetPages('client', 'testing').map((name) => `docs/${name}.md`)]
    const programs = pages
      .flatMap((page) => [...readFileSync(join(repositoryRoot, page), 'utf8').matchAll(/^```ts\n([\s\S]*?)^```$/gm)])
      .map(([, code]) => code)
      .filter((code) => !code.includes('@odradek/schema-registry'))
    assert.ok(programs.length > 20)
    const files = programs.map((code, index) => {
      writeFileSync(file(`guide-${index}.mts`), code)
      return `guide-${index}.mts`
    })
    const strict = {
      strict: true,
      noUncheckedIndexedAccess: true,
      exactOptionalPropertyTypes: true,
      verbatimModuleSyntax: true
    }
    const compilerOptions = {
      ...strict,
      noEmit: true,
      module: 'nodenext',
      target: 'esnext',
      types: [],
      skipLibCheck: true
    }
    await compile(compilerOptions, files)
  })

  test('runs a connector of a package in processes of its own, even on the oldest supported Node', async (t) => {
    const runtimes = toolchain(t, 'Node, Bun and Deno from npm', otherRuntimes)
    if (runtimes === undefined) return
    await using broker = await startBroker({ kind: 'odradek' })
    writeFileSync(file('connector.mjs'), connector)
    for (const [at, node] of [process.execPath, runtimes.oldestNode].entries()) {
      const write = (name: string, lines: string[]): string => {
        writeFileSync(file(`${name}-${at}`), lines.join('\n'))
        return file(`${name}-${at}`)
      }
      const files = [
        write('worker', [
          `bootstrap.servers=${broker.bootstrapServers}`,
          'listeners=http://127.0.0.1:0',
          'key.converter=StringConverter',
          'value.converter=StringConverter',
          `offset.storage.file.filename=${file(`offsets-${at}`)}`,
          `plugin.path=${file('connector.mjs')}`
        ]),
        write('source', ['name=pids', 'connector.class=pids', `topic=pids-${at}`]),
        write('sink', [
          `name=file-${at}`,
          'connector.class=FileStreamSink',
          `topics=pids-${at}`,
          `file=${file(`out-${at}`)}`
        ])
      ]
      const worker = spawn(node, [file('node_modules/.bin/connect-standalone'), ...files])
      const closed = once(worker, 'close')
      let output = ''
      for (const stream of [worker.stdout, worker.stderr]) stream.on('data', (chunk) => (output += chunk))
      try {
        await eventually(
          () => assert.ok(existsSync(file(`out-${at}`)) && statSync(file(`out-${at}`)).size > 0, output),
          120_000
        )
        const [ofConfigs, ofTask, parent] = readFileSync(file(`out-${at}`), 'utf8')
          .trim()
          .split(' ')
          .map(Number)
        assert.deepEqual([new Set([ofConfigs, ofTask, parent]).size, parent], [3, worker.pid])
      } finally {
        worker.kill()
      }
      assert.equal((await closed)[0], 0, output)
    }
  })

  test('has the converters and a registry for large schemas, and refuses a connector whose library is missing', async (t) => {
    await using broker = await startBroker({ kind: 'odradek' })
    const [registry, rest] = [await freePort(), await freePort()].map((port) => `http://127.0.0.1:${port}`)
    const serve = async (command: string, url: string, lines: string[]) => {
      writeFileSync(file(command), [`listeners=${url}`, ...lines].join('\n'))
      const child = spawn(process.execPath, [file(`node_modules/.bin/${command}`), file(command)], { stdio: 'ignore' })
      t.after(() => child.kill('SIGKILL'))
      await eventually(async () => assert.ok((await fetch(url)).ok), 60_000)
    }
    const send = async (url: string, body: object) => {
      const headers = { 'content-type': 'application/json' }
      const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify(body) })
      return `${response.status} ${await response.text()}`
    }
    await serve('schema-registry-start', registry, [`kafkastore.bootstrap.servers=${broker.bootstrapServers}`])
    await serve('connect-standalone', rest, [
      `bootstrap.servers=${broker.bootstrapServers}`,
      'key.converter=StringConverter',
      'value.converter=StringConverter',
      `offset.storage.file.filename=${file('offsets')}`
    ])
    const large = { schema: JSON.stringify({ type: 'string', doc: 'x'.repeat(50_000) }) }
    assert.match(await send(`${registry}/subjects/large/versions`, large), /^200/)
    const create = (name: string, config: object) => send(`${rest}/connectors`, { name, config })
    writeFileSync(file('lines'), 'tea\n')
    const topics = ['avro.Avro', 'protobuf.Protobuf', 'json.JsonSchema']
    for (const topic of topics) {
      const common = {
        'value.converter': `io.confluent.connect.${topic}Converter`,
        'value.converter.schema.registry.url': registry
      }
      assert.match(
        await create(`to-${topic}`, { ...common, 'connector.class': 'FileStreamSource', topic, file: file('lines') }),
        /^201/
      )
      assert.match(
        await create(`from-${topic}`, {
          ...common,
          'connector.class': 'FileStreamSink',
          topics: topic,
          file: file(topic)
        }),
        /^201/
      )
    }
    for (const topic of topics) await eventually(() => assert.equal(readFileSync(file(topic), 'utf8'), 'tea\n'), 60_000)
    const postgres = {
      'connector.class': 'PostgresSink',
      'connection.url': 'jdbc:postgresql://127.0.0.1:1/d',
      'connection.user': 'u'
    }
    assert.match(await create('pg', { ...postgres, topics: 't' }), /^400 .*npm install pg/)
    const s3 = {
      'connector.class': 'S3Sink',
      topics: 't',
      'store.url': rest,
      's3.bucket.name': 'b',
      'flush.size': '1',
      'aws.access.key.id': 'a',
      'aws.secret.access.key': 's'
    }
    assert.match(await create('s3', { ...s3, 'format.class': 'ParquetFormat' }), /^400 .*npm install hyparquet-writer/)
  })

  test('loads TLS, compression and the console of a broker when they are needed', async () => {
    const data = file('secure')
    await served(
      process.execPath,
      start('--secure', '--data', data),
      file('cache-of-secure'),
      async (broker, console) => {
        const load = ['--topic', 'packed', '--num-records', '5', '--record-size', '100', '--throughput', '-1']
        const to = ['--bootstrap-server', broker, '--command-config', `${data}-secure/admin.properties`]
        const program = file('node_modules/.bin/kafka-producer-perf-test')
        assert.match(
          await runIn(process.execPath, [program, ...load, ...to, '--command-property', 'compression.type=gzip']),
          /^5 records sent/m
        )
        assert.equal((await fetch(new URL('/api/topics', console))).status, 401)
      }
    )
  })

  testShop(() => tarballProject)

  for (const nodeCount of [1, 3])
    test(`serves Java and librdkafka with zero copy, in a cluster of ${nodeCount}`, async (t) => {
      if (!hasLineClients(t)) return
      const overrides = {
        'odradek.metrics.listener': '127.0.0.1:0',
        'offsets.topic.num.partitions': '1',
        'offsets.topic.replication.factor': '1',
        'min.insync.replicas': '1'
      }
      const nodes = Array.from({ length: nodeCount }, () => ({ kind: 'odradek' as const }))
      await using cluster = await ProcessCluster.start(nodes, overrides, { builtPackage: file('node_modules/odradek') })
      await using kafka = new Kafka({ brokers: cluster.bootstrapServers, defaultApiTimeoutMs: 120_000 })
      await using clients = new LineClients(cluster.bootstrapServers)
      const topics = [{ name: LINES_TOPIC, replicasAssignments: { 0: cluster.ids } }]
      await eventually(() => kafka.admin().createTopics(topics, { ifNotExists: true }), 120_000)
      await clients.write()
      // New records are served from memory until a restart.
      for (const id of cluster.ids) await cluster.replace(id, 'odradek')
      // Some machines drop idle pages within seconds, and only cached ones go by sendfile.
      const logs = cluster.ids.map((id) => join(cluster.node(id).dataDir, `${LINES_TOPIC}-0`, `${'0'.repeat(20)}.log`))
      const cacheLogs = () => logs.map((log) => readFileSync(log))
      cacheLogs()
      {
        using _ = setInterval(cacheLogs, 250)
        await clients.read((value) => kafka.producer().send(LINES_TOPIC, { value }))
      }
      const total = async (name: string): Promise<number> =>
        (await Promise.all(cluster.ids.map((id) => metric(cluster.node(id), name)))).reduce((a, b) => a + b)
      const share = (await total('odradek_zero_copy_bytes_total')) / clients.bytesToRead
      assert.ok(share > 1.1, `more than one client's records must go by sendfile: ${share}`)
    })

  // The code that reads a module goes to its thread as text, which the build must leave whole.
  test('creates the topics of a module at startup, and finds them unchanged with apply', async () => {
    const module = file('topics.mts')
    writeFileSync(module, "import { topic } from 'odradek'\nexport const all = [Promise.resolve(topic('declared'))]\n")

    await served(process.execPath, start('--ephemeral', '--apply', module), file('cache-of-apply'), async (broker) => {
      const command = [file('node_modules/.bin/odradek'), 'apply', module, '--check', '-b', broker]
      assert.match(await runIn(process.execPath, command), /No changes: 1 as declared/)
    })
  })
})

describe('the other packages', () => {
  test('@odradek/client is the client alone, on Node, Bun and Deno', async (t) => {
    const folder = await installed('client', [join(packs, `odradek-client-${VERSION}.tgz`)])
    assert.equal(existsSync(join(folder, 'node_modules/@odradek/client/lib/broker')), false)
    assert.ok(existsSync(join(folder, 'node_modules/@odradek/client/NOTICE')))
    const program = join(folder, 'client.mjs')
    writeFileSync(program, clientOnly)
    await using broker = await startBroker({ kind: 'odradek' })
    assert.equal(await runIn(process.execPath, [program, broker.bootstrapServers, 'node']), 'read 500\n')
    const runtimes = toolchain(t, 'Node, Bun and Deno from npm', otherRuntimes)
    if (runtimes === undefined) return
    assert.equal(await runIn(runtimes.oldestNode, [program, broker.bootstrapServers, 'oldest']), 'read 500\n')
    assert.equal(await runIn(runtimes.bun, [program, broker.bootstrapServers, 'bun']), 'read 500\n')
    assert.equal(
      await runIn(runtimes.deno, ['run', '-A', '--node-modules-dir=manual', program, broker.bootstrapServers, 'deno']),
      'read 500\n'
    )
  })

  test('@odradek/kafkajs replaces kafkajs for programs that import it by name', async () => {
    const folder = await installed('kafkajs', [`kafkajs@file:${join(packs, 'odradek-kafkajs-2.2.4.tgz')}`])
    const program = join(folder, 'use.cjs')
    writeFileSync(
      program,
      "const { Kafka, logLevel } = require('kafkajs')\nconsole.log(typeof Kafka.prototype.producer, logLevel.ERROR)\n"
    )
    assert.equal(await runIn(process.execPath, [program]), 'function 1\n')
  })

  test('@odradek/schema-registry has three libraries, which are linked here and installed by npm elsewhere', async () => {
    const folder = join(project, 'dist/schema-registry')
    const libraries = ['ajv', 'ajv-formats', 'protobufjs']
    const { dependencies } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as Manifest
    assert.deepEqual(Object.keys(dependencies), libraries)
    mkdirSync(join(folder, 'node_modules'))
    for (const name of libraries)
      symlinkSync(join(repositoryRoot, 'node_modules', name), join(folder, 'node_modules', name))
    writeFileSync(join(folder, 'use.mjs'), serdes)
    assert.equal(await runIn(process.execPath, [join(folder, 'use.mjs')]), 'jsonSchema protobuf avro\n')
  })
})
