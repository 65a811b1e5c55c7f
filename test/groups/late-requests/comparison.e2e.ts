// Five clients without transaction version 2, on a broker with the fence against late requests and on one without it.
//
// A client's program takes a broker, a name (its topic, client id and transactional id), a number of transactions, and
// whether to send other requests concurrently. Transaction N writes the value N, and commits if N is even. The program
// prints `N committed`, `N aborted` or `N error …`, and continues with a new producer after an error.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { Kafka } from '@odradek/client'
import { Kafka as KafkaJS, logLevel, Partitioners } from 'kafkajs'
import { freePort, startBroker } from '../../support/brokers.ts'
import { runProcess } from '../../support/java-tools.ts'
import { builtGo, pythonWithClients, repositoryRoot, toolchain } from '../../support/toolchains.ts'
import { type Fault, startProxy } from './proxy.ts'

interface Scenario {
  readonly name: string
  readonly isDirect?: boolean
  readonly isConcurrent?: boolean
  readonly fault?: Fault
}

/** Returns the lines that the program has printed. */
type Program = (broker: string, scenario: Scenario) => Promise<string[]>

const SCENARIOS: readonly Scenario[] = [
  { name: 'direct', isDirect: true },
  { name: 'direct-concurrent', isDirect: true, isConcurrent: true },
  { name: 'proxy' },
  { name: 'proxy-concurrent', isConcurrent: true },
  { name: 'cut', fault: 'cut' },
  { name: 'cut-concurrent', fault: 'cut', isConcurrent: true },
  { name: 'delay', fault: 'delay' },
  { name: 'delay-concurrent', fault: 'delay', isConcurrent: true },
  { name: 'stall', fault: 'stall' }
]

const countTransactions = ({ fault }: Scenario) => (fault === undefined ? 200 : 20)

function external(program: string, firstArgument: string): Program {
  return async (broker, scenario) => {
    const { name, isConcurrent = false } = scenario
    const args = [firstArgument, broker, name, String(countTransactions(scenario)), String(isConcurrent)]
    const { exitCode, stdout, stderr } = await runProcess(program, args)
    assert.equal(exitCode, 0, `${name}: ${stdout}\n${stderr}`)
    return stdout.trim().split('\n')
  }
}

const kafkajs: Program = async (broker, scenario) => {
  const { name, isConcurrent } = scenario
  const kafka = new KafkaJS({ brokers: [broker], clientId: name, logLevel: logLevel.NOTHING })
  const lines: string[] = []
  while (lines.length < countTransactions(scenario)) {
    const producer = kafka.producer({ transactionalId: name, createPartitioner: Partitioners.DefaultPartitioner })
    await producer.connect()
    try {
      for (let index = lines.length; index < countTransactions(scenario); index++) {
        const transaction = await producer.transaction()
        const send = (topic: string) => transaction.send({ topic, messages: [{ value: String(index) }] })
        await Promise.all((isConcurrent ? [name, 'other'] : [name]).map(send))
        await (index % 2 === 0 ? transaction.commit() : transaction.abort())
        lines.push(`${index} ${index % 2 === 0 ? 'committed' : 'aborted'}`)
      }
    } catch (error) {
      lines.push(`${lines.length} error ${error}`)
    }
    await producer.disconnect()
  }
  return lines
}

async function readCommitted(kafka: Kafka, topic: string): Promise<string[]> {
  await using uncommitted = kafka.consumer({ isolationLevel: 'read_uncommitted' })
  await using consumer = kafka.consumer({ isolationLevel: 'read_committed', autoOffsetReset: 'earliest' })
  const partition = { topic, partition: 0 }
  consumer.assign([partition])
  const [end] = (await uncommitted.endOffsets([partition])).values()
  const values: string[] = []
  while ((await consumer.position(partition)) < end) {
    for (const { value } of await consumer.poll({ timeoutMs: 100 })) values.push(String(value))
  }
  return values
}

/** An outcome is wrong if a commit is not visible once, or a transaction that never asked for a commit is visible. */
function evaluate(lines: readonly string[], visible: readonly string[]) {
  const isWrong = (line: string, index: number): boolean => {
    const copies = visible.filter((value) => value === String(index)).length
    return line.endsWith(' committed') ? copies !== 1 : copies > (index % 2 === 0 ? 1 : 0)
  }
  return { errors: lines.filter((line) => line.includes(' error ')), wrong: lines.filter(isWrong).length }
}

async function runScenarios(program: Program, hasFence: boolean) {
  const [port, brokerPort, proxyPort, metricsPort] = [
    await freePort(),
    await freePort(),
    await freePort(),
    await freePort()
  ]
  await using broker = await startBroker({
    port,
    listeners: { PROXIED: { port: brokerPort, protocol: 'PLAINTEXT' } },
    overrides: {
      'advertised.listeners': `PLAINTEXT://localhost:${port},PROXIED://127.0.0.1:${proxyPort}`,
      'odradek.metrics.listener': `127.0.0.1:${metricsPort}`,
      ...(hasFence ? {} : { 'odradek.transaction.fence.enable': 'false' })
    }
  })
  const faults = new Map(SCENARIOS.flatMap(({ name, fault }) => (fault === undefined ? [] : [[name, fault] as const])))
  using _proxy = await startProxy({ port: proxyPort, brokerPort }, faults)
  await using kafka = new Kafka({ brokers: [broker.bootstrapServers] })
  const topics = ['other', ...SCENARIOS.map(({ name }) => name)]
  await kafka.admin().createTopics(topics.map((name) => ({ name, numPartitions: 1, replicationFactor: 1 })))
  await kafka.producer({ transactionalId: 'loads-the-coordinator' }).initTransactions()

  async function run(scenario: Scenario) {
    const lines = await program(scenario.isDirect ? broker.bootstrapServers : `127.0.0.1:${proxyPort}`, scenario)
    assert.equal(lines.length, countTransactions(scenario))
    // A new producer aborts a transaction that an error has left open.
    await kafka.producer({ transactionalId: scenario.name }).initTransactions()
    return evaluate(lines, await readCommitted(kafka, scenario.name))
  }

  async function countRejections(): Promise<number> {
    const metrics = await (await fetch(`http://127.0.0.1:${metricsPort}/metrics`)).text()
    return Number(/^odradek_late_transaction_requests_total (\d+)/m.exec(metrics)?.[1])
  }

  const healthy = await Promise.all(SCENARIOS.filter(({ fault }) => fault === undefined).map(run))
  assert.equal(await countRejections(), 0, 'requests were rejected in healthy runs')
  const disturbed = await Promise.all(SCENARIOS.filter(({ fault }) => fault !== undefined).map(run))
  return { results: [...healthy, ...disturbed], rejections: await countRejections() }
}

/** A client that does not repeat its requests reports each lost connection, and its new producer has a new epoch. */
async function compare(t: TestContext, program: Program, { repeatsRequests = true } = {}): Promise<void> {
  const [fenced, unfenced] = await Promise.all([runScenarios(program, true), runScenarios(program, false)])
  const rows = SCENARIOS.map((scenario, index) => ({
    ...scenario,
    on: fenced.results[index],
    off: unfenced.results[index]
  }))
  for (const { name, on, off } of rows) {
    t.diagnostic(
      `${name}: ${on.errors.length} errors and ${on.wrong} wrong outcomes; without the fence ${off.errors.length} and ${off.wrong}`
    )
  }
  t.diagnostic(`${fenced.rejections} requests were rejected`)

  for (const { name, fault, on, off } of rows) {
    const mayLoseConnection = !repeatsRequests && fault !== undefined
    const unexpected = on.errors.filter((line) => !(mayLoseConnection && /connect/i.test(line)))
    assert.deepEqual(unexpected, [], name)
    assert.equal(on.wrong, 0, name)
    if (repeatsRequests && (fault === 'delay' || fault === 'stall')) {
      assert.ok(off.wrong > 0, `${name} does no harm without the fence`)
    }
  }
}

const OPTIONS = { timeout: 300_000 }

test('the fence prevents wrong outcomes of librdkafka, and costs it no error', OPTIONS, async (t) => {
  const python = toolchain(t, 'Python with venv', () => pythonWithClients())
  if (python === undefined) return
  await compare(t, external(python, join(repositoryRoot, 'test/support/python/confluent_transfers.py')))
})

for (const client of ['franz-go', 'Sarama', 'kafka-go']) {
  test(`the fence prevents wrong outcomes of ${client}, and costs it no error`, OPTIONS, async (t) => {
    const binary = toolchain(t, 'Go', () => builtGo('transfers'))
    if (binary !== undefined) await compare(t, external(binary, client))
  })
}

test('the fence costs kafkajs no error', OPTIONS, (t) => compare(t, kafkajs, { repeatsRequests: false }))
