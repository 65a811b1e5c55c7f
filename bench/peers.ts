// node bench/peers.ts [ROW]... [--package FOLDER] [--old FOLDER] [--alone] [--rounds 3] [--scale 1]
//
// The client, Streams, queues and Connect beside their peers, in CPU seconds per million records. Each measurement has
// a new process, and the parties of a row alternate. `--package` is a checkout or a built `odradek` package (default:
// dist/odradek), `--old` adds another one as a party, and `--alone` leaves out the peers. `--scale` multiplies the size
// of each load.
// No server waits for the disk; durable.ts measures that.
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { Kafka } from 'odradek'
import { startBroker } from '../test/support/brokers.ts'
import { repositoryRoot } from '../test/support/toolchains.ts'
import { prepareConsumer, prepareProducer, prepareQueue, prepareQueueWithServer } from './peers/node-rows.ts'
import type { Party, Prepare } from './peers/row.ts'
import { prepareSink, prepareSource } from './peers/sink-row.ts'
import { prepareStreams } from './peers/streams-rows.ts'
import { median } from './support.ts'

interface Row {
  readonly peers: readonly string[]
  readonly prepare: Prepare
  /** The highest ratio of Odradek's median to that of `party`, in this row or in another. */
  readonly target?: { readonly ratio: number; readonly party: string; readonly row?: string }
}

const CLIENTS = ['kafkajs', 'Platformatic']
const SINGLE_ADD = { peers: ['BullMQ'], prepare: prepareQueueWithServer, target: { ratio: 1.25, party: 'BullMQ' } }
const ROWS: Record<string, Row> = {
  send: { peers: CLIENTS, prepare: prepareProducer },
  'send-batch': { peers: CLIENTS, prepare: prepareProducer },
  consume: { peers: CLIENTS, prepare: prepareConsumer },
  'consume-recommended': {
    peers: [],
    prepare: prepareConsumer,
    target: { ratio: 1.2, party: 'Odradek', row: 'consume' }
  },
  window: { peers: ['Java'], prepare: prepareStreams('window', 300_000), target: { ratio: 0.8, party: 'Java' } },
  join: { peers: ['Java'], prepare: prepareStreams('join', 300_000), target: { ratio: 0.7, party: 'Java' } },
  'join-small': { peers: [], prepare: prepareStreams('join', 120_000) },
  'join-large': {
    peers: [],
    prepare: prepareStreams('join', 1_200_000),
    target: { ratio: 1.25, party: 'Odradek', row: 'join-small' }
  },
  add: SINGLE_ADD,
  'add-delayed': SINGLE_ADD,
  'add-concurrent': { peers: ['BullMQ'], prepare: prepareQueue },
  process: { peers: ['BullMQ'], prepare: prepareQueue },
  plain: { peers: ['BullMQ'], prepare: prepareQueueWithServer, target: { ratio: 1.05, party: 'old' } },
  priority: { peers: ['BullMQ'], prepare: prepareQueueWithServer, target: { ratio: 1, party: 'BullMQ' } },
  source: { peers: [], prepare: prepareSource, target: { ratio: 1.05, party: 'old' } },
  sink: { peers: ['Debezium'], prepare: prepareSink, target: { ratio: 1, party: 'Debezium' } }
}

const { values, positionals } = parseArgs({
  options: {
    package: { type: 'string', default: join(repositoryRoot, 'dist/odradek') },
    old: { type: 'string' },
    alone: { type: 'boolean' },
    rounds: { type: 'string', default: '3' },
    scale: { type: 'string', default: '1' }
  },
  allowPositionals: true
})
const names = positionals.length > 0 ? positionals : Object.keys(ROWS)
if (names.some((name) => !(name in ROWS))) throw new Error(`The rows are ${Object.keys(ROWS).join(', ')}`)
const builtPackage = resolve(values.package)
if (!['lib', 'packages'].some((folder) => existsSync(join(builtPackage, folder)))) {
  throw new Error(`${builtPackage} is neither a checkout nor a built package: npm run build`)
}

const builds: Party[] = [{ name: 'Odradek', package: builtPackage }]
if (values.old !== undefined) builds.push({ name: 'old', package: resolve(values.old) })

/** Returns the median of each party. */
async function measureRow(row: string): Promise<Map<string, number>> {
  await using stack = new AsyncDisposableStack()
  const { bootstrapServers: brokers, pid: brokerPid } = stack.use(await startBroker({ builtPackage }))
  const kafka = stack.use(new Kafka({ brokers }))
  const measure = await ROWS[row].prepare({
    row,
    scale: Number(values.scale),
    builtPackage,
    brokers,
    brokerPid,
    kafka,
    stack
  })

  const parties = [...builds, ...(values.alone ? [] : ROWS[row].peers.map((name) => ({ name })))]
  const samples = parties.map((): number[] => [])
  for (let round = 1; round <= Number(values.rounds); round++) {
    for (const [at, party] of parties.entries()) {
      const cost = await measure(party, `run_${round}_${at}`)
      samples[at].push(cost)
      console.error(`${row}, round ${round}, ${party.name}: ${cost.toFixed(2)}`)
    }
  }
  return new Map(parties.map(({ name }, at) => [name, median(samples[at])]))
}

const medians = new Map<string, Map<string, number>>()
for (const name of names) medians.set(name, await measureRow(name))

console.log('| row | Odradek | others (Odradek / other) | target |\n|---|---|---|---|')
for (const [name, [[, own], ...others]] of medians) {
  const compared = others.map(([party, cost]) => `${party} ${cost.toFixed(1)} (${(own / cost).toFixed(2)}×)`)
  console.log(`| ${name} | ${own.toFixed(1)} | ${compared.join(', ')} | ${judge(name, own)} |`)
}

/** Empty if the row has no target, or if the figure that it refers to was not measured. */
function judge(name: string, own: number): string {
  const { target } = ROWS[name]
  if (target === undefined) return ''
  const { ratio, party, row = name } = target
  const base = medians.get(row)?.get(party)
  if (base === undefined) return ''
  return `${(own / base).toFixed(2)}× ${party}'s ${row}: ≤ ${ratio}×, ${own / base <= ratio ? 'met' : '**missed**'}`
}
