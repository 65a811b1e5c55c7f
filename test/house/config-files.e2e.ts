// The quickstarts of Apache Kafka 2, 3 and 4 run as printed, in a folder with the files of config/. Only ports and /tmp
// are replaced.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { cpSync, existsSync, globSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { promisify } from 'node:util'
import { Kafka } from '@odradek/client'
import { freePort, freePortWithQuorum } from '@odradek/testkit/ports'
import { eventually } from '../client/eventually.ts'
import { temporaryDir } from '../support/brokers.ts'
import { repositoryRoot } from '../support/toolchains.ts'
import { isServing, Server } from '../support/zookeeper.ts'

const CLUSTER_ID = 'KAFKA_CLUSTER_ID=5L6g3nShT-eMCtK--X86sw'

async function distribution(t: TestContext) {
  const folder = temporaryDir('config')
  const port = await freePortWithQuorum()
  const ports: Record<string, number> = {
    2181: await freePort(),
    8083: await freePort(),
    9092: port,
    9093: await freePort()
  }
  const local = (text: string) =>
    text.replaceAll('/tmp/', `${folder}/`).replaceAll(/\b(2181|8083|9092|9093)\b/g, (given) => String(ports[given]))
  symlinkSync(join(repositoryRoot, 'bin'), join(folder, 'bin'))
  cpSync(join(repositoryRoot, 'config'), join(folder, 'config'), { recursive: true })
  for (const file of globSync(`${folder}/config/**/*.properties`))
    writeFileSync(file, local(readFileSync(file, 'utf8')))
  const servers: Server[] = []
  t.after(async () => {
    await Promise.all(servers.map((server) => server.stop('SIGKILL')))
    rmSync(folder, { recursive: true })
  })
  const read = (file: string) => (existsSync(join(folder, file)) ? readFileSync(join(folder, file), 'utf8') : '')
  return {
    ports,
    read,
    run: async (line: string) =>
      (await promisify(execFile)('bash', ['-c', `${CLUSTER_ID}; ${local(line)}`], { cwd: folder })).stdout,
    async serve(line: string, isReady = async (server: Server) => server.output.includes('Kafka Server started')) {
      const server = new Server(port, folder, 'bash', ['-c', `cd "${folder}"; exec ${line}`])
      servers.push(server)
      await server.start(() => isReady(server))
      return server
    }
  }
}

async function servesGroups(port: number, groupId = 'learners'): Promise<void> {
  await using kafka = new Kafka({ brokers: `localhost:${port}` })
  await kafka.producer().send('quickstart-events', { value: groupId })
  const consumer = kafka.consumer({ groupId, autoOffsetReset: 'earliest' })
  for await (const { value } of consumer.stream('quickstart-events')) return assert.equal(String(value), 'learners')
}

test('ZooKeeper and a broker start as books about Kafka 2 and 3 print it', async (t) => {
  const { ports, serve, run, read } = await distribution(t)
  await serve('bin/zookeeper-server-start.sh config/zookeeper.properties', () => isServing(ports[2181]))
  const broker = await serve('bin/kafka-server-start.sh config/server.properties')
  await servesGroups(ports[9092])
  await eventually(() => assert.match(read('logs/server.log'), /\[KafkaServer id=0\] started/))
  const printed = await run(
    'bin/kafka-console-consumer.sh --bootstrap-server localhost:9092 --topic quickstart-events --from-beginning --max-messages 1 ' +
      '--formatter kafka.tools.DefaultMessageFormatter --property print.offset=true'
  )
  assert.match(printed, /^Offset:0\tlearners$/m)

  // A format does not take a broker out of its cluster.
  await broker.stop()
  const id = /^cluster\.id=(.*)/m.exec(read('kafka-logs/meta.properties'))?.[1]
  await run(
    `bin/kafka-storage.sh format --standalone --ignore-formatted --cluster-id=${id} -c config/server.properties`
  )
  assert.equal(read('kafka-logs/.kraft_standalone'), '')
})

test('the quickstart of Kafka 4 runs without ZooKeeper, with its file connectors, and again after a stop', async (t) => {
  const { ports, serve, run, read } = await distribution(t)
  await assert.rejects(
    run('bin/kafka-storage.sh format -t $KAFKA_CLUSTER_ID -c config/server.properties'),
    /with --standalone/
  )
  await run('bin/kafka-storage.sh format --standalone -t $KAFKA_CLUSTER_ID -c config/server.properties')
  const broker = await serve('bin/kafka-server-start.sh config/server.properties')
  await servesGroups(ports[9092])

  await run('echo "plugin.path=libs/connect-file-4.3.1.jar" >> config/connect-standalone.properties')
  await run('echo -e "foo\\nbar" > test.txt')
  const worker = await serve(
    'bin/connect-standalone.sh config/connect-standalone.properties config/connect-file-source.properties config/connect-file-sink.properties',
    async () => read('test.sink.txt') === 'foo\nbar\n'
  )
  await worker.stop()
  assert.equal(
    await run(
      'bin/kafka-console-consumer.sh --bootstrap-server localhost:9092 --topic connect-test --from-beginning --max-messages 1'
    ),
    '{"schema":{"type":"string","optional":false},"payload":"foo"}\n'
  )
  await serve('bin/connect-distributed.sh config/connect-distributed.properties', () =>
    fetch(`http://localhost:${ports[8083]}/connectors`).then(
      ({ ok }) => ok,
      () => false
    )
  ).then((distributed) => distributed.stop())

  await broker.stop()
  assert.equal(read('logs/server.log'), broker.output)
  await serve('bin/kafka-server-start.sh config/server.properties')
  await servesGroups(ports[9092], 'later')
})

for (const options of [
  '-c config/kraft/server.properties',
  '--standalone -c config/kraft/server.properties',
  '--standalone -c config/kraft/reconfig-server.properties'
])
  test(`a node starts after a format with ${options}`, async (t) => {
    const { ports, serve, run } = await distribution(t)
    await run(`bin/kafka-storage.sh format -t $KAFKA_CLUSTER_ID ${options}`)
    await serve(`bin/kafka-server-start.sh ${options.split(' ').at(-1)}`)
    await servesGroups(ports[9092])
  })

test('a copy of the sample that names other controllers is not formatted as a cluster of its own', async (t) => {
  const { run } = await distribution(t)
  await run('echo controller.quorum.bootstrap.servers=localhost:9093,second:9093 >> config/kraft/server.properties')
  await assert.rejects(
    run('bin/kafka-storage.sh format -t $KAFKA_CLUSTER_ID -c config/kraft/server.properties'),
    /you must specify one of/
  )
})

test('a controller and a broker start with the commands in the heads of their files', async (t) => {
  const { ports, serve, run, read } = await distribution(t)
  for (const role of ['controller', 'broker']) {
    const [format, start] = Array.from(
      read(`config/${role}.properties`).matchAll(/^# +(bin\/.*)/gm),
      ([, line]) => line
    )
    await run(format)
    await serve(start)
  }
  await servesGroups(ports[9092])
})

test('the schema registry starts from its sample and variables, on one broker that lowers only the replicas of offsets', async (t) => {
  const { ports, serve, run } = await distribution(t)
  await run('grep -v ^transaction.state.log config/kraft/server.properties > one.properties')
  await run('bin/kafka-storage.sh format -t $KAFKA_CLUSTER_ID -c one.properties')
  await serve('bin/kafka-server-start.sh one.properties')
  const url = `http://127.0.0.1:${ports[8083]}`
  await serve(
    `env SCHEMA_REGISTRY_LISTENERS=${url} 'SCHEMA_REGISTRY_ACCESS_CONTROL_ALLOW_ORIGIN=*' bin/schema-registry-start.sh config/schema-registry.properties`,
    async ({ output }) => output.includes('Server started')
  )
  // A child process parses a schema of this size.
  const body = JSON.stringify({ schema: JSON.stringify({ type: 'string', doc: 'x'.repeat(50_000) }) })
  const headers = { 'content-type': 'application/json', origin: 'http://localhost:8000' }
  const response = await fetch(`${url}/subjects/names-value/versions`, { method: 'POST', headers, body })
  assert.match(await response.text(), /"id":1,/)
  assert.equal(response.headers.get('access-control-allow-origin'), headers.origin)
})
