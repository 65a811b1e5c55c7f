// A node with a broker on each core, as its operator sees it.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, type TestContext, test } from 'node:test'
import { Kafka, type KafkaOptions } from '@odradek/client'
import { developmentProperties, parseProperties } from '@odradek/config'
import { freePort } from '@odradek/server/free-port'
import { runningServers } from '@odradek/server/running-servers'
import { eventually } from '@odradek/testkit'

const ODRADEK = [join(import.meta.dirname, '../bin/odradek.mjs'), 'start']
const SERVER_START = join(import.meta.dirname, '../../cli/bin/kafka-server-start.mjs')
const WAIT_MS = 120_000
const root = mkdtempSync(join(tmpdir(), 'odradek-cores-'))
after(() => rmSync(root, { recursive: true, maxRetries: 5 }))

function run(t: TestContext, cwd: string, ...args: string[]) {
  const child = spawn(process.execPath, args, { cwd, stdio: ['ignore', 'pipe', 'pipe'] })
  const ended = once(child, 'close').then(([code]) => code as number | null)
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk))
  const stop = (signal: NodeJS.Signals = 'SIGTERM') => {
    child.kill(signal)
    return ended
  }
  t.after(() => stop('SIGKILL'))
  const children = () => readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8').trim().split(' ')
  return {
    ended,
    stop,
    output: () => output,
    printed: (text: RegExp) =>
      eventually(async () => text.exec(output) ?? assert.fail(`no ${text} in ${output}`), WAIT_MS),
    pid: (id: number) => Number(children().find((pid) => commandLine(pid).includes(`"${id}"`)))
  }
}

/** Empty for a process that has ended. */
function commandLine(pid: number | string): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8')
  } catch (error) {
    assert.match(String(error), /ENOENT|ESRCH/)
    return ''
  }
}

const VALUES = Array.from({ length: 60 }, (_, index) => `record ${index}`).sort()

async function write(kafka: Kafka): Promise<void> {
  await using producer = kafka.producer()
  await Promise.all(VALUES.map((value, index) => producer.send({ topic: 'orders', partition: index % 6, value })))
}

async function assertWhole(options: KafkaOptions, brokerIds: number[]): Promise<void> {
  await using kafka = new Kafka(options)
  const { nodes } = await kafka.admin().describeCluster({ includeFencedBrokers: true })
  assert.deepEqual(nodes.map(({ id }) => id).sort(), brokerIds)
  const consumer = kafka.consumer({ 'auto.offset.reset': 'earliest' })
  await consumer.assign([0, 1, 2, 3, 4, 5].map((partition) => ({ topic: 'orders', partition })))
  const values: string[] = []
  while (values.length < VALUES.length) for (const { value } of await consumer.poll(1000)) values.push(String(value))
  assert.deepEqual(values.sort(), VALUES)
}

describe('odradek.cores', { skip: process.platform !== 'linux', timeout: 480_000 }, () => {
  test('a node gets more cores and fewer, and survives the end of any process', async (t) => {
    const folder = mkdtempSync(join(root, 'node-'))
    const port = await freePort('127.0.0.1', 21)
    const access = { brokers: `127.0.0.1:${port}` }
    const settings = {
      ...developmentProperties({ port, dataDir: 'data' }),
      'odradek.cores': 3,
      'odradek.metrics.listener': `127.0.0.1:${port + 2}`,
      'broker.session.timeout.ms': 2000,
      'broker.heartbeat.interval.ms': 250
    }
    writeFileSync(
      join(folder, 'file'),
      Object.entries(settings)
        .map((pair) => pair.join('='))
        .join('\n')
    )
    const single = run(t, folder, ...ODRADEK, '--config', 'file', '--cores', '1', '--console', 'off')
    await single.printed(/bootstrap server/)
    await single.stop()

    const node = run(t, folder, SERVER_START, 'file')
    await node.printed(/\[broker 1\].*registered broker/)
    const ids = [1, 1001002, 1001003]
    {
      // The node's port responds only when all brokers serve.
      await using kafka = new Kafka(access)
      await kafka.admin().createTopics([{ name: 'orders', numPartitions: 6 }])
      await write(kafka)
      assert.equal((await kafka.admin().describeMetadataQuorum()).voters.length, 1)
    }
    for (const name of ['data', 'data-core-2', 'data-core-3'])
      assert.equal(readdirSync(join(folder, name)).filter((entry) => entry.startsWith('orders-')).length, 2)
    assert.ok(!runningServers('kafka').some(({ pid }) => ids.map(node.pid).includes(pid)))

    for (const pid of ids.slice(0, 2).map(node.pid)) process.kill(pid, 'SIGKILL')
    for (const id of ids.slice(0, 2)) await node.printed(new RegExp(`Broker ${id} is running again`))
    await assertWhole(access, ids)
    const page = await (await fetch(`http://127.0.0.1:${port + 2}/metrics`)).text()
    assert.deepEqual(page.match(/(?<=^odradek_broker_restarts_total\S+ ).*/gm), ['1', '1', '0'])
    assert.deepEqual(page.match(/(?<=^process_cpu_seconds_total\{broker_id=")\d+/gm), ids.map(String))
    const names = page
      .trimEnd()
      .split('\n')
      .map((line) => line.replace(/ \S+$/, ''))
    assert.equal(new Set(names).size, names.length)
    for (const name of names) assert.match(name, /^# TYPE \w+$|^\w+\{broker_id="\d+"(,\w+="[^"]*")*\}$/)
    assert.match(readFileSync(join(folder, 'logs/server.log'), 'utf8'), /\[broker 1001003\].*Kafka Server started/)

    const pids = ids.map(node.pid)
    // A broker that hangs cannot see the end of its supervisor.
    if (process.getBuiltinModule('node:ffi') !== undefined) process.kill(pids[2], 'SIGSTOP')
    await node.stop('SIGKILL')
    await eventually(async () => assert.deepEqual(pids.map(commandLine), ['', '', '']))

    const fewer = run(t, folder, SERVER_START, 'file', '--override', 'odradek.cores=1')
    await fewer.printed(/All partitions have left broker 1001002, 1001003/)
    await assertWhole(access, [1])
    assert.deepEqual(readdirSync(folder).sort(), ['data', 'file', 'logs'])
    assert.equal(await fewer.stop(), 0)
    assert.equal(fewer.output().match(/shut down completed/g)?.length, 3)
  })

  test('works with TLS, SASL, tiered storage and the registry, and keeps a core that cannot be emptied', async (t) => {
    const folder = mkdtempSync(join(root, 'node-'))
    const quick = [
      'remote.log.manager.task.interval.ms=200',
      'log.retention.check.interval.ms=200',
      'log.initial.task.delay.ms=0'
    ]
    const start = async (cores: string) => {
      const overrides = quick.flatMap((text) => ['--override', text])
      const node = run(
        t,
        folder,
        ...ODRADEK,
        '--cores',
        cores,
        '--secure',
        '--tier',
        'tier',
        '--port',
        '0',
        ...overrides
      )
      const [, brokers] = await node.printed(/bootstrap server +(\S+)/)
      const settings = Object.fromEntries(parseProperties(readFileSync(join(folder, 'data-secure/admin.properties'))))
      const password = /password="(.*)"/.exec(settings['sasl.jaas.config'])?.[1] ?? ''
      return { ...node, password, access: { ...settings, brokers } as KafkaOptions }
    }
    const node = await start('2')
    assert.ok(!commandLine(node.pid(1001002)).includes(node.password))
    {
      await using kafka = new Kafka(node.access)
      await kafka.admin().createTopics([
        { name: 'orders', numPartitions: 6, configs: { 'local.retention.ms': '1' } },
        { name: 'twice', numPartitions: 1, replicationFactor: 2 }
      ])
      await write(kafka)
    }
    const local = () =>
      readdirSync(folder, { recursive: true }).filter((path) => /^data.*orders-\d\/0+\.log$/.test(String(path)))
    await eventually(async () => assert.deepEqual(local(), []), WAIT_MS)
    await assertWhole(node.access, [1, 1001002])
    const registry = async ({ printed, password }: typeof node, path: string, ...args: string[]) => {
      const [, url] = await printed(/schema registry +(\S+)/)
      const login = ['-s', '--cacert', join(folder, 'data-secure/ca.pem'), '-u', `admin:${password}`]
      return String(await spawn('curl', [...login, url + path, ...args]).stdout.toArray())
    }
    const schema = ['-H', 'Content-Type: application/json', '-d', JSON.stringify({ schema: '"string"' })]
    assert.match(await registry(node, '/subjects/orders-value/versions', ...schema), /"id":1/)
    const doctor = run(
      t,
      folder,
      ODRADEK[0],
      'doctor',
      '-b',
      String(node.access.brokers),
      '--command-config',
      'data-secure/admin.properties'
    )
    await doctor.ended
    assert.match(doctor.output(), /1 partition has several replicas on one machine/)
    assert.equal(await node.stop(), 0)

    const fewer = await start('1')
    await fewer.printed(/still runs broker 1001002: twice-0 has 2 replicas/)
    {
      await using kafka = new Kafka(fewer.access)
      await kafka.admin().deleteTopics(['twice'])
    }
    await fewer.printed(/All partitions have left/)
    await assertWhole(fewer.access, [1])
    assert.match(await registry(fewer, '/schemas/ids/1'), /string/)
  })

  test('refuses a port in use; in memory, all brokers are at the address that a client has dialled', async (t) => {
    const folder = mkdtempSync(join(root, 'node-'))
    const port = await freePort('0.0.0.0', 11)
    const args = [
      ...ODRADEK,
      '--cores',
      '2',
      '--ephemeral',
      '--host',
      '0.0.0.0',
      '--port',
      String(port),
      '--console',
      '0'
    ]
    {
      await using other = createServer().listen(port + 10, '127.0.0.1')
      await once(other, 'listening')
      const refused = run(t, folder, ...args)
      assert.equal(await refused.ended, 1)
      assert.match(refused.output(), new RegExp(`core 2 needs port ${port + 10}, which is in use`))
    }
    const node = run(t, folder, ...args)
    const [, pages] = await node.printed(/console +(http\S+)/)
    {
      await using kafka = new Kafka({ brokers: `127.0.0.2:${port}` })
      const { nodes } = await kafka.admin().describeCluster()
      assert.deepEqual(
        nodes.map(({ host }) => host),
        ['127.0.0.2', '127.0.0.2']
      )
    }
    assert.match(await (await fetch(pages)).text(), /Brokers<\/a><\/dt><dd>2</)
    process.kill(node.pid(1001002), 'SIGKILL')
    assert.equal(await node.ended, 1)
    assert.deepEqual(readdirSync(folder), [])
  })
})
