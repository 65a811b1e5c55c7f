// The three programs of examples/production, as real processes.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, type TestContext, test } from 'node:test'
import { eventually } from '@odradek/testkit'
import { HostProcess } from '@odradek/testkit/hosts'
import { Kafka, number, startKafka, string, type Topic, topic } from 'odradek'

const examples = join(import.meta.dirname, '../../examples/production')
const broker = await startKafka({ topics: ['orders'], config: { 'group.initial.rebalance.delay.ms': 0 } })
const kafka = new Kafka({ brokers: broker.bootstrapServers })
after(async () => {
  await kafka.close()
  await broker.close()
})

// The Streams application closes the first window at the last order.
const minute = Math.floor(Date.now() / 60_000) * 60_000 - 300_000
await kafka.producer().sendBatch('orders', [
  { key: 'tea', value: '{"cents":450}', timestamp: minute },
  { key: 'tea', value: '{"cents":"many"}', timestamp: minute },
  { key: 'tea', value: '{"cents":50}', timestamp: minute },
  { key: 'cup', value: '{"cents":1}', timestamp: minute + 120_000 }
])

function start(t: TestContext, ...args: string[]): HostProcess {
  const variables = [`BROKERS=${broker.bootstrapServers}`, 'HOST=127.0.0.1', 'PORT=0']
  const program = new HostProcess(['env', '-C', examples, ...variables, process.execPath, ...args])
  t.after(() => program.child.kill('SIGKILL'))
  return program
}

async function stop(program: HostProcess, group: string): Promise<void> {
  program.child.kill('SIGTERM')
  assert.equal(await program.ended, 0, program.output)
  const groups = await kafka.admin().listGroups()
  assert.equal(groups.find(({ groupId }) => groupId === group)?.groupState, 'Empty')
}

async function readFirst<V>(source: Topic<string, V>) {
  const { name } = source
  await using consumer = kafka.consumer({
    groupId: name,
    autoOffsetReset: 'earliest',
    isolationLevel: 'read_committed'
  })
  for await (const record of consumer.stream(source)) return record
  assert.fail(`${name} is empty`)
}

const text = { key: string(), value: string() }
const options = { timeout: 90_000 }

test('the consumer continues after a bad record, and exits although it has a server', options, async (t) => {
  const program = start(t, 'consumer.ts')
  await program.printed(/Billed tea: 450\n.*Billed tea: 50\n/s)
  assert.equal((await readFirst(topic('orders.failed', text))).value, '{"cents":"many"}')
  await stop(program, 'billing')
})

test('the consumer outlasts an outage of its database, and keeps the order of a key', options, async (t) => {
  // The database refuses more tries than the program has attempts.
  const code = readFileSync(join(examples, 'consumer.ts'), 'utf8')
    .replace("groupId: 'billing'", "groupId: 'outage'")
    .replace(/console\.log(?=\(`Billed)/, 'save')
    .concat(`
      function save(row) {
        globalThis.tries = (globalThis.tries ?? 0) + 1
        if (tries <= 6) throw Object.assign(new Error('the database is down'), { code: 'ECONNREFUSED' })
        console.log(row)
      }`)
  const program = start(t, '--input-type=module-typescript', '-e', code)
  await program.printed(/Billed tea: 50\n/)
  assert.match(program.output, /Billed tea: 450\n.*Billed tea: 50\n/s)
  await stop(program, 'outage')
})

test('the worker runs its scheduled job', options, async (t) => {
  const program = start(t, 'worker.ts')
  await eventually(async () => assert.ok(await kafka.queue('reports').getSchedule('daily'), program.output), 60_000)
  await broker.clock.advance(25 * 3_600_000)
  await program.printed(/Reported to sales/)
  await stop(program, 'reports.jobs')
})

test(
  'the Streams application emits a window and a dead letter, and exits with 0 when it is stopped',
  options,
  async (t) => {
    const program = start(t, 'streams.ts')
    await eventually(
      async () => assert.ok((await kafka.admin().listTopics()).has('sales.failed'), program.output),
      60_000
    )
    const { key, value } = await readFirst(topic('sales', { key: string(), value: number() }))
    assert.deepEqual([key, value], [`tea@${minute}`, 500])
    assert.equal((await readFirst(topic('sales.failed', text))).value, '{"cents":"many"}')
    await stop(program, 'sales')
  }
)

for (const [title, ending, exitCode] of [
  ['exits with 1 and prints the cause, even beside a timer', 'setInterval(() => {}, 1000)', 1],
  ['leaves the exit to a program that catches closed', 'await streams.closed.catch(() => {})', 0]
] as const)
  test(`a failed Streams application ${title}`, options, async (t) => {
    // It fails only after the startup, whose rejection would end the process by itself.
    const code = readFileSync(join(examples, 'streams.ts'), 'utf8')
      .replace("applicationId: 'sales'", `applicationId: 'failing-${exitCode}'`)
      .replace(/errorsDeadLetter.*/, '')
      .replace('await streams.start()', 'streams.pause(); await streams.start(); streams.resume()')
      .replace('await streams.closed', ending)
    const program = start(t, '--input-type=module', '-e', code)
    assert.equal(await program.ended, exitCode, program.output)
    assert.match(program.output, /The application failing-\d stops.*cents/s)
  })
