// Follows both choices that a failover offers for a chain of two Streams applications, and compares their results.
import assert from 'node:assert/strict'
import { failOver } from '@odradek/mirror'
import { main as reset } from '../../packages/programs/cli/src/commands/kafka-streams-application-reset.ts'
import { processIo } from '../../packages/programs/cli/src/tool/tool.ts'
import { type Flow, MIGRATION, scenario } from '../../packages/services/mirror/test/flow.ts'
import { type Application, deploy, last, numbers, put, serdes } from './applications.ts'

const summing = (id: string, { from, to }: { from: string; to: string }): Application => ({
  id,
  build: (builder) =>
    void builder
      .stream(numbers(from))
      .groupByKey()
      .reduce((sum, amount) => sum + amount, { store: 'sums', ...serdes })
      .toStream()
      .to(numbers(to))
})
const CHAIN = [
  summing('ledger', { from: 'deposits', to: 'balances' }),
  summing('audit', { from: 'balances', to: 'sums' })
]

async function deposit(site: Flow['west'], amount: number): Promise<void> {
  await put(site, 'deposits', { tea: amount })
  for (const application of CHAIN) await deploy(site, application)
}

const trim = ({ admin }: Flow['west'], topic: string, beforeOffset: number) =>
  admin.deleteRecords([{ topic, partition: 0, beforeOffset }])

async function copy(flow: Flow): Promise<void> {
  const maker = await flow.start(MIGRATION)
  await flow.expectFindings([])
  await maker.stop()
}

const takeOver = async (flow: Flow) => (await failOver(flow.machine.world, flow.resolve(MIGRATION))).resets

scenario('keeping the state preserves sums whose input has expired, even if the copy starts at 0', async (flow) => {
  const { west, east } = flow
  await west.createTopics({ deposits: 1, balances: 1, sums: 1 })
  await deposit(west, 1000)
  await trim(west, 'deposits', 1)
  await deposit(west, 10)
  const maker = await flow.start(MIGRATION)
  await west.sleep(5000)
  await maker.stop()
  await trim(east, 'balances', 1)

  const resets = await takeOver(flow)
  const trimmed = Object.fromEntries(resets.map((each) => [each.applicationId, each.trimmedInputs]))
  assert.deepEqual(trimmed, { ledger: [], audit: ['balances'] })
  for (const { applicationId, keep, rebuild } of resets) {
    assert.match(keep, /^Keep the state/)
    assert.match(rebuild, applicationId === 'audit' ? /balances has lost records/ : /only if you know/)
  }

  await deposit(east, 1)
  assert.deepEqual([await last(east, 'balances'), await last(east, 'sums')], [1011, 1000 + 1010 + 1011])
})

scenario('rebuilding a chain as advised counts every record once', async (flow) => {
  const { west, east } = flow
  await west.createTopics({ deposits: 1, balances: 1, sums: 1 })
  await deposit(west, 1000)
  await copy(flow)

  const resets = await takeOver(flow)
  const ledger = resets.find(({ applicationId }) => applicationId === 'ledger') ?? assert.fail()
  assert.deepEqual([ledger.outputs, ledger.readers], [['balances'], ['audit']])
  assert.match(ledger.rebuild, /empty the output topics \(including balances\).*reset.*\(including audit\)/)
  for (const topic of ledger.outputs) await trim(east, topic, -1)
  const io = { ...processIo, world: flow.machine.world, out: () => undefined }
  for (const { command } of resets) assert.equal(await reset(command.split(' ').slice(1), io), 0)

  for (const application of CHAIN) await deploy(east, application)
  await deposit(east, 1)
  assert.deepEqual([await last(east, 'balances'), await last(east, 'sums')], [1001, 1000 + 1001])
})
