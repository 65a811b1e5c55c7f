// Three nodes with default timeouts, each in its own network namespace. Needs Linux, root, iproute2 and, for the soak
// test, iptables.
//
//   node bench/fail-over/link-down.ts [ROUNDS]        how long writes pause when a node's link goes down
//   node bench/fail-over/link-down.ts soak [SECONDS]  drops 1% of all packets, and fails if a broker is fenced
//
// The soak test creates no CPU load itself. It reports the load average of the machine.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { loadavg } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka } from '../../packages/client/src/index.ts'
import type { TestHost } from '../../packages/testkit/src/hosts/test-host.ts'
import { TestNetwork } from '../../packages/testkit/src/hosts/test-network.ts'

const INSIDE = '--inside-namespace'
const PARTITIONS = [0, 1, 2].map((partition) => ({ topic: 'pause', partition }))
const FENCED = /Broker \d+ is fenced/g
const tool = (name: string): string => join(import.meta.dirname, '../../node_modules/.bin', name)

if (process.argv[2] !== INSIDE) {
  const command = [process.execPath, import.meta.filename, INSIDE, ...process.argv.slice(2)]
  process.exit(spawnSync('unshare', ['--net', '--uts', '--mount', ...command], { stdio: 'inherit' }).status ?? 1)
}

await using network = await TestNetwork.create()
network.join('client')
const hosts = await Promise.all([1, 2, 3].map((id) => network.addHost(`node${id}`)))
const nodes = await Promise.all(hosts.map((host, index) => startNode(host, index + 1)))
await using kafka = new Kafka({ brokers: hosts.map(({ address }) => `${address}:9092`) })
const admin = kafka.admin()
const producer = kafka.producer()
await admin.createTopics([{ name: 'pause', replicasAssignments: { 0: [1, 2, 3], 1: [2, 3, 1], 2: [3, 1, 2] } }])

const [mode = '3', seconds = '600'] = process.argv.slice(3)
if (mode === 'soak') await soak(Number(seconds))
else for (let cuts = 0; cuts < 2 * Number(mode); cuts++) await cutLink(cuts % 2 === 1)

async function startNode(host: TestHost, id: number) {
  const file = join(host.folder, 'server.properties')
  const settings = [
    `node.id=${id}`,
    'process.roles=broker,controller',
    `listeners=PLAINTEXT://${host.address}:9092,CONTROLLER://${host.address}:9093`,
    'controller.listener.names=CONTROLLER',
    `controller.quorum.voters=${hosts.map(({ address }, index) => `${index + 1}@${address}:9093`)}`,
    `log.dirs=${join(host.folder, 'data')}`,
    'min.insync.replicas=2'
  ]
  writeFileSync(file, settings.join('\n'))
  await host.start(tool('kafka-storage'), 'format', '-t', 'Z29sZGVuLWNsdXN0ZXItMQ', '-c', file).result()
  const node = host.start(tool('kafka-server-start'), file)
  await node.printed(/Kafka Server started/)
  return node
}

function countInLogs(pattern: RegExp): number {
  return nodes.flatMap(({ output }) => output.match(pattern) ?? []).length
}

/** Writes a record to each partition, and returns how long that took. */
async function write(): Promise<number> {
  const startMs = performance.now()
  await Promise.all(PARTITIONS.map(({ topic, partition }) => producer.send(topic, { partition, value: 'x' })))
  return Math.round(performance.now() - startMs)
}

async function until(condition: () => boolean | Promise<boolean>, intervalMs: number): Promise<number> {
  const startMs = performance.now()
  for (; !(await condition()); await sleep(intervalMs))
    assert.ok(performance.now() - startMs < 60_000, `never true: ${condition}`)
  return Math.round(performance.now() - startMs)
}

async function cutLink(isController: boolean): Promise<void> {
  await until(async () => {
    await admin.electLeaders('PREFERRED', PARTITIONS).outcomes()
    const { partitions } = (await admin.describeTopics(['pause'])).get('pause') ?? assert.fail()
    return partitions.every(({ isr, leader, partition }) => isr.length === 3 && leader?.id === partition + 1)
  }, 500)
  // The cut falls anywhere between two heartbeats.
  await sleep(2500 + Math.random() * 2000)
  await write()

  const { leaderId } = await admin.describeMetadataQuorum()
  const host = hosts[isController ? leaderId - 1 : leaderId % 3]
  const before = countInLogs(FENCED)
  host.setCable(false)
  const [fencedMs, writeMs] = await Promise.all([until(() => countInLogs(FENCED) > before, 20), write()])
  host.setCable(true)
  const cut = isController ? 'active controller' : 'other node'
  console.log(JSON.stringify({ cut, fencedMs, writeMs, load: loadavg()[0] }))
}

async function soak(durationSeconds: number): Promise<void> {
  const rule = '-A INPUT -i eth0 -m statistic --mode random --probability 0.01 -j DROP'.split(' ')
  for (const host of hosts) await host.start('iptables', ...rule).result()

  const loads: number[] = []
  let longestWriteMs = 0
  for (const endMs = performance.now() + durationSeconds * 1000; performance.now() < endMs; await sleep(500)) {
    longestWriteMs = Math.max(longestWriteMs, await write())
    loads.push(loadavg()[0])
  }

  const rules = await Promise.all(hosts.map((host) => host.start('iptables', '-nvxL', 'INPUT').result()))
  const dropped = rules.map((text) => Number(/(\d+) +\d+ DROP/.exec(text)?.[1]))
  const fenced = countInLogs(FENCED)
  const elections = countInLogs(/Became leader of the metadata quorum/g)
  loads.sort((a, b) => a - b)
  const load = { min: loads[0], median: loads[loads.length >> 1], max: loads.at(-1) }
  console.log(JSON.stringify({ fenced, elections, dropped, longestWriteMs, load }))
  assert.ok(Math.min(...dropped) > 0, 'no packets were dropped')
  assert.equal(fenced, 0, 'a healthy broker was fenced')
}
