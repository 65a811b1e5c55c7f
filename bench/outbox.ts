// node bench/outbox.ts [orders] [delay] [drain] [--parties Odradek,pg-boss] [--rounds 5]: the outbox of odradek/postgres
// beside pg-boss and Graphile Worker, which it installs. Each party has its own PostgreSQL server and service process.
// PostgreSQL and the broker both wait for the disk.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { freePort, startBroker } from '../test/support/brokers.ts'
import { PASSWORD, Server } from '../test/support/postgres/instance.ts'
import { cached, hashOf, postgresPrograms, run } from '../test/support/toolchains.ts'
import { PARTIES, type PartyName } from './outbox/parties.ts'
import type { Load } from './outbox/service.ts'
import { cpuSeconds, median } from './support.ts'

const PACKAGES = ['pg@8.23.1', 'pg-boss@12.40.0', 'graphile-worker@0.18.0']
/** These restore PostgreSQL's defaults, which the servers of tests change. */
const SETTINGS = ['fsync=on', 'autovacuum=on', 'shared_buffers=128MB', 'wal_level=replica']
const LOADS: Record<string, Load> = {
  orders: { writers: 8, orders: 2000, pauseMs: 0 },
  delay: { writers: 1, orders: 60, pauseMs: 30 }
}
const WARM_UP: Load = { writers: 8, orders: 2000, pauseMs: 0 }
/** Under load, a batch has many orders, so the code that runs once for each batch stays cold. */
const SINGLE_WARM_UP: Load = { writers: 1, orders: 1000, pauseMs: 5 }

/** The CPU seconds of children that have exited, such as autovacuum workers. */
function exitedSeconds(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' ')
  return (Number(fields[13]) + Number(fields[14])) / 100
}

async function startParty(name: PartyName, stack: AsyncDisposableStack) {
  const folder = cached(`postgres-queues-${hashOf(PACKAGES.join())}`, (target) => {
    run('npm', ['install', '--prefix', target, '--ignore-scripts', '--no-audit', '--no-fund', ...PACKAGES])
  })
  const server = stack.use(new Server(postgresPrograms(), await freePort()))
  await server.start(...SETTINGS)
  const postgres = Number.parseInt(readFileSync(join(server.folder, 'data/postmaster.pid'), 'utf8'), 10)
  const broker = name === 'Odradek' ? stack.use(await startBroker()) : undefined

  const url = `postgres://postgres:${encodeURIComponent(PASSWORD)}@127.0.0.1:${server.port}/postgres`
  const setup = { name, folder, url, brokers: broker?.bootstrapServers }
  const child = fork(join(import.meta.dirname, 'outbox/service.ts'), [JSON.stringify(setup)])
  stack.defer(() => void child.kill('SIGKILL'))
  const exited = new AbortController()
  child.on('exit', () => exited.abort())
  const receive = async () => (await once(child, 'message', { signal: exited.signal }))[0]
  await receive()

  const ask = (request: Load | 'drain') => {
    child.send(request)
    return receive()
  }
  const readCpu = () => [
    cpuSeconds(Number(child.pid)),
    cpuSeconds(postgres) + exitedSeconds(postgres),
    broker ? cpuSeconds(broker.pid) : 0
  ]
  return { name, ask, readCpu }
}

type Party = Awaited<ReturnType<typeof startParty>>

async function measure({ ask, readCpu }: Party, load: Load) {
  const before = readCpu()
  const delays: number[] = await ask(load)
  const cpu = readCpu().map((seconds, index) => (1000 * (seconds - before[index])) / load.orders)
  const [service, postgres, broker] = cpu
  return { 'CPU ms': service + postgres + broker, service, postgres, broker, 'delay ms': median(delays) }
}

async function compare(parties: readonly Party[], load: Load, roundCount: number): Promise<void> {
  for (const party of parties) await party.ask(load.pauseMs > 0 ? SINGLE_WARM_UP : load)
  const results = parties.map((): Record<string, number>[] => [])
  for (let round = 0; round < roundCount; round++) {
    for (const [index, party] of parties.entries()) results[index].push(await measure(party, load))
    const totals = parties.map(({ name }, index) => `${name} ${results[index][round]['CPU ms'].toFixed(2)}`)
    console.log(`Round ${round + 1}, CPU ms per order: ${totals.join(', ')}`)
  }

  const rows = results.map((rounds, index) => {
    const medians = Object.keys(rounds[0]).map((key) => [key, Number(median(rounds.map((r) => r[key])).toFixed(2))])
    return [parties[index].name, Object.fromEntries(medians)]
  })
  console.log(load)
  console.table(Object.fromEntries(rows))
}

const { values, positionals } = parseArgs({
  options: {
    parties: { type: 'string', default: Object.keys(PARTIES).join() },
    rounds: { type: 'string', default: '5' }
  },
  allowPositionals: true
})
const names = values.parties.split(',') as PartyName[]
if (names.some((name) => !(name in PARTIES))) throw new Error(`The parties are ${Object.keys(PARTIES).join(', ')}`)
if (!/^[1-9]\d*$/.test(values.rounds)) throw new Error('--rounds takes a positive integer')
const parts = positionals.length > 0 ? positionals : [...Object.keys(LOADS), 'drain']
if (parts.some((part) => part !== 'drain' && !(part in LOADS))) throw new Error('The parts are orders, delay and drain')

const loads = parts.flatMap((part) => LOADS[part] ?? [])
if (loads.length > 0) {
  await using stack = new AsyncDisposableStack()
  const parties: Party[] = []
  for (const name of names) parties.push(await startParty(name, stack))
  for (const party of parties) await party.ask(WARM_UP)
  for (const load of loads) await compare(parties, load, Number(values.rounds))
}
if (parts.includes('drain')) {
  await using stack = new AsyncDisposableStack()
  console.table(await (await startParty('Odradek', stack)).ask('drain'))
}
