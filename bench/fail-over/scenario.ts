// One scenario of link-down.ts, which starts this program in new namespaces and receives its results.
import assert from 'node:assert/strict'
import { loadavg } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka } from 'odradek'
import { TestNetwork } from '../../packages/foundation/testkit/src/hosts/test-network.ts'
import { Load } from './load.ts'
import { startNodes, waitForBrokers, within } from './nodes.ts'
import { listWorkloads, type prepareClients } from './workloads.ts'

export type Scenario = {
  readonly broker: string
  readonly fault: string
  readonly seconds: number
  readonly only?: string
  readonly clients?: ReturnType<typeof prepareClients>
}

export interface Result {
  readonly name: string
  /** Null if the workload had not resumed at the end. */
  readonly waitMs: number | null
  readonly errors: readonly string[]
  readonly checked: number
  readonly violations: readonly string[]
}

/** Longer than a broker's session, because a stall may begin only when the broker is fenced. */
const OBSERVATION_MS = 12_000
const INTERNAL_TOPICS = {
  __consumer_offsets: 'compact',
  __transaction_state: 'compact',
  __share_group_state: 'delete'
} as const

const { broker, fault, seconds, only = '', clients }: Scenario = JSON.parse(process.argv[2])
await using network = await TestNetwork.create()
const { hosts, nodes, brokers } = await startNodes(network, broker)
const kafka = new Kafka({ brokers, logger: {} })
const admin = kafka.admin()
await waitForBrokers(admin)

// The victim leads one partition of each topic, and is every client's coordinator.
const { leaderId } = await admin.describeMetadataQuorum()
const victim = fault === 'controller' ? leaderId : (leaderId % 3) + 1
const listReplicas = (partition: number) => [0, 1, 2].map((index) => ((victim - 1 + partition + index) % 3) + 1)
const replicasAssignments = { 0: listReplicas(0), 1: listReplicas(1), 2: listReplicas(2) }

const results = fault === 'soak' ? await soak() : await measure()
await new Promise((resolve) => process.send?.(results, resolve))
// The clients are not closed, because they would wait for the victim.
await network[Symbol.asyncDispose]()
process.exit()

async function startLoads(): Promise<Load[]> {
  const workloads = listWorkloads(clients ?? assert.fail()).filter(({ name }) => new RegExp(only).test(name))
  const loads = workloads.map((workload, index) => new Load(workload, `load-${index}`))
  await admin.createTopics([
    ...Object.entries(INTERNAL_TOPICS).map(([name, policy]) => ({
      name,
      replicasAssignments: { 0: listReplicas(0) },
      configs: { 'cleanup.policy': policy }
    })),
    ...loads.map(({ topic }) => ({ name: topic, replicasAssignments }))
  ])
  await Promise.all(loads.map((load) => load.start({ brokers, folder: network.folder })))

  const findLate = () =>
    loads.filter(({ isPrompt }) => !isPrompt).map(({ workload, errors }) => [workload.name, ...errors])
  assert.ok(await within(90_000, () => findLate().length === 0), `did not start: ${findLate().join('\n')}`)
  return loads
}

async function measure(): Promise<Result[]> {
  const loads = await startLoads()
  // The fault falls anywhere between two heartbeats.
  await sleep(3000 + Math.random() * 2000)
  assert.equal((await admin.describeMetadataQuorum()).leaderId, leaderId, 'the controller changed before the fault')

  const [host, controller] = [hosts[victim - 1], hosts[leaderId - 1]]
  if (fault === 'link') {
    host.lose(controller.address)
    controller.lose(host.address)
  } else host.setCable(false)
  for (const load of loads) load.onFault()
  await sleep(OBSERVATION_MS)
  await within(seconds * 1000 - OBSERVATION_MS, () => loads.every(({ isPrompt }) => isPrompt))

  const survivors = new Kafka({ brokers: brokers.split(',').toSpliced(victim - 1, 1), logger: {} })
  const outcomes = loads.map(async (load) => ({
    name: load.workload.name,
    waitMs: load.isPrompt ? load.longestWaitMs : null,
    errors: [...load.errors],
    ...(await load.verify(survivors))
  }))
  // The victim's stale metadata must not mislead the readers.
  nodes[victim - 1].child.kill('SIGKILL')
  return Promise.all(outcomes)
}

async function soak(): Promise<Result[]> {
  await admin.createTopics([{ name: 'soak', replicasAssignments }])
  const producer = kafka.producer()
  const rule = '-A INPUT -i eth0 -m statistic --mode random --probability 0.01 -j DROP'.split(' ')
  for (const host of hosts) await host.start('iptables', ...rule).result()

  const loads: number[] = []
  let longestWriteMs = 0
  for (const endMs = performance.now() + seconds * 1000; performance.now() < endMs; await sleep(500)) {
    const startMs = performance.now()
    await Promise.all([0, 1, 2].map((partition) => producer.send('soak', { partition, value: 'x' })))
    longestWriteMs = Math.max(longestWriteMs, Math.round(performance.now() - startMs))
    loads.push(loadavg()[0])
  }

  const rules = await Promise.all(hosts.map((host) => host.start('iptables', '-nvxL', 'INPUT').result()))
  const dropped = rules.map((text) => Number(/(\d+) +\d+ DROP/.exec(text)?.[1]))
  const countInLogs = (pattern: RegExp) => nodes.flatMap(({ output }) => output.match(pattern) ?? []).length
  const fenced = countInLogs(/Broker \d+ is fenced/g)
  const elections = countInLogs(/Became leader of the metadata quorum/g)
  loads.sort((a, b) => a - b)
  const load = { min: loads[0], median: loads[loads.length >> 1], max: loads.at(-1) }
  console.log(JSON.stringify({ fenced, elections, dropped, longestWriteMs, load }))
  assert.ok(Math.min(...dropped) > 0, 'no packets were dropped')
  assert.equal(fenced, 0, 'a healthy broker was fenced')
  return []
}
