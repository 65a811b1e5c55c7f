// Foreign-key joins whose subscriptions and responses are delayed, overtake each other, or fail.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type FixedKeyProcessor, type FixedKeyRecord, StreamsBuilder } from '../../src/index.ts'
import type { OutgoingRecord } from '../../src/processor/record.ts'
import { SentSubscriptions } from '../../src/serdes/sent-subscriptions.ts'
import { text } from '../simulated.ts'
import { TaskRun } from '../task-run.ts'

/** A value of L begins with its foreign key, or with `-` for none. The joiner fails when both values have a `!`. */
function start(kind: 'join' | 'leftJoin', { isVersioned = false, map = (value: string) => value } = {}) {
  const builder = new StreamsBuilder()
  const table = (store: string) => builder.table(store, isVersioned ? { ...text, store, historyMs: 100 } : text)
  const foreignKeyOf = (_: unknown, value: unknown) => (String(value)[0] === '-' ? null : String(value)[0])
  const joiner = (left: unknown, right: unknown): string =>
    /!.*!/.test(`${left}${right}`) ? assert.fail() : `${left}+${right}`
  const [left, right] = [table('L').mapValues((_, value) => map(value)), table('R')]
  const joined = kind === 'join' ? left.join(right, foreignKeyOf, joiner) : left.leftJoin(right, foreignKeyOf, joiner)
  joined.toStream().to('out', text)
  const results: string[] = []
  const underway: OutgoingRecord[] = []
  const run = new TaskRun(builder.build(), {
    send(record) {
      if (record.topic === 'out') results.push(`${record.key}=${record.value}`)
      else if (!record.topic.endsWith('-changelog')) underway.push(record)
    },
    onFailure: () => void results.push('failed')
  })
  run.task.start()
  /** `La=x1@5` is a record of the topic L with the key a, the value x1 and the time 5. `La=` deletes. */
  const write = async (records: string): Promise<void> => {
    for (const record of records.split(' ')) {
      const [value, time = '10'] = record.slice(3).split('@')
      run.add(record[0], record[1], value || null, Number(time))
      await run.work()
    }
  }
  const deliver = async (): Promise<void> => {
    for (const { topic, key, value } of underway.splice(0)) {
      run.add(topic, key, value, 10)
      await run.work()
    }
  }
  const settle = async (): Promise<string> => {
    for (let round = 0; round < 4; round++) await deliver()
    assert.deepEqual(underway, [])
    return results.splice(0).join(' ')
  }
  return { write, deliver, settle, underway, pipe: (records: string) => write(records).then(settle) }
}

for (const kind of ['join', 'leftJoin'] as const) {
  test(`${kind}: a row that moves or is deleted ends its own subscription, and no other`, async () => {
    const { pipe } = start(kind)
    await pipe('Rx=X Ry=Y La=x Lb=x Lc=y Ld=y')
    assert.equal(await pipe('La=y Lc='), 'a=y+Y c=null')
    assert.equal(await pipe('Rx=X2 Ry=Y2'), 'b=x+X2 a=y+Y2 d=y+Y2')
    assert.equal(await pipe('Ry= Lb=-'), kind === 'join' ? 'a=null d=null b=null' : 'a=y+null d=y+null b=-+null')
    assert.equal(await pipe('Rx=X3'), '')
  })

  test(`${kind}: a response that was overtaken neither replaces nor deletes the newer result`, async () => {
    const { pipe, write, deliver, settle, underway } = start(kind)
    await pipe('Rx=X Ry=Y La=x Lb=x')
    await write('La=x2 Lb=z La=y Lb=y')
    await deliver()
    underway.reverse()
    assert.deepEqual(new Set((await settle()).split(' ')), new Set(['a=y+Y', 'b=y+Y']))
  })

  test(`${kind}: a row whose joiner fails is skipped alone, and stays subscribed`, async () => {
    const { pipe } = start(kind)
    await pipe('Rx=X La=x! Lb=x Lc=x!')
    assert.equal(await pipe('Rx=X!'), 'failed b=x+X! failed')
    assert.equal(await pipe('Rx=X2'), 'a=x!+X2 b=x+X2 c=x!+X2')
  })

  test(`${kind}: a row that changes again before its response has one result`, async () => {
    const { pipe } = start(kind)
    assert.equal(await pipe('Rx=X La=x1 La=x2 La=x3'), 'a=x3+X')
  })

  test(`${kind}: a row whose bytes change without an update still follows its partner`, async () => {
    let suffix = ''
    const { pipe } = start(kind, { map: (value) => value + suffix })
    await pipe('Rx=X La=x')
    suffix = '2'
    assert.equal(await pipe('Rx=X2'), 'a=x2+X2')
    suffix = '3'
    assert.equal(await pipe('Rx='), kind === 'join' ? 'a=null' : 'a=x3+null')
  })

  test(`${kind}: late versions of either table change neither results nor subscriptions`, async () => {
    const { pipe } = start(kind, { isVersioned: true })
    await pipe('Rx=X Ry=Y La=x Lb=y')
    assert.equal(await pipe('La=y@5 Ry=old@5'), '')
    assert.equal(await pipe('Rx=X2 Ry=Y2'), 'a=x+X2 b=y+Y2')
  })
}

test('a row that loses its partner is deleted, even when it changes again before the response', async () => {
  const { pipe } = start('join')
  await pipe('Rx=X La=x Lb=x')
  assert.equal(await pipe('La=z1 La=z2'), 'a=null')
  assert.equal(await pipe('Lb=-1 Lb=-2'), 'b=null')
  assert.equal(await pipe('Rx=X2 Rz=Z'), 'a=z2+Z')
})

/** Forwards each record from a punctuation, which has no input record and so no partition. */
function delaying(): FixedKeyProcessor<string, string, string> {
  const held: FixedKeyRecord<string, string>[] = []
  return {
    init(context) {
      context.schedule(1, 'STREAM_TIME', () => {
        for (const record of held.splice(0)) context.forward(record)
      })
    },
    process: (record) => void held.push(record)
  }
}

test('the responses for a row that a punctuator has written go to the partition of its task', async () => {
  const builder = new StreamsBuilder()
  builder
    .stream('L', text)
    .processValues(delaying)
    .toTable({ ...text, store: 'rows' })
    .join(
      builder.table('R', text),
      (_: unknown, value: unknown) => String(value),
      (left: unknown, right: unknown) => `${left}+${right}`
    )
  const run = new TaskRun(builder.build())
  run.task.start()
  const write = (topic: string, key: Buffer | string | null, value: Buffer | string | null, timestamp: number) => {
    run.add(topic, key, value, timestamp)
    return run.work()
  }
  const take = (suffix: string) => run.sent.splice(0).filter(({ topic }) => topic.endsWith(suffix))

  await write('L', 'a', 'x', 10)
  await write('R', 'x', 'X', 20)
  for (const { topic, key, value } of take('-topic')) await write(topic, key, value, 20)
  await write('R', 'x', 'X2', 30)

  const partitions = take('-topic').map(({ partition }) => (typeof partition === 'function' ? partition(1) : partition))
  assert.deepEqual(partitions, [0, 0])

  // Earlier releases stored the partition -1, in the last bytes of a subscription.
  await write('L', 'b', 'x', 40)
  const [{ topic, key, value }] = take('-topic')
  await write(topic, key, value?.fill(0xff, value.length - 4) ?? null, 40)
  const [{ partition }] = take('-topic')
  assert.equal(typeof partition === 'function' ? partition(1) : partition, undefined)
})

test('unstable hashes are detected even if a task resubscribes more rows than it can remember', () => {
  const sent = new SentSubscriptions((row) => Buffer.from(String(row).padEnd(10_000)))
  for (const round of [1, 2]) {
    for (let row = 0; row < 500; row++) {
      sent.onResponse(row)
      sent.recordRenewal(row, Buffer.of(round))
    }
    assert.equal(sent.isLatest(1, Buffer.of(round)), false)
    assert.equal(sent.hasUnstableHashes, round === 2)
  }
})
