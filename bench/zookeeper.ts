// npm run bench -- --part zookeeper [--rounds N] [--requests N] [--built | --sources]
//
// One ZooKeeper service, ours and Apache's in turn, under the same clients. Each load runs twice and the second run
// counts, so that both compilers are warm. The table has the median of the rounds, and their range. Ours runs as it is
// installed (`--built` takes the last `npm run build`), because stripping the types of the sources (`--sources`) costs
// time at the start, and memory.
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { createNodeWorld } from '@odradek/world/node'
import { ZooKeeperClient } from '@odradek/zookeeper/client'
import { repositoryRoot, zooKeeperClassPath } from '../test/interop/support/toolchains.ts'
import { type ServiceKind, startZooKeeper } from '../test/interop/support/zookeeper.ts'

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '3' },
    requests: { type: 'string', default: '30000' },
    built: { type: 'boolean' },
    sources: { type: 'boolean' }
  }
})
const rounds = Number(values.rounds)
const requests = Number(values.requests)
const bin = join(repositoryRoot, values.sources ? 'packages/cli/bin' : 'dist/odradek/lib/bin')
const CLIENTS = 10
/** The number of requests that one client has in flight. */
const WINDOW = 50
const TICKS_A_SECOND = 100
/** The flags of Kafka's zookeeper-server-start.sh. Those of the tests favour a quick start over speed. */
const JAVA_FLAGS = [
  '-Xmx512M',
  '-Xms512M',
  '-XX:+UseG1GC',
  '-XX:MaxGCPauseMillis=20',
  '-XX:InitiatingHeapOccupancyPercent=35'
]

type Request = (client: ZooKeeperClient, index: number) => Promise<unknown>
type Figures = Map<string, number>

function usageOf(pid: number): { cpuMs: number; memoryMb: number } {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' ')
  const resident = /VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]
  return {
    cpuMs: ((Number(fields[11]) + Number(fields[12])) * 1000) / TICKS_A_SECOND,
    memoryMb: Number(resident) / 1024
  }
}

async function load(
  clients: readonly ZooKeeperClient[],
  window: number,
  count: number,
  request: Request
): Promise<void> {
  let next = 0
  const worker = async (client: ZooKeeperClient): Promise<void> => {
    while (next < count) await request(client, next++)
  }
  await Promise.all(clients.flatMap((client) => Array.from({ length: window }, () => worker(client))))
}

async function measure(kind: ServiceKind): Promise<Figures> {
  const began = performance.now()
  await using service = await startZooKeeper(kind, { javaFlags: JAVA_FLAGS, bin })
  const figures: Figures = new Map([['start until the first answer, ms', performance.now() - began]])
  figures.set('memory when idle, MB', usageOf(service.pid).memoryMb)
  const world = createNodeWorld({ logLevel: 'OFF' })
  const servers = `127.0.0.1:${service.port}`
  const clients = await Promise.all(Array.from({ length: CLIENTS }, () => ZooKeeperClient.connect({ world, servers })))
  const time = async (name: string, count: number, request: Request, isAlone = false): Promise<void> => {
    const before = usageOf(service.pid)
    const fromMs = performance.now()
    await load(isAlone ? clients.slice(0, 1) : clients, isAlone ? 1 : WINDOW, count, request)
    figures.set(`${name} a second`, (count / (performance.now() - fromMs)) * 1000)
    if (!isAlone)
      figures.set(`processor time for 1000 ${name}, ms`, ((usageOf(service.pid).cpuMs - before.cpuMs) / count) * 1000)
  }
  const value = Buffer.alloc(100, 'x')
  for (const part of ['first', 'second']) {
    const write: Request = (client, index) => client.setData(`/${part}-${index % 1000}`, value)
    const read: Request = (client, index) => client.getData(`/${part}-${index % 1000}`)
    await time('creates', requests, (client, index) => client.create(`/${part}-${index}`, value))
    await time('writes', requests, write)
    await time('reads', requests * 2, read)
    await time('single writes', requests / 100, write, true)
    await time('single reads', requests / 20, read, true)
  }
  figures.set('memory after the run, MB', usageOf(service.pid).memoryMb)
  await Promise.all(clients.map((client) => client.close()))
  return figures
}

function cell(runs: readonly Figures[], name: string): string {
  const sorted = runs.map((run) => Math.round(run.get(name) ?? 0)).sort((a, b) => a - b)
  const [median, least, most] = [sorted.length >> 1, 0, sorted.length - 1].map((index) =>
    sorted[index].toLocaleString('en-US')
  )
  return `${median} (${least} to ${most})`
}

if (!values.built && !values.sources) execFileSync(process.execPath, [join(repositoryRoot, 'scripts/build/build.mjs')])
// The first call downloads the jars, which must not count as a start.
zooKeeperClassPath()
const runs: Record<ServiceKind, Figures[]> = { odradek: [], apache: [] }
for (let round = 0; round < rounds; round++)
  for (const kind of ['odradek', 'apache'] as const) runs[kind].push(await measure(kind))
console.log('| | Odradek | Apache ZooKeeper |\n|---|---|---|')
for (const name of runs.odradek[0].keys())
  console.log(`| ${name} | ${cell(runs.odradek, name)} | ${cell(runs.apache, name)} |`)
