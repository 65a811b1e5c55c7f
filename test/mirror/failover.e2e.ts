// Follows the guide's commands through the loss of a site under traffic, a failover, the site's return and a failback.
// MirrorMaker and the mirror commands log in as a user with ACLs. The application counts orders exactly once.
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { FailoverReport } from '@odradek/mirror'
import { eventually } from '@odradek/testkit'
import { json, Kafka, string, topic } from 'odradek'
import { KafkaStreams, StreamsBuilder } from 'odradek/streams'
import { Shell } from '../connect/shell.ts'
import { readPages } from '../house/pages.ts'
import { saveFiles } from '../house/transcript.ts'
import { type BrokerOptions, freePort, startBroker } from '../support/brokers.ts'
import { kafkaClassPath, toolchain } from '../support/toolchains.ts'
import { read } from './clusters.ts'

const WAIT_MS = 60_000
const LOGIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
const orders = topic('orders', { key: string(), value: string() })
const totals = topic('totals', { key: string(), value: json<number>() })
const logger = { warn: () => undefined, error: () => undefined }

async function startSite(given: BrokerOptions) {
  const [port, securePort] = [await freePort(), await freePort()]
  const options = {
    ...given,
    port,
    listeners: { SECURE: { port: securePort, protocol: 'SASL_PLAINTEXT' } },
    overrides: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS',
      'sasl.enabled.mechanisms': 'PLAIN',
      'listener.name.secure.plain.sasl.jaas.config': `${LOGIN} user_mirror="secret";`
    }
  }
  let broker = await startBroker(options)
  const brokers = broker.bootstrapServers
  const kafka = new Kafka({ brokers, logger })
  const prefixes = [
    ['TOPIC', ['orders', 'totals', 'billing-', 'mm2-', 'heartbeats', 'west.', 'east.']],
    ['GROUP', ['billing', 'west-mm2', 'east-mm2']],
    ['TRANSACTIONAL_ID', ['west-mm2', 'east-mm2', 'connect-cluster-']]
  ] as const
  const principal = 'User:mirror'
  await kafka
    .admin()
    .createAcls([
      ...prefixes.flatMap(([resourceType, names]) =>
        names.map(
          (resourceName) =>
            ({ resourceType, resourceName, patternType: 'PREFIXED', principal, operation: 'ALL' }) as const
        )
      ),
      { resourceType: 'TOPIC', resourceName: '*', principal, operation: 'DESCRIBE' },
      { resourceType: 'CLUSTER', resourceName: 'kafka-cluster', principal, operation: 'ALTER' }
    ])
  return {
    brokers,
    secure: `localhost:${securePort}`,
    kafka,
    readOrders: async () => (await read(kafka, 'orders')).map((line) => line.split(' ')[2]).sort(),
    kill: () => broker.kill(),
    async restart(): Promise<void> {
      broker = await startBroker(options)
    },
    async [Symbol.asyncDispose](): Promise<void> {
      await kafka.close()
      await broker[Symbol.asyncDispose]()
    }
  }
}
type Site = Awaited<ReturnType<typeof startSite>>

async function startBilling({ brokers }: Site) {
  const builder = new StreamsBuilder()
  builder.stream(orders).groupByKey().count({ name: 'counts' }).toStream().to(totals)
  const streams = new KafkaStreams(builder.build(), {
    applicationId: 'billing',
    brokers,
    groupProtocol: 'streams',
    processingGuarantee: 'exactly_once_v2',
    logger
  })
  await streams.start()
  return streams
}

/** Adds an order, drains the application, and compares its last total with the number of orders. */
async function orderAndCount(site: Site, value: string): Promise<void> {
  await using _ = await startBilling(site)
  await site.kafka.producer().send(orders, { key: 'tea', value })
  await eventually(async () => assert.deepEqual(await read(site.kafka, 'orders', 'billing'), []), WAIT_MS)
  const rows = (await read(site.kafka, 'totals')).map((line) => line.split(' '))
  const last = rows.sort((a, b) => Number(a[4]) - Number(b[4])).at(-1)
  assert.equal(Number(last?.[2]), (await site.readOrders()).length)
}

/** Saves the guide's properties file with MirrorMaker's login, and returns the commands of the procedure. */
function prepareGuide(shell: Shell, { west, east }: { west: Site; east: Site }): string[] {
  const text = readPages('mirror/failover')
  const localize = (address: 'brokers' | 'secure') =>
    text.replace(/localhost:(1?)9092/g, (_, isEast) => (isEast ? east : west)[address])
  saveFiles(localize('secure'), shell.folder)
  const login = `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=${LOGIN} username="mirror" password="secret";\n`
  for (const name of ['standby.properties', 'client.properties'])
    writeFileSync(join(shell.folder, name), login, { flag: 'a' })
  return Array.from(localize('brokers').matchAll(/```sh\n(.*?)\n```/gs), ([, script]) => script)
}

async function run(shell: Shell, command: string, expectedCode = 0): Promise<string> {
  const [code] = await once(shell.start(`exec ${command} > output`), 'exit')
  const output = readFileSync(join(shell.folder, 'output'), 'utf8')
  assert.equal(code, expectedCode, `${command}\n${output}\n${shell.output.slice(-3000)}`)
  return output
}

/** Freezes MirrorMaker and kills the broker under traffic. Returns the acknowledged orders, whose index is their offset. */
async function loseWest(shell: Shell, { west, east }: { west: Site; east: Site }): Promise<[ChildProcess, string[]]> {
  await west.kafka.admin().createTopics(['orders', 'totals'].map((name) => ({ name, numPartitions: 1 })))
  await orderAndCount(west, 'first')
  const billing = await startBilling(west)
  const mirror = shell.start('connect-mirror-maker standby.properties')
  const [producer, admin, acknowledged] = [west.kafka.producer(), east.kafka.admin(), ['first']]
  const order = async (): Promise<void> => {
    const value = `west-${acknowledged.length}`
    await producer.send(orders, { key: 'tea', value })
    acknowledged.push(value)
    await sleep(100)
  }
  try {
    await eventually(async () => {
      await order()
      assert.ok((await admin.listConsumerGroupOffsets(['billing'])).get('billing')?.offsets.size, shell.output)
    }, WAIT_MS)
    for (let count = 0; count < 20; count++) {
      if (count === 15) mirror.kill('SIGSTOP')
      await order()
    }
    await west.kill()
  } finally {
    await billing.close({ timeoutMs: 1000 }).catch(() => undefined)
  }
  return [mirror, acknowledged]
}

async function surviveSiteLoss(standby: BrokerOptions): Promise<void> {
  using disk = new Shell()
  await using west = await startSite({ dataDir: disk.folder })
  await using east = await startSite(standby)
  using shell = new Shell()
  const [failover, uncopied, copyBack, check, rearm, lockOut] = prepareGuide(shell, { west, east })
  const [frozen, acknowledged] = await loseWest(shell, { west, east })

  assert.match(
    await run(shell, `${failover} --dry-run -o table`),
    /Reset the Streams application billing.*nothing changed/s
  )
  const { resets, isFenced }: FailoverReport = JSON.parse(await run(shell, failover))
  assert.deepEqual([isFenced, resets.length], [true, 1])
  const copied = await east.readOrders()
  await run(shell, `${resets[0].command} --command-config client.properties`)
  await orderAndCount(east, 'east')

  await west.restart()
  frozen.kill('SIGCONT')
  assert.deepEqual(await once(frozen, 'exit'), [1, null])
  assert.match(shell.output, /took over in a failover/)
  await run(shell, 'connect-mirror-maker standby.properties', 1)
  await run(shell, lockOut)
  await run(shell, uncopied, 1)
  await run(shell, lockOut.replace('--add', '--remove --force'))
  assert.deepEqual(await east.readOrders(), [...copied, 'east'].sort())
  const ranges = (await run(shell, uncopied))
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
  const { from, to } = ranges.find((range) => range.topic === 'orders')
  assert.deepEqual([...copied, ...acknowledged.slice(from, to + 1)].sort(), acknowledged.toSorted())

  shell.output = ''
  const back = shell.start(copyBack)
  await eventually(() => assert.match(shell.output, /MirrorMaker started: east->west/), WAIT_MS)
  await run(shell, check)
  back.kill()
  await once(back, 'exit')
  await orderAndCount(west, 'back')

  shell.output = ''
  shell.start(rearm)
  await eventually(() => assert.match(shell.output, /MirrorMaker started: west->east/), WAIT_MS)
  await run(shell, 'odradek mirror check standby.properties --wait 90')
  for (const site of [west, east]) assert.deepEqual(await site.readOrders(), [...copied, 'east', 'back'].sort())
}

test('the guide fails over to Odradek and back, and accounts for every record', () => surviveSiteLoss({}))

test('the guide fails over to Apache Kafka and back, and accounts for every record', async (t) => {
  if (toolchain(t, 'Java with Maven', kafkaClassPath) !== undefined) await surviveSiteLoss({ kind: 'apache' })
})
