// What a source's task writes, and which offsets it stores, when records are late or refused.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { SlicedTurnBudget } from '@odradek/world'
import { type Refusal, RetriableError, type SourceConnector, type SourceRecord } from '../../src/connector.ts'
import type { ConnectObject } from '../../src/data/value.ts'
import type { Settings } from '../../src/settings.ts'
import { SourceTask } from '../../src/worker/source-task.ts'
import { stopTaskGracefully } from '../../src/worker/task.ts'
import { type Bench, ID, scenario } from './bench.ts'

const PARTITION = { id: 2n ** 60n }
const TWO_BROKERS = { brokerCount: 2 }

const record = (at: number, topic = 'out'): SourceRecord => ({ topic, value: at, partition: PARTITION, offset: { at } })
const stored = ({ host }: Bench) => host.offsets.get(ID.connector, PARTITION)

/** A source that yields these groups, and then waits for its stop. */
const yielding = (...groups: SourceRecord[][]): SourceConnector['read'] =>
  async function* ({ signal }) {
    yield* groups
    if (!signal.aborted) await once(signal, 'abort')
  }

function start({ host }: Bench, read: SourceConnector['read'], settings: Settings = {}): SourceTask {
  return new SourceTask(host, ID, { type: 'source', name: 'source', version: '1', read }, settings)
}

/** Puts `near` on broker 1 and `far` on broker 2. The worker does not reach `far` until the result is called. */
async function holdFarTopic({ cluster }: Bench): Promise<() => void> {
  await cluster.admin.createTopics([
    { name: 'near', replicasAssignments: { 0: [1] } },
    { name: 'far', replicasAssignments: { 0: [2] } }
  ])
  cluster.sim.network.partition('worker', 'broker-2')
  return () => cluster.sim.network.heal('worker')
}

scenario(
  'an offset is stored as it was yielded, and only when its record and all earlier ones are acknowledged',
  async (bench, cluster) => {
    const release = await holdFarTopic(bench)
    start(bench, async function* ({ signal }) {
      // The source changes one object for all its records.
      const offset = { at: 0 }
      for (const topic of ['near', 'far', 'near']) {
        offset.at++
        yield { ...record(offset.at, topic), offset }
      }
      await once(signal, 'abort')
    })

    await bench.settle()
    assert.deepEqual(await cluster.values('near'), ['1', '3'])
    assert.deepEqual(stored(bench), { at: 1 })

    release()
    await cluster.until(() => stored(bench)?.at === 3)
  },
  TWO_BROKERS
)

scenario('a lost record stops the task, and no later offset is stored', async (bench, cluster) => {
  await bench.createRefusingTopic('refusing')
  const task = start(bench, yielding([record(1, 'refusing')], [record(2)]))

  assert.match(String(await task.ended), /Tolerance exceeded/)
  assert.deepEqual(await cluster.values('out'), ['2'])
  assert.equal(stored(bench), undefined)
})

scenario('a Date and a large number come back from an offset as they were, and a Set fails the task', async (bench) => {
  const offset = { since: new Date(1_700_000_000_123), lsn: 2n ** 62n + 1n, text: '2024-01-01T00:00:00.000Z' }
  start(bench, yielding([{ ...record(1), offset }]))
  await bench.settle()
  assert.deepEqual(stored(bench), offset)

  // @ts-expect-error A program in JavaScript can do this.
  const noJson: ConnectObject = { seen: new Set() }
  const task = start(bench, yielding([{ ...record(2), offset: noJson }]))
  assert.match(String(await task.ended), /An offset cannot be stored: a Set/)
})

scenario(
  'errors.retry.timeout ends the retries of a source, and errors.retry.delay.max.ms spaces them',
  async (bench) => {
    let readCount = 0
    const read = (): never => {
      readCount++
      throw new RetriableError('away')
    }
    const task = start(bench, read, { 'errors.retry.timeout': '10000', 'errors.retry.delay.max.ms': '500' })

    assert.match(String(await task.ended), /errors.retry.timeout \(10000 ms\) is over/)
    assert.ok(readCount >= 20 && readCount <= 22, `${readCount} reads`)
  }
)

scenario(
  'keys without a schema have the bytes of release 8ee7d4b, and values keep their floats',
  async (bench, cluster) => {
    const data = { a: 10, b: 0.1, c: [1e21] }
    const casts = ['Key', 'Value'].flatMap((part) => [
      [`${part.toLowerCase()}.converter`, 'JsonConverter'],
      [`${part.toLowerCase()}.converter.schemas.enable`, 'false'],
      [`transforms.${part}.type`, `Cast$${part}`],
      [`transforms.${part}.spec`, 'a:float64,b:float32']
    ])
    start(bench, yielding([{ ...record(1), key: data, value: data }]), {
      ...Object.fromEntries(casts),
      transforms: 'Key,Value'
    })
    await bench.settle()

    const [{ rawKey, rawValue }] = await cluster.read('out')
    assert.equal(String(rawKey), '{"a":10,"b":0.10000000149011612,"c":[1000000000000000000000]}')
    assert.equal(String(rawValue), '{"a":10.0,"b":0.1,"c":[1.0E21]}')
  }
)

scenario(
  'errors.tolerance skips a record that the broker refuses, but none that lacks a permission or a broker',
  async (bench, cluster) => {
    const settings = {
      'errors.tolerance': 'all',
      'producer.override.request.timeout.ms': '500',
      'producer.override.delivery.timeout.ms': '1000'
    }
    for (const error of ['TOPIC_AUTHORIZATION_FAILED', 'REQUEST_TIMED_OUT'] as const) {
      using _ = cluster.inject('Produce', { error })
      const task = start(bench, yielding([record(1)]), settings)
      assert.match(String(await task.ended), /AUTHORIZATION|TIME/)
      assert.equal(stored(bench), undefined, error)
    }

    await bench.createRefusingTopic('refusing')
    const task = start(bench, yielding([record(1, 'refusing')]), settings)
    await bench.settle()
    await task.stop()
    assert.equal(await task.ended, undefined)
    assert.deepEqual(stored(bench), { at: 1 })
  }
)

scenario(
  'offsets whose write has failed are written later, and a cancelled task writes none',
  async (bench, cluster) => {
    bench.writeFailures.push(new Error('away'))
    const delivered: unknown[] = []
    const task = start(bench, async function* (context) {
      context.onDelivered(({ value }) => delivered.push(value))
      yield record(1)
      await cluster.until(() => stored(bench))
      yield* yielding([record(2)])(context)
    })

    await cluster.until(() => delivered.includes(2))
    task.cancel()
    await task.ended
    assert.deepEqual(stored(bench), { at: 1 })
  }
)

scenario(
  'behind a refused record nothing is sent or stored until its source resumes the partition',
  async (bench, cluster) => {
    await bench.createRefusingTopic('refusing')
    const refusals: Refusal[] = []
    start(bench, async function* ({ onRefused }) {
      onRefused?.((refusal) => refusals.push(refusal))
      for (let at = 0; ; at++) {
        yield record(at, at === 1 ? 'refusing' : 'out')
        await cluster.sleep(500)
      }
    })

    await bench.settle()
    assert.deepEqual(
      refusals.map((refusal) => refusal.record.offset),
      [{ at: 1 }]
    )
    assert.deepEqual(await cluster.values('out'), ['0'])
    assert.deepEqual(stored(bench), { at: 0 })

    refusals[0].resume()
    await cluster.until(async () => (await cluster.values('out')).length > 1)
  }
)

scenario(
  'records that were read before a resume are not sent, and their offsets are not stored',
  async (bench, cluster) => {
    await bench.createRefusingTopic('refusing')
    bench.addSlowConverter()
    const read: SourceConnector['read'] = (context) => {
      context.onRefused?.(({ resume }) => resume())
      return yielding([record(0, 'refusing')], [{ ...record(1), value: 'slow' }, record(2)])(context)
    }
    start(bench, read, { 'value.converter': 'slow' })

    await bench.settle()
    assert.deepEqual(await cluster.values('out'), ['slow'], 'only the record that was already on its way is sent')
    assert.equal(stored(bench), undefined, 'an offset would skip the refused record after a crash')
  }
)

scenario('a source that ignores its stop gets its offsets stored before it is cancelled', async (bench, cluster) => {
  const task = start(bench, async function* () {
    yield record(1)
    await new Promise(() => {})
  })
  await cluster.sleep(100)
  await stopTaskGracefully(bench.host, ID, task)

  assert.deepEqual(stored(bench), { at: 1 })
  assert.equal(await bench.machine.openConnections(), 0)
})

scenario(
  'a failure of a callback or of the last commit fails the task, whose source hears of no commit',
  async (bench, cluster) => {
    for (const failing of ['callback', 'write']) {
      const committed: unknown[] = []
      const task = start(bench, (context) => {
        context.onCommitted((_, offset) => committed.push(offset))
        context.onDelivered(() => assert.ok(failing !== 'callback', failing))
        return yielding([record(1)])(context)
      })
      if (failing === 'write') bench.writeFailures.push(new Error(failing))
      await cluster.sleep(500)
      await task.stop()

      assert.equal((await task.ended)?.message, failing)
      assert.deepEqual(committed, [])
      assert.equal(await bench.machine.openConnections(), 0)
    }
  }
)

scenario(
  'a source waits for room in its producer, and after a temporary error for its sent records',
  async (bench, cluster) => {
    const starts: unknown[] = []
    let yieldedCount = 0
    const read: SourceConnector['read'] = async function* ({ offsetOf }) {
      starts.push(await offsetOf(PARTITION))
      while (yieldedCount < 50) yield { ...record(++yieldedCount), value: 'x'.repeat(400) }
      throw new RetriableError('away')
    }
    const held = cluster.before('Produce', () => cluster.sleep(2000))
    start(bench, read, { 'producer.override.buffer.memory': '4096', 'producer.override.batch.size': '512' })

    await cluster.sleep(1500)
    assert.ok(yieldedCount < 25, `${yieldedCount} records are read ahead`)
    await held
    await cluster.until(() => starts.length > 1)
    assert.deepEqual(starts, [undefined, { at: 50 }])
    assert.equal((await cluster.values('out')).length, 50)
  }
)

scenario('a tolerated refusal does not skip the record that is being converted meanwhile', async (bench, cluster) => {
  bench.addSlowConverter()
  await bench.createRefusingTopic('refusing')
  const records = [record(1, 'refusing'), { ...record(2), value: 'slow' }, record(3)]
  start(bench, yielding(records), { 'errors.tolerance': 'all', 'value.converter': 'slow' })

  await cluster.until(() => stored(bench))
  assert.deepEqual(stored(bench), { at: 3 })
  assert.deepEqual(await cluster.values('out'), ['slow', '3'])
})

scenario(
  'a batch with a filtered record is written once, although one of its topics is late',
  async (bench, cluster) => {
    start(bench, yielding([{ ...record(1), value: null }, record(2), record(3, 'late')]), {
      transforms: 'drop',
      'transforms.drop.type': 'org.apache.kafka.connect.transforms.Filter',
      'transforms.drop.predicate': 'tombstone',
      predicates: 'tombstone',
      'predicates.tombstone.type': 'org.apache.kafka.connect.transforms.predicates.RecordIsTombstone'
    })
    await bench.settle()
    assert.equal(stored(bench), undefined)

    await cluster.admin.createTopics([{ name: 'late' }])
    await cluster.until(() => stored(bench))
    assert.deepEqual([await cluster.values('out'), await cluster.values('late')], [['2'], ['3']])
  }
)

scenario('the last commit of a task waits for a periodic commit that is in progress', async (bench, cluster) => {
  bench.writeDelayMs = 700
  const task = start(bench, async function* () {
    yield record(1)
    await cluster.sleep(1200)
    // An overlapping write would now finish first, and the older offset would replace it.
    bench.writeDelayMs = 0
    yield record(2)
  })

  assert.equal(await task.ended, undefined)
  await bench.settle()
  assert.deepEqual(stored(bench), { at: 2 })
})

scenario(
  'a stop waits for the records in flight, and stores their offsets',
  async (bench, cluster) => {
    const release = await holdFarTopic(bench)
    const task = start(bench, yielding([record(1, 'near')], [record(2, 'far')]))
    await bench.settle()
    const stopped = task.stop()
    await cluster.sleep(500)
    assert.deepEqual(stored(bench), { at: 1 })

    release()
    await stopped
    assert.deepEqual([stored(bench), await cluster.values('far')], [{ at: 2 }, ['2']])
  },
  TWO_BROKERS
)

scenario('a record whose conversion runs out of retries stops the task', async (bench, cluster) => {
  bench.addSlowConverter(() => {
    throw new RetriableError('away')
  })
  const settings = { 'value.converter': 'slow', 'errors.retry.timeout': '3000' }
  const task = start(bench, yielding([record(1)], [{ ...record(2), value: 'slow' }], [record(3)]), settings)
  assert.match(String(await task.ended), /away/)
  assert.deepEqual([stored(bench), await cluster.values('out')], [{ at: 1 }, ['1']])
})

scenario('a source that never waits yields', async (bench) => {
  const { timers } = bench.host.world
  let cpuMs = 0
  Object.assign(bench.host.world, { turnBudget: new SlicedTurnBudget({ monotonicMs: () => cpuMs }, timers) })
  const read = Promise.withResolvers<number>()
  start(bench, async function* ({ signal }) {
    timers.defer(() => timers.defer(() => read.resolve(cpuMs)))
    for (; cpuMs < 100; cpuMs++) yield []
    await once(signal, 'abort')
  })

  await bench.settle()
  assert.equal(cpuMs, 100)
  assert.ok((await read.promise) <= 15)
})
