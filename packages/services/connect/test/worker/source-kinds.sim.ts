// What holds for sources with and without exactly-once delivery: their topics, pauses, stops, outages and refusals.
import assert from 'node:assert/strict'
import { hasReason } from '@odradek/base'
import { type Refusal, RetriableError, type SourceContext, type SourceRecord } from '../../src/connector.ts'
import type { Settings } from '../../src/settings.ts'
import { createTask } from '../../src/worker/create-task.ts'
import { sleep } from '../../src/worker/waiting.ts'
import { type Bench, ID, scenario } from './bench.ts'

const AWAY = new RetriableError('away')
const INTERVAL = { 'transaction.boundary': 'interval' }
const CREATING = { 'topic.creation.default.partitions': '2', 'topic.creation.default.replication.factor': '-1' }
/** A wait of a source that only its stop ends. */
const IDLE_MS = 600_000

/** Each topic is a partition of the source. */
const record = (at: number, topic = 'out'): SourceRecord => ({ topic, value: at, partition: { topic }, offset: { at } })
const offsetOnly = (at: number, topic?: string): SourceRecord => ({ ...record(at, topic), isOffsetOnly: true })

/** Records to yield, an error to throw, milliseconds to wait, or a call of the context. */
type Step = SourceRecord | SourceRecord[] | Error | number | ((context: SourceContext) => unknown)

/** Starts a source that takes its steps from the list, and ends after the last one. */
function startSource(bench: Bench, steps: Step[], { isExactlyOnce = false, settings = {} as Settings } = {}) {
  /** The offset of `out` at the start of each reading. */
  const starts: unknown[] = []
  const stored: unknown[] = []
  const delivered: unknown[] = []

  async function* read(context: SourceContext) {
    context.onCommitted((_, { at }) => stored.push(at))
    context.onDelivered(({ offset }) => delivered.push(offset.at))
    starts.push((await context.offsetOf({ topic: 'out' }))?.at)

    for (let step = steps.shift(); step !== undefined; step = steps.shift()) {
      if (step instanceof Error) throw step
      if (typeof step === 'number') await sleep(bench.host.world, step, context.signal)
      else if (typeof step === 'function') await step(context)
      else yield step
    }
  }
  const task = createTask(bench.host, {
    id: ID,
    connector: { type: 'source', name: 'source', version: '1', read },
    settings,
    connectorSettings: settings,
    exactlyOnce: isExactlyOnce ? bench.createDuties() : undefined
  })
  return { task, starts, stored, delivered }
}

function collectRefusals(refusals: Refusal[]): Step {
  return ({ onRefused }) => onRefused?.((refusal) => refusals.push(refusal))
}

for (const isExactlyOnce of [false, true]) {
  const kind = isExactlyOnce ? 'an exactly-once source' : 'a source'
  const start = (bench: Bench, steps: Step[], settings: Settings = {}) =>
    startSource(bench, steps, { isExactlyOnce, settings })

  scenario(`${kind} creates missing topics with the settings of their groups, or fails`, async (bench, cluster) => {
    cluster.inject('CreateTopics', { error: 'POLICY_VIOLATION', times: 1 })
    const refused = start(bench, [record(1, 'a')], CREATING)
    assert.match(String(await refused.task.ended), /POLICY_VIOLATION/)
    assert.deepEqual(refused.stored, [])
    assert.equal(await bench.machine.openConnections(), 0)

    const group = { groups: 'g', 'g.include': '.', 'g.exclude': 'b', 'g.retention.ms': '9000000' }
    const settings = Object.fromEntries(Object.entries(group).map(([name, value]) => [`topic.creation.${name}`, value]))
    const creations = cluster.inject('CreateTopics', {})
    const records = ['a', 'b', 'a', 'out'].map((topic) => record(1, topic))
    assert.equal(await start(bench, [records], { ...CREATING, ...settings }).task.ended, undefined)

    const retentionMs = async (name: string) => {
      const [config] = (await cluster.admin.describeConfigs([{ type: 'TOPIC', name }])).values()
      return config.entries.get('retention.ms')?.value
    }
    assert.equal(creations.count, 2, 'a and b are created, once each')
    assert.equal((await cluster.admin.describeTopics(['b'])).get('b')?.partitions.length, 2)
    assert.equal(await retentionMs('a'), '9000000')
    assert.equal(await retentionMs('b'), '-1')
  })

  scenario(`${kind} reports the origin of an oversized record, with advice that works`, async (bench, cluster) => {
    const value = { source: { schema: 'public', table: 'files' }, after: 'ž'.repeat(600_000) }
    const run = (settings: Settings) =>
      start(bench, [[{ ...record(1), key: { id: 7 }, value }, record(2, 'in')]], settings).task.ended
    const findAdvice = async (settings: Settings, name: string): Promise<string> => {
      const failure = await run(settings)
      const error = isExactlyOnce ? failure : failure?.cause
      assert.ok(hasReason(error, 'SOURCE_RECORD_TOO_LARGE'), String(error))
      assert.equal(error.details.topic, 'out')
      assert.match(error.details.origin, /public\.files .*id=7/)
      return new RegExp(`${name}=(\\d+)`).exec(error.message)?.[1] ?? assert.fail(error.message)
    }

    const name = 'producer.override.max.request.size'
    const settings = { [name]: await findAdvice({}, name) }
    const limit = await findAdvice(settings, 'max.message.bytes')
    await cluster.admin.incrementalAlterConfigs([
      { type: 'TOPIC', name: 'out', ops: [{ name: 'max.message.bytes', value: limit }] }
    ])
    await bench.settle()
    assert.equal(await run(settings), undefined)
  })

  scenario(`${kind} deletes the offset of a partition on request`, async (bench) => {
    const steps = [record(1), AWAY, { ...offsetOnly(2), deletesOffset: true }, AWAY]
    const { task, starts } = start(bench, steps)
    assert.equal(await task.ended, undefined)
    assert.deepEqual(starts, [undefined, 1, undefined])
  })

  scenario(`${kind} is read again from its stored offset, and each outage has its own time limit`, async (bench) => {
    const steps = [record(1), AWAY, 5000, record(2), AWAY, record(3)]
    const { task, starts, stored, delivered } = start(bench, steps, { 'errors.retry.timeout': '2000', ...INTERVAL })

    assert.equal(await task.ended, undefined)
    assert.deepEqual(
      { starts, stored, delivered },
      { starts: [undefined, 1, 2], stored: [1, 2, 3], delivered: [1, 2, 3] }
    )
  })

  scenario(`${kind} stores offsets at each interval or on request, even without a record`, async (bench, cluster) => {
    bench.host.worker['offset.flush.interval.ms'] = '10000'
    const steps = [{ ...record(1), storesOffsets: true }, record(2), 15_000, offsetOnly(3), IDLE_MS]
    const { task, stored } = start(bench, steps, INTERVAL)
    await bench.settle()
    task.pause(false)
    await bench.settle()
    assert.deepEqual(stored, [1], 'only the request stores an offset before the interval')

    await cluster.sleep(20_000)
    assert.deepEqual(stored, [1, 2, 3])
    assert.deepEqual(await cluster.values('out'), ['1', '2'])
  })

  scenario(`${kind} sends nothing while it is paused, and loses nothing by that`, async (bench, cluster) => {
    const { task, starts, stored } = start(bench, [4000, record(1), 4000, record(2)])
    await cluster.until(() => starts.length > 0)
    task.pause(true)
    await cluster.sleep(6000)
    assert.deepEqual(await cluster.values('out'), [])

    task.pause(false)
    await bench.settle()
    task.pause(true)
    await cluster.sleep(6000)
    await task.stop()
    assert.equal(await task.ended, undefined)
    assert.deepEqual(await cluster.values('out'), ['1'])
    assert.deepEqual(stored, [1])

    const waiting = start(bench, [() => waiting.task.pause(true), AWAY, record(2)])
    await cluster.sleep(6000)
    await waiting.task.stop()
    assert.deepEqual(waiting.starts, [1], 'a paused source is not read again after an outage')
  })

  scenario(`${kind} keeps its earlier offsets at a stop, and only its own error counts`, async (bench, cluster) => {
    const bug = new Error('a bug')
    const endings: { steps: Step[]; failure?: Error; stored: number[] }[] = [
      { steps: [bug], failure: bug, stored: [1] },
      { steps: [({ signal }) => signal.throwIfAborted()], stored: [1] },
      { steps: [record(2), record(3)], stored: [1, 2] }
    ]
    for (const { steps, failure, stored } of endings) {
      const source = start(bench, [record(1), IDLE_MS, ...steps])
      await cluster.until(() => source.stored.length > 0)
      await source.task.stop()

      assert.equal(await source.task.ended, failure)
      assert.deepEqual(source.stored, stored)
    }
  })

  scenario(`${kind} ends at a lost record, without waiting for its next one`, async (bench, cluster) => {
    cluster.inject('Produce', { error: 'TOPIC_AUTHORIZATION_FAILED' })
    const { task, stored } = start(bench, [record(1), IDLE_MS], INTERVAL)

    assert.match(String(await task.ended), /TOPIC_AUTHORIZATION_FAILED/)
    assert.ok(cluster.sim.nowMs < IDLE_MS)
    assert.deepEqual(stored, [])
  })

  scenario(`${kind} repeats a conversion while its service is away, and skips only a bad record`, async (bench) => {
    const errors = [AWAY, new Error('bad'), AWAY, AWAY]
    const fromConnect = async (_schema: unknown, value: unknown): Promise<Buffer> => {
      if (errors.length > 0) throw errors.shift()
      return Buffer.from(String(value))
    }
    const converter = { fromConnect, toConnect: () => assert.fail() }
    bench.host.plugins.add({ type: 'converter', name: 'remote', version: '1', create: () => converter })
    const settings = { 'value.converter': 'remote', 'errors.retry.timeout': '-1', 'errors.tolerance': 'all' }
    const { task, stored } = start(bench, [record(1, 'in'), record(2)], settings)

    assert.equal(await task.ended, undefined)
    assert.deepEqual(stored, [1, 2])
    assert.deepEqual(await bench.cluster.values('in'), [])
    await bench.cluster.until(async () => String(await bench.cluster.values('out')) === '2')
  })

  scenario(`${kind} stores the offsets of other partitions alongside a refused record`, async (bench) => {
    await bench.createRefusingTopic('refusing')
    const refusals: Refusal[] = []
    const { task, stored, delivered } = start(bench, [
      collectRefusals(refusals),
      [record(1, 'refusing'), offsetOnly(2, 'in')],
      2000,
      [record(3, 'refusing'), record(4)]
    ])

    assert.equal(await task.ended, undefined)
    const errors = refusals.map(({ error }) => error?.name)
    assert.deepEqual({ stored, delivered, errors }, { stored: [2, 4], delivered: [4], errors: ['INVALID_RECORD'] })
  })

  scenario(`${kind} waits for its brokers without a limit, until it is cancelled`, async (bench, cluster) => {
    const refusals: Refusal[] = []
    // An exactly-once task keeps its own settings of transactions.
    const overrides = { 'producer.override.transactional.id': 'own', 'producer.override.enable.idempotence': 'false' }
    const steps = [collectRefusals(refusals), () => cluster.cutOff('worker'), record(1), IDLE_MS]
    const { task, stored } = start(bench, steps, isExactlyOnce ? overrides : {})
    assert.equal(await Promise.race([task.ended, cluster.sleep(130_000).then(() => 'waits')]), 'waits')

    task.cancel()
    assert.match(String(await task.ended), /did not stop in time/)
    assert.deepEqual({ stored, refusals }, { stored: [], refusals: [] })
  })
}

scenario('a newer offset replaces one whose write fails meanwhile, and the task continues', async (bench) => {
  bench.writeDelayMs = 700
  bench.writeFailures.push(new Error('away'))
  const { task, stored } = startSource(bench, [record(1), record(2, 'in'), 1200, record(3), 3000])

  assert.equal(await task.ended, undefined)
  assert.deepEqual(stored, [3, 2])
})

scenario(
  'a source waits while more than 10,000 records follow one that is not acknowledged',
  async (bench, cluster) => {
    const steps = [record(1), Array(10_000).fill(offsetOnly(2)), record(3)]
    const held = cluster.before('Produce', async () => {
      await bench.settle()
      assert.deepEqual(steps, [record(3)], 'the last record is not read yet')
    })
    const { task, stored } = startSource(bench, steps)

    await held
    assert.equal(await task.ended, undefined)
    assert.equal(stored.at(-1), 3)
  }
)

scenario('a source that takes refusals gets those that concern its record', async (bench, cluster) => {
  const rows = [
    ['MESSAGE_TOO_LARGE', 'all', 'skipped'],
    ['TOPIC_AUTHORIZATION_FAILED', 'all', 'refused'],
    ['INVALID_RECORD', 'none', 'refused'],
    ['INVALID_TIMESTAMP', 'none', 'refused'],
    ['RECORD_LIST_TOO_LARGE', 'none', 'refused'],
    ['INVALID_TOPIC_EXCEPTION', 'none', 'refused'],
    ['POLICY_VIOLATION', 'none', 'refused'],
    ['UNKNOWN_SERVER_ERROR', 'none', 'failed'],
    ['SASL_AUTHENTICATION_FAILED', 'all', 'failed']
  ] as const
  for (const [error, tolerance, outcome] of rows) {
    using _ = cluster.inject('Produce', { error })
    const refusals: Refusal[] = []
    const settings = { 'errors.tolerance': tolerance }
    const { task, stored } = startSource(bench, [collectRefusals(refusals), record(1)], { settings })

    assert.equal((await task.ended) !== undefined, outcome === 'failed', error)
    assert.equal(refusals.length, Number(outcome === 'refused'), error)
    assert.deepEqual(stored, outcome === 'skipped' ? [1] : [], error)
  }
})

scenario('records that a connector aborts are not delivered, and an outage drops their offsets', async (bench) => {
  const abort: Step = ({ transaction }) => transaction?.abort()
  const commit: Step = ({ transaction }) => transaction?.commit()
  const { task, stored, delivered } = startSource(bench, [record(1), abort, record(2, 'in'), AWAY, record(3), commit], {
    isExactlyOnce: true,
    settings: { 'transaction.boundary': 'connector' }
  })

  assert.equal(await task.ended, undefined)
  assert.deepEqual({ stored, delivered }, { stored: [1, 3], delivered: [3] })
})

scenario(
  'an exactly-once source ends at once when its start, a record or a commit is refused',
  async (bench, cluster) => {
    const rows = [
      ['InitProducerId', 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED', {}],
      ['Produce', 'INVALID_RECORD', INTERVAL],
      ['EndTxn', 'TRANSACTION_ABORTABLE', {}]
    ] as const
    for (const [api, error, settings] of rows) {
      cluster.inject(api, { error, times: 1 })
      const refusals: Refusal[] = []
      const steps = [collectRefusals(refusals), record(1), IDLE_MS]
      const { task, stored } = startSource(bench, steps, { isExactlyOnce: true, settings })

      assert.match(String(await task.ended), new RegExp(error))
      assert.deepEqual({ stored, refusals }, { stored: [], refusals: [] })
    }
    assert.ok(cluster.sim.nowMs < IDLE_MS)
    assert.equal(await bench.machine.openConnections(), 0)
  }
)

scenario('an exactly-once source is not read on while its producer is full', async (bench, cluster) => {
  const steps: Step[] = Array.from({ length: 50 }, (_, at) => ({ ...record(at), value: 'x'.repeat(400) }))
  const held = cluster.before('Produce', async () => {
    await bench.settle()
    assert.ok(steps.length > 25, `only ${steps.length} records are unread`)
  })
  const small = { 'producer.override.buffer.memory': '4096', 'producer.override.batch.size': '512' }
  const { task } = startSource(bench, steps, { isExactlyOnce: true, settings: { ...INTERVAL, ...small } })

  await held
  assert.equal(await task.ended, undefined)
})
