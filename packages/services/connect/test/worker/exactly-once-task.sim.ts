// Which records and offsets of an exactly-once task become visible, when it fails, stops or is replaced.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type Refusal, RetriableError, type SourceConnector, type SourceRecord } from '../../src/connector.ts'
import type { Settings } from '../../src/settings.ts'
import { type ExactlyOnce, ExactlyOnceTask } from '../../src/worker/exactly-once-task.ts'
import { type Bench, ID, scenario } from './bench.ts'

type Read = SourceConnector['read']

const BY_CONNECTOR = { 'transaction.boundary': 'connector' }
const LONG_INTERVAL = { 'transaction.boundary': 'interval', 'transaction.boundary.interval.ms': '50000' }

/** The value of a record is its offset. */
const record = (at: number, more: Partial<SourceRecord> = {}): SourceRecord => ({
  topic: 'out',
  value: at,
  partition: { file: 'a' },
  offset: { at },
  ...more
})

const oneRecord: Read = async function* ({ signal }) {
  yield record(1)
  if (!signal.aborted) await once(signal, 'abort')
}

function start(bench: Bench, read: Read, settings: Settings = {}, more: Partial<ExactlyOnce> = {}) {
  const duties = { ...bench.createDuties(), ...more }
  return new ExactlyOnceTask(bench.host, ID, { type: 'source', name: 'source', version: '1', read }, settings, duties)
}

async function assertCommitted({ cluster }: Bench, expected: { values: unknown[]; offsets: number[] }): Promise<void> {
  await cluster.sleep(200)
  const values = await cluster.values('out')
  const offsets = (await cluster.values('offsets')).map((text) => JSON.parse(text).at)
  assert.deepEqual({ values, offsets }, { ...expected, values: expected.values.map(String) })
}

const NOTHING = { values: [], offsets: [] }

const untilSent = ({ cluster }: Bench, count = 1): Promise<void> =>
  cluster.until(async () => (await cluster.read('out', 'read_uncommitted')).length >= count)

scenario(
  'a task aborts the open transaction of its predecessor, and continues at the last committed offset',
  async (bench) => {
    const replaced = Promise.withResolvers<void>()
    const first: Read = async function* ({ transaction }) {
      yield record(1)
      await transaction?.commit()
      yield record(2)
      await replaced.promise
      await transaction?.commit()
    }
    const predecessor = start(bench, first, BY_CONNECTOR)
    await untilSent(bench, 2)

    const successor = start(bench, async function* ({ offsetOf }) {
      const offset = await offsetOf({ file: 'a' })
      yield record(Number(offset?.at) + 1)
    })
    assert.equal(await successor.ended, undefined)

    replaced.resolve()
    assert.match(String(await predecessor.ended), /FENCED|EPOCH/)
    await assertCommitted(bench, { values: [1, 2], offsets: [1, 2] })
  }
)

scenario('neither a pause nor a stop commits a transaction whose end the connector decides', async (bench) => {
  const task = start(bench, oneRecord, BY_CONNECTOR)
  await untilSent(bench)
  task.pause(true)
  await bench.settle()
  await task.stop()

  assert.equal(await task.ended, undefined)
  await assertCommitted(bench, NOTHING)
})

for (const ending of ['fails', 'is stopped']) {
  scenario(`a commit that waits behind a batch does not commit half of it when the task ${ending}`, async (bench) => {
    bench.addSlowConverter(() => {
      throw ending === 'fails' ? new Error('bad') : new RetriableError('away')
    })
    const read: Read = async function* () {
      yield [record(1), record(2, { value: 'slow' })]
    }
    const interval = { 'transaction.boundary': 'interval', 'transaction.boundary.interval.ms': '300' }
    const task = start(bench, read, { ...interval, 'value.converter': 'slow', 'errors.retry.timeout': '-1' })
    await untilSent(bench)
    await bench.settle()
    await task.stop()

    assert.equal((await task.ended)?.name, ending === 'fails' ? 'ConnectException' : undefined)
    await assertCommitted(bench, NOTHING)
  })
}

for (const api of ['EndTxn', 'Produce'] as const) {
  scenario(`a connector that aborts after a failed ${api} does not skip the records`, async (bench, cluster) => {
    cluster.inject(api, { error: api === 'EndTxn' ? 'TRANSACTION_ABORTABLE' : 'INVALID_RECORD', times: 1 })
    const read: Read = async function* ({ transaction }) {
      yield record(1)
      await cluster.sleep(1000)
      if (api === 'EndTxn') await transaction?.commit().catch(() => undefined)
      await transaction?.abort()
    }

    assert.match(String(await start(bench, read, BY_CONNECTOR).ended), /TRANSACTION_ABORTABLE|INVALID_RECORD/)
    await assertCommitted(bench, NOTHING)
  })
}

scenario("a connector's abort skips its records, and their offsets are committed and copied", async (bench) => {
  const copied: unknown[] = []
  const read: Read = async function* ({ transaction }) {
    yield record(1)
    await untilSent(bench)
    await transaction?.abort()
  }
  await start(bench, read, BY_CONNECTOR, { copy: (offsets) => copied.push(...offsets) }).ended

  await assertCommitted(bench, { values: [], offsets: [1] })
  assert.deepEqual(copied, [{ partition: { file: 'a' }, offset: { at: 1 } }])
})

scenario(
  'a temporary error ends the transaction before the source is read again, and the offsets topic is refused',
  async (bench) => {
    const records = [record(1), record(2, { topic: 'offsets' })]
    const read: Read = async function* () {
      yield records.splice(0, 1)
      throw new RetriableError('away')
    }

    assert.match(String(await start(bench, read, LONG_INTERVAL).ended), /own offsets topics/)
    await assertCommitted(bench, { values: [1], offsets: [1] })
  }
)

scenario(
  'a task that is not fenced or not current writes nothing, and can be stopped while it waits for that',
  async (bench, cluster) => {
    for (const duty of ['fence', 'verify']) {
      const refused = start(bench, oneRecord, {}, { [duty]: () => Promise.reject(new Error(duty)) })
      assert.equal((await refused.ended)?.message, duty)

      const waiting = start(bench, oneRecord, {}, { [duty]: () => new Promise(() => {}) })
      await cluster.sleep(1000)
      await waiting.stop()
      assert.equal(await waiting.ended, undefined)
    }
    assert.deepEqual(await cluster.read('out', 'read_uncommitted'), [])
  }
)

scenario('a cancelled task fails, and does not commit its open transaction', async (bench) => {
  const task = start(bench, oneRecord, LONG_INTERVAL)
  await untilSent(bench)
  task.cancel()

  assert.match(String(await task.ended), /did not stop in time/)
  await assertCommitted(bench, NOTHING)
})

scenario('a pause commits, and a failure of that commit stops the task', async (bench, cluster) => {
  const task = start(bench, oneRecord, LONG_INTERVAL)
  await untilSent(bench)
  cluster.inject('EndTxn', { error: 'TRANSACTION_ABORTABLE', times: 1 })
  task.pause(true)

  assert.match(String(await task.ended), /TRANSACTION_ABORTABLE/)
  await assertCommitted(bench, NOTHING)
})

/** Starts a source whose first transaction has a record for `refusing`, and one of another partition. */
async function startWithRefusal(bench: Bench, rest: Read = async function* () {}) {
  await bench.createRefusingTopic('refusing')
  const refusals: Refusal[] = []
  const read: Read = async function* (context) {
    context.onRefused?.((refusal) => refusals.push(refusal))
    yield [record(1, { topic: 'refusing' }), record(11, { partition: { file: 'b' } })]
    yield* rest(context)
  }
  return { refusals, task: start(bench, read, { 'value.converter': 'slow' }) }
}

scenario(
  'all records of a transaction with a refused one go back to their source, and later ones wait',
  async (bench) => {
    bench.addSlowConverter()
    const { refusals, task } = await startWithRefusal(bench, async function* () {
      yield [record(2), record(12, { partition: { file: 'b' } })]
    })

    assert.equal(await task.ended, undefined)
    assert.deepEqual(
      refusals.map(({ record, error }) => `${record.value} ${error?.name}`),
      ['1 INVALID_RECORD', '11 undefined']
    )
    await assertCommitted(bench, NOTHING)
  }
)

for (const [what, api] of [
  ['a refusal whose transaction cannot be aborted', 'EndTxn'],
  ['a fenced producer', 'Produce']
] as const) {
  scenario(`${what} stops the task, and no record goes back to its source`, async (bench, cluster) => {
    bench.addSlowConverter()
    cluster.inject(api, { error: 'PRODUCER_FENCED' })
    const { refusals, task } = await startWithRefusal(bench)

    assert.match(String(await task.ended), /INVALID_RECORD|PRODUCER_FENCED/)
    assert.deepEqual(refusals, [])
    await assertCommitted(bench, NOTHING)
  })
}

scenario(
  'records that were read before a resume are not committed, and those that are read again are',
  async (bench) => {
    const readsAgain = Promise.withResolvers<void>()
    // The source resumes while the task converts the first record of the second group.
    bench.addSlowConverter(() => refusals[0].resume())
    const { refusals, task } = await startWithRefusal(bench, async function* () {
      yield [record(21, { partition: { file: 'c' }, value: 'slow' }), record(2)]
      await readsAgain.promise
      yield [record(1), record(2)]
    })

    await bench.settle()
    await assertCommitted(bench, { values: ['slow'], offsets: [21] })

    readsAgain.resolve()
    assert.equal(await task.ended, undefined)
    await assertCommitted(bench, { values: ['slow', 1, 2], offsets: [21, 2] })
  }
)

scenario('an abort without an open transaction has no effect', async (bench) => {
  const read: Read = async function* ({ transaction }) {
    await transaction?.abort()
    yield record(1)
    await transaction?.commit()
    await transaction?.abort()
  }

  assert.equal(await start(bench, read, BY_CONNECTOR).ended, undefined)
  await assertCommitted(bench, { values: [1], offsets: [1] })
})

scenario('records are not committed without their offset, which cannot be serialized', async (bench) => {
  const task = start(bench, async function* ({ signal }) {
    // @ts-expect-error A program in JavaScript can do this.
    yield record(1, { offset: { seen: new Set() } })
    if (!signal.aborted) await once(signal, 'abort')
  })
  assert.match(String(await task.ended), /a Set/)
  await assertCommitted(bench, NOTHING)
})
