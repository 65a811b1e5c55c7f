// Upgrades a service under load from the latest release to these sources, rolls it back, and compares every record with
// its source. See docs/internals/publishing.md.
//
//   node test/release/upgrade/run.ts [--three-nodes] [--without-steps] [--from CHECKOUT]
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { freePort, freePortWithQuorum } from '@odradek/testkit/ports'
import { temporaryDir } from '../../support/brokers.ts'
import { installCommit, loadEntryPoint } from '../previous/checkout.ts'
import { LATEST_RELEASE, ROOT } from '../releases.ts'
import { COPIED_TABLES, startDatabase } from './database.ts'
import { Nodes } from './nodes.ts'
import { compareOutput, findDifferences, OUTPUTS, type Output } from './outputs.ts'
import { installVersion, listResources, PARTS, type Part, Service, type Version } from './parts.ts'
import { Processes } from './processes.ts'

/** A record counts as missing when no part has produced a result for this long. */
const QUIET_SECONDS = 45
const SHOWN_DIFFERENCES_MAX = 5

const { values: options } = parseArgs({
  options: { from: { type: 'string' }, 'three-nodes': { type: 'boolean' }, 'without-steps': { type: 'boolean' } }
})
const release = options.from === undefined ? installCommit(LATEST_RELEASE) : resolve(options.from)
const hasSteps = !options['without-steps']

// Most of the run's CPU time would otherwise go into the startup of its processes.
process.env.NODE_COMPILE_CACHE ??= join(ROOT, 'node_modules/.cache/odradek')

const folder = temporaryDir('upgrade')
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))
process.on('exit', (code) => {
  if (code === 0) rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
  else console.error(`The logs are in ${folder}.`)
})

const processes = new Processes(folder)
const database = await startDatabase(loadEntryPoint<{ schema: string }>(release, 'odradek/postgres').schema)
const ports = await Promise.all(Array.from({ length: options['three-nodes'] ? 3 : 1 }, freePortWithQuorum))
const nodes = new Nodes(processes, ports)
const service = new Service({ processes, nodes, databasePort: database.port, connectPort: await freePort() })
const outputs = Object.keys(OUTPUTS) as Output[]

const report = (text: string): void => console.log(`${Math.round(process.uptime())} s: ${text}`)
const isRunning = (part: Part): boolean => !service.findLatest(part)?.hasFailed

/** Waits until an order from now on has reached each output whose parts are running. */
async function waitForProgress(event: string): Promise<void> {
  const lastId = await database.readLastId()
  await processes.waitUntil(`the service continues after "${event}"`, async () => {
    // A window has no order id. The comparison at the end covers it.
    for (const output of outputs.filter((each) => each !== 'totals' && OUTPUTS[each].path.every(isRunning)))
      assert.ok((await database.readProgress(output)) > lastId, `no new ${output}`)
    if (isRunning('shop') && isRunning('connect')) assert.ok((await database.readCopiedId()) > lastId, 'no new copies')
  })
  report(event)
}

async function deployAll(version: Version, name: string): Promise<void> {
  await Promise.all(PARTS.map((part) => service.deploy(part, version)))
  await waitForProgress(`the parts run ${name}`)
}

/** Returns the number of records and the differences of each output and copy. */
async function compareAll(): Promise<{ name: string; count: number; differences: string[] }[]> {
  const orders = await database.readOrders()
  const events = { restarts: nodes.restarts, failedInstances: service.listFailed() }
  const comparisons = []
  for (const output of outputs) {
    const expected = OUTPUTS[output].expect(orders)
    const differences = compareOutput(output, { expected, results: await database.readResults(output) }, events)
    comparisons.push({ name: output, count: expected.length, differences })
  }
  for (const table of COPIED_TABLES) {
    const rows = await database.readTable(table)
    const differences = findDifferences(rows, await database.readTable(`copy.${table}`))
    comparisons.push({ name: `copied ${table}`, count: rows.length, differences })
  }
  return comparisons
}

/** Waits while a part works through its backlog. An endless repetition ends the wait by its number of results. */
async function waitForLastResults(): Promise<void> {
  for (let quietSeconds = 0, previous = 0; quietSeconds < QUIET_SECONDS; await sleep(1000)) {
    const [comparisons, current] = [await compareAll(), await database.countResults()]
    if (comparisons.every(({ differences }) => differences.length === 0)) return
    if (current > 2 * comparisons.reduce((sum, { count }) => sum + count, 0)) return

    quietSeconds = current === previous ? quietSeconds + 1 : 0
    previous = current
  }
}

// The release runs the service.
const old = installVersion({ checkout: release, folder: join(folder, 'old'), hasSteps: false })
const next = installVersion({ checkout: ROOT, folder: join(folder, 'new'), hasSteps })
await nodes.start(release, listResources({ hasUsers: nodes.isSecured }))
await Promise.all(PARTS.map((part) => service.deploy(part, old)))
await processes.waitUntil('the source captures changes', async () => assert.ok(await database.isCaptured()))
await database.startLoad()
await waitForProgress('the release runs the service')

// The upgrade. A joined node goes first, so that it reads its settings from the release.
if (!nodes.isSecured) await nodes.checkBeforeUpgrade()
for (const id of nodes.isSecured ? [1] : [2, 1, 3]) {
  await nodes.restart(ROOT, id)
  if (!nodes.isSecured) await nodes.backUp()
  await waitForProgress(`node ${id} runs these sources`)
}
await deployAll(next, hasSteps ? 'these sources' : 'these sources without its steps')
// The doctor would rightly report a part that has stopped.
if (hasSteps) await nodes.checkHealth(ROOT)

// After the rollback, the release must find a setting that the upgraded nodes have inherited.
if (!nodes.isSecured) {
  nodes.retentionHours *= 2
  await nodes.restart(ROOT, 1)
  await nodes.checkHealth(ROOT)
}
nodes.checkFiles()

// The rollback. The nodes go first again, so that the parts of each version meet the nodes of the other.
for (const id of nodes.isSecured ? [1] : [3, 1, 2]) {
  await nodes.restart(release, id)
  await waitForProgress(`node ${id} runs the release`)
}
await deployAll(old, 'the release')
await nodes.checkHealth(release)

// The comparison is made after all parts have stopped, so that it includes late repetitions.
const lastId = await database.limitLoad()
await processes.waitUntil('the load ends', async () => assert.equal(await database.readLastId(), lastId))
await waitForLastResults()
await Promise.all(PARTS.map((part) => service.findLatest(part)?.stop()))

for (const name of service.listFailed()) console.log(`${name} has stopped with its upgrade step in the error.`)
const comparisons = await compareAll()
for (const { name, count, differences } of comparisons) {
  console.log(`${name}: ${count} records, ${differences.length} differences`)
  for (const difference of differences.slice(0, SHOWN_DIFFERENCES_MAX)) console.log(`  ${difference}`)
}
process.exit(comparisons.every(({ count, differences }) => count > 0 && differences.length === 0) ? 0 : 1)
