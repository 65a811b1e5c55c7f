// npm run chaos [-- --seconds N --seed N --zero-copy] runs a cluster of three processes. In each round it kills,
// suspends, disconnects or slows down nodes, or fills, freezes, wipes or damages their disks. Real clients run the
// loads of the simulation (test/cluster/loads) and check their guarantees at the end of the round. The last line lists
// the checks. It needs Linux, because each machine of the cluster is a set of namespaces.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { createPrng, type Prng } from '@odradek/base'
import { Kafka } from '@odradek/client'
import { TestNetwork } from '@odradek/testkit/hosts'
import { type LoadName, loadSettings, loads } from '../../test/cluster/loads/all.ts'
import type { Load } from '../../test/cluster/loads/clients.ts'
import { flipBits } from './flipped-bits.ts'
import { hostName, Machine } from './machines.ts'
import { RealClients } from './real-clients.ts'
import { Rereading } from './rereading.ts'

const IDS = [1, 2, 3]
const ROUND_MS = 20_000
const IN_SYNC_MS = 120_000
const NODE = join(import.meta.dirname, 'node.ts')

if (process.env.ODRADEK_CHAOS === undefined) {
  // Only the machine's root may mount a file system that can be frozen.
  const user = process.getuid?.() === 0 ? [] : ['--user', '--map-root-user']
  const own = [...user, '--net', '--uts', '--mount', process.execPath, ...process.execArgv, ...process.argv.slice(1)]
  const { status, error } = spawnSync('unshare', own, { stdio: 'inherit', env: { ...process.env, ODRADEK_CHAOS: '1' } })
  if (error !== undefined) console.error(`This needs the command unshare of Linux: ${error.message}`)
  process.exit(status ?? 1)
}

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '120' },
    seed: { type: 'string', default: '1' },
    'zero-copy': { type: 'boolean' }
  }
})
if (!(Number(values.seconds) > 0)) throw new Error(`--seconds ${values.seconds}: write a number, such as 600`)
const random = createPrng(values.seed)
const network = await TestNetwork.create()
const machines: Machine[] = []
const brokers = IDS.map((id) => `${hostName(id)}:9092`).join()
const counts = new Map<string, number>()

function start(machine: Machine, ...options: string[]): Promise<void> {
  const { id, disks } = machine
  const properties = {
    'process.roles': 'broker,controller',
    'node.id': String(id),
    'controller.quorum.voters': IDS.map((voter) => `${voter}@${hostName(voter)}:9093`).join(),
    'controller.listener.names': 'CONTROLLER',
    listeners: 'PLAINTEXT://:9092,CONTROLLER://:9093',
    'log.dirs': disks.map(({ data }) => data).join(),
    'odradek.disk.stall.ms': '2000',
    'default.replication.factor': '3',
    'broker.session.timeout.ms': '4000',
    'broker.heartbeat.interval.ms': '500',
    'replica.lag.time.max.ms': '4000',
    ...(values['zero-copy'] && { 'log.retention.check.interval.ms': '1000', 'log.initial.task.delay.ms': '1000' }),
    ...loadSettings
  }
  if (values['zero-copy']) options.push('--zero-copy')
  return machine.run(['--disable-warning=ExperimentalWarning', NODE, JSON.stringify(properties), ...options])
}

/** Each starts a fault and returns the function that ends it. */
const faults: Record<string, (machine: Machine, random: Prng) => () => unknown> = {
  'kill -9': (machine) => {
    void machine.kill()
    return () => undefined
  },
  stop: (machine) => {
    machine.signal('SIGSTOP')
    return () => machine.signal('SIGCONT')
  },
  'cut off': (machine) => {
    machine.host.setCable(false)
    return () => machine.host.setCable(true)
  },
  'new address': (machine) => {
    machine.host.setCable(false)
    return () => machine.move()
  },
  'cut one way': (machine, random) => {
    const { address } = random.pick(machines.filter((each) => each !== machine)).host
    machine.host.lose(address, true)
    return () => machine.host.lose(address, false)
  },
  'slow link': (machine) => machine.slow(),
  'full disk': (machine, random) => {
    const disk = random.pick(machine.disks)
    disk.fill()
    return () => disk.free()
  },
  'frozen disk': (machine, random) => {
    const disk = random.pick(machine.disks)
    disk.freeze()
    return () => disk.thaw()
  }
}

const count = (name: string): void => void counts.set(name, (counts.get(name) ?? 0) + 1)

/**
 * The node must refuse the empty disk, and start after a format. A disk is wiped only while the other nodes have all
 * its records.
 */
async function wipe(machine: Machine, random: Prng): Promise<void> {
  await whenInSync()
  count('wiped disk')
  await machine.kill()
  machine.disks[1].wipe()
  await start(machine)
  if (machine.isRunning) throw new Error(`node ${machine.id} has started with an empty disk`)
  await sleep(random.below(3_000))
  await start(machine, '--format')
  await restart()
}

async function whenInSync(): Promise<void> {
  await using kafka = new Kafka({ brokers })
  const admin = kafka.admin()
  const isInSync = async (): Promise<boolean> => {
    const names = [...(await admin.listTopics({ listInternal: true })).keys()]
    const topics = [...(await admin.describeTopics(names)).values()]
    return topics.every(({ partitions }) => partitions.every(({ isr, replicas }) => isr.length === replicas.length))
  }
  const deadlineMs = performance.now() + IN_SYNC_MS
  // A load may delete a topic between the two requests.
  while (!(await isInSync().catch(() => false))) {
    if (performance.now() > deadlineMs)
      throw new Error(`replicas are out of sync ${IN_SYNC_MS} ms after the last fault`)
    await sleep(500)
  }
}

/** One fault after the other, sometimes on two machines at once. */
async function upset(random: Prng, untilMs: number): Promise<void> {
  while (performance.now() < untilMs) {
    const chosen = random.pick(machines)
    if (random.chance(0.15) && chosen.disks.length > 1) {
      await wipe(chosen, random)
      continue
    }
    if (random.chance(0.1) || !counts.has('flipped bits')) {
      await whenInSync()
      count('flipped bits')
      await flipBits(
        brokers,
        machines.map(({ disks }) => disks.map(({ data }) => data)),
        random
      )
      continue
    }
    const victims = random.chance(0.2) ? machines.filter((machine) => machine !== chosen) : [chosen]
    const ends = victims.map((machine) => {
      const name = random.pick(Object.keys(faults))
      count(name)
      return faults[name](machine, random)
    })
    await sleep(random.below(6_000))
    for (const end of ends) await end()
    await restart()
    await sleep(random.below(3_000))
  }
}

/** Restarts the nodes that were killed, or had stopped with a full disk. */
async function restart(): Promise<void> {
  const ended = machines.filter(({ isRunning }) => !isRunning)
  await Promise.all(ended.map((machine) => start(machine)))
  const failed = ended.find(({ isRunning }) => !isRunning)
  if (failed !== undefined) throw new Error(`node ${failed.id} does not start`)
}

async function round(number: number): Promise<string[]> {
  const chance = random.fork(`round ${number}`)
  const names = (Object.keys(loads) as LoadName[]).filter(() => chance.below(3) > 0)
  const clients = new RealClients(chance.fork('load'), number, brokers)
  const running: Load[] = names.map((name) => new loads[name](clients))
  if (values['zero-copy']) running.push(new Rereading(clients))
  await Promise.all(running.map((load) => load.prepare()))
  for (const load of running) load.start()
  await upset(chance.fork('faults'), performance.now() + ROUND_MS)
  clients.isOver = true
  await Promise.all(running.map((load) => load.finish()))
  clients.check()
  return names
}

const checked = new Map<string, number>()
let rounds = 0
try {
  network.join('clients')
  // A node with two disks does not call sendfile.
  for (const id of IDS) machines.push(await Machine.make(id, network, values['zero-copy'] ? 1 : 2))
  if (!machines.every(({ disks }) => disks.every(({ canFreeze }) => canFreeze))) {
    console.log('No disk is frozen in this run: that needs root, loop devices, mkfs.ext4 and fsfreeze.')
    delete faults['frozen disk']
  }
  await restart()
  const endMs = performance.now() + Number(values.seconds) * 1000
  while (performance.now() < endMs) {
    const names = await round(++rounds)
    for (const name of names) checked.set(name, (checked.get(name) ?? 0) + 1)
    console.log(`round ${rounds}: ${names.join(', ')}`)
  }
  const list = (found: ReadonlyMap<string, number>): string =>
    Array.from(found, ([name, count]) => `${name} ${count}`).join(', ')
  const sentBytes = machines.reduce((sum, { sendfileBytes }) => sum + sendfileBytes, 0)
  if (values['zero-copy'] && sentBytes === 0) throw new Error('no bytes were sent with sendfile')
  if (values['zero-copy']) console.log(`sendfile: ${Math.round(sentBytes / 1e6)} MB`)
  console.log(`faults: ${list(counts)}`)
  console.log(`Nothing was lost in ${rounds} rounds (seed ${values.seed}). Checked: ${list(checked)}.`)
} catch (error) {
  for (const { id, errors, output } of machines)
    console.error(`---- errors of node ${id}\n${errors.join('\n')}\n---- its last output\n${output.slice(-6_000)}`)
  console.error(`Round ${rounds} of seed ${values.seed} failed:`, error)
  process.exitCode = 1
} finally {
  for (const machine of machines) await machine.remove()
  await network[Symbol.asyncDispose]()
}
// Clients of a failed round may still be running.
process.exit()
