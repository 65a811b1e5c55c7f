// A consumer without options skips no record, delivers no aborted one, and creates no topic.
import assert from 'node:assert/strict'
import { type Consumer, type ConsumerOptions, type ConsumerRecord, retryTopics } from '../../src/index.ts'
import { type Application, scenariosOn } from '../support/application.ts'

const scenario = scenariosOn({ topics: { a: 1 } })
const FIRST = { topic: 'a', partition: 0 }

type Handle = (record: ConsumerRecord) => unknown

async function pollForever(consumer: Consumer, handle: Handle): Promise<void> {
  for (;;) for (const record of await consumer.poll()) handle(record)
}

const READERS: Record<string, (consumer: Consumer, handle: Handle, app: Application) => Promise<unknown>> = {
  run: (consumer, handle) => consumer.run('a', handle),
  runBatch: (consumer, handle) => consumer.runBatch('a', (records) => records.forEach(handle)),
  async stream(consumer, handle) {
    for await (const record of consumer.stream('a')) {
      handle(record)
      record.ack()
    }
  },
  poll(consumer, handle) {
    consumer.subscribe('a')
    return pollForever(consumer, handle)
  },
  assign(consumer, handle) {
    consumer.assign([FIRST])
    return pollForever(consumer, handle)
  },
  async transaction(consumer, handle, { kafka }) {
    consumer.subscribe('a')
    for (;;) await kafka.transaction(consumer, async ({ records }) => records.toArray().forEach(handle))
  }
}

/** Returns the list of values, which grows until the scenario ends. */
function start(app: Application, options: ConsumerOptions, reader = 'assign') {
  const values: string[] = []
  const consumer = app.kafka.consumer(options)
  READERS[reader](consumer, ({ value }) => values.push(String(value)), app).catch(({ code }) => values.push(code))
  return { consumer, values }
}

async function assertRead({ cluster }: Application, values: string[], expected: string[]): Promise<void> {
  await cluster.sleep(8000)
  assert.deepEqual(values, expected)
}

const commit = ({ cluster }: Application, offset: number) =>
  cluster.admin.alterConsumerGroupOffsets('g', [{ ...FIRST, offset }])

for (const reader of Object.keys(READERS))
  scenario(`a new group gets every committed record, and no other, with ${reader}`, async (app) => {
    await app.fill(FIRST, 2)
    const producer = app.kafka.producer({ transactionalId: 't' })
    const aborted = producer.transaction(async ({ send }) => {
      await send('a', { value: 'aborted' })
      throw new Error('no funds')
    })
    await assert.rejects(aborted, /no funds/)
    await producer.transaction(({ send }) => send('a', { value: 'committed' }))

    const { values } = start(app, { groupId: 'g', enableAutoCommit: reader !== 'transaction' }, reader)
    await assertRead(app, values, ['v0', 'v1', 'committed'])
    assert.deepEqual(app.machine.warnings, [])
  })

for (const groupProtocol of ['classic', 'consumer'] as const)
  scenario(`a ${groupProtocol} group reads an added partition from its start`, async (app) => {
    const { consumer, values } = start(app, { groupId: 'g', groupProtocol, metadataMaxAgeMs: 1000 }, 'run')
    await consumer.ready()
    await app.cluster.admin.createPartitions({ a: 2 })
    await app.fill({ topic: 'a', partition: 1 }, 2)
    await assertRead(app, values, ['v0', 'v1'])
  })

scenario(
  'a group that retention has overtaken continues at the start of the log, and reports the range',
  async (app) => {
    await app.fill(FIRST, 5)
    await commit(app, 1)
    await app.cluster.admin.deleteRecords([{ ...FIRST, beforeOffset: 3 }])
    await assertRead(app, start(app, { groupId: 'g' }).values, ['v3', 'v4'])
    assert.equal(app.machine.warnings.length, 1)
    assert.match(app.machine.warnings[0], /Offsets 1 to 2 of a-0 were deleted/)
  }
)

for (const [result, warningCount] of [
  [undefined, 0],
  [false, 1]
] as const)
  scenario(
    `an onOffsetReset that returns ${result} leaves ${warningCount} warnings about deleted records`,
    async (app) => {
      await app.fill(FIRST, 5)
      await commit(app, 1)
      await app.cluster.admin.deleteRecords([{ ...FIRST, beforeOffset: 3 }])
      await assertRead(app, start(app, { groupId: 'g', onOffsetReset: () => result }).values, ['v3', 'v4'])
      assert.equal(app.machine.warnings.length, warningCount)
    }
  )

scenario('a group whose offset is beyond the end starts at the oldest record', async (app) => {
  await app.fill(FIRST, 2)
  await commit(app, 99)
  await assertRead(app, start(app, { groupId: 'g' }).values, ['v0', 'v1'])
})

for (const [offset, autoOffsetReset, expected] of [
  [undefined, undefined, []],
  [1, undefined, ['v3', 'v4']],
  [99, undefined, []],
  [1, 'latest', []]
] as const)
  scenario(
    `without a group, the position ${offset} and the reset ${autoOffsetReset} give [${expected}]`,
    async (app) => {
      await app.fill(FIRST, 5)
      await app.cluster.admin.deleteRecords([{ ...FIRST, beforeOffset: 3 }])
      const { consumer, values } = start(app, { autoOffsetReset })
      if (offset !== undefined) consumer.seek(FIRST, offset)
      await assertRead(app, values, [...expected])
      assert.equal(await consumer.position(FIRST), 5)
      assert.equal(app.machine.warnings.length, expected.length > 0 ? 1 : 0)
    }
  )

scenario('a consumer waits for a missing topic, and then reads it from its start', async (app) => {
  await app.cluster.admin.deleteTopics(['a'])
  const { consumer, values } = start(app, { groupId: 'g' }, 'run')
  await app.cluster.sleep(3000)
  assert.deepEqual(await consumer.partitionsFor('a'), [])
  assert.equal((await app.cluster.admin.listTopics()).has('a'), false)
  await app.fill(FIRST, 2)
  await assertRead(app, values, ['v0', 'v1'])
})

scenario('a share consumer creates no topic either', async ({ kafka, cluster }) => {
  void kafka.shareConsumer({ groupId: 's' }).run('missing', () => {})
  await cluster.sleep(3000)
  assert.equal((await cluster.admin.listTopics()).has('missing'), false)
})

for (const allowAutoCreateTopics of [undefined, false])
  scenario(
    `brokers create the retry topics of a run unless that is forbidden (${allowAutoCreateTopics})`,
    async (app) => {
      const consumer = app.kafka.consumer({ groupId: 'g', allowAutoCreateTopics })
      void consumer.run('a', () => {}, { retry: retryTopics({ delaysMs: [100] }) })
      await app.cluster.sleep(3000)
      assert.equal((await app.cluster.admin.listTopics()).has('a.retry.1'), allowAutoCreateTopics ?? true)
    }
  )

const EARLY_EXITS: Record<string, (records: Iterable<ConsumerRecord>) => unknown> = {
  break(records) {
    for (const { offset } of records) if (offset === 1) break
  },
  'a break in a second loop'(records) {
    for (const { offset } of records) assert.ok(offset >= 0)
    for (const { offset } of records) if (offset === 1) break
  },
  'an iterator that is dropped': (records) => records[Symbol.iterator]().next()
}

for (const [name, leave] of Object.entries(EARLY_EXITS))
  scenario(`${name} aborts a transaction, whose records come again`, async (app) => {
    await app.fill(FIRST, 3)
    const consumer = app.kafka.consumer({ groupId: 'g', enableAutoCommit: false })
    consumer.assign([FIRST])
    const early = app.kafka.transaction(consumer, async ({ records }) => leave(records), { timeoutMs: 5000 })
    await assert.rejects(early, { code: 'ILLEGAL_STATE', message: /toArray/ })
    assert.equal(await app.committed(FIRST), undefined)

    // A look at the first record is no early exit if a complete loop follows.
    const offsets: number[] = []
    const complete = async ({ records }: { records: Iterable<ConsumerRecord> }) => {
      const [first] = records
      offsets.push(first.offset, ...Array.from(records, ({ offset }) => offset))
    }
    await app.kafka.transaction(consumer, complete, { timeoutMs: 5000 })
    await app.cluster.sleep(500)
    assert.deepEqual([offsets, await app.committed(FIRST)], [[0, 0, 1, 2], 3])
  })

/** Runs a group whose handler fails for the original record, and waits for the dead letter. */
async function failOnce(app: Application, options: ConsumerOptions, replayTopics?: boolean) {
  await app.cluster.admin.createTopics(['dlq'])
  await app.fill(FIRST, 1)
  const handled: string[] = []
  const start = () => {
    const consumer = app.kafka.consumer({ groupId: 'g', ...options })
    const handle = ({ topic, value }: ConsumerRecord) => {
      if (topic === 'a') throw new Error('the index is read-only')
      handled.push(`${topic} ${value}`)
    }
    void consumer.run('a', handle, { deadLetter: 'dlq', replayTopics })
    return consumer
  }
  const consumer = start()
  await app.cluster.sleep(8000)
  const replay = (dryRun = false) => app.kafka.replayDeadLetters('dlq', { groupId: 'g', dryRun })
  return { consumer, handled, start, replay }
}

for (const groupProtocol of ['classic', 'consumer'] as const)
  scenario(`the first replay reaches a running ${groupProtocol} group that has only deadLetter`, async (app) => {
    const { handled, replay } = await failOnce(app, { groupProtocol })
    assert.equal((await replay(true)).replayed, 1)
    assert.equal((await app.cluster.admin.listTopics()).has('a.replay'), false)
    assert.equal((await replay()).replayed, 1)
    await assertRead(app, handled, ['a.replay v0'])
  })

for (const [kind, to] of Object.entries({ RegExp: /^a/, regex: { regex: 'a.*' } }))
  scenario(`a topic that a ${kind} matches is an ordinary one, even if its name ends in .replay`, async (app) => {
    await app.cluster.admin.createTopics(['dlq'])
    const handled: string[] = []
    const start = () => {
      const consumer = app.kafka.consumer({ groupId: 'g', groupProtocol: 'consumer' })
      void consumer.run(to, ({ topic, value }) => handled.push(`${topic} ${value}`), { deadLetter: 'dlq' })
      return consumer
    }
    start()
    await app.cluster.sleep(8000)
    const second = start()
    await app.cluster.admin.createTopics([{ name: 'a.replay', numPartitions: 1 }])
    await app.cluster.sleep(30_000)
    await second.close()
    await app.cluster.sleep(8000)
    await app.fill({ topic: 'a.replay', partition: 0 }, 1)
    await assertRead(app, handled, ['a.replay v0'])
  })

scenario('a replay to a stopped group sends nothing, and succeeds once the group runs', async (app) => {
  const { consumer, handled, start, replay } = await failOnce(app, {})
  await consumer.close()
  await assert.rejects(replay(), { code: 'ILLEGAL_STATE' })
  start()
  await app.cluster.sleep(8000)
  assert.equal((await replay()).replayed, 1)
  await assertRead(app, handled, ['a.replay v0'])
})

scenario('a replay sends nothing to a group that has turned replay topics off', async (app) => {
  const { replay } = await failOnce(app, {}, false)
  await assert.rejects(replay(), { code: 'ILLEGAL_STATE' })
  const ends = await app.cluster.admin.listOffsets([{ topic: 'a.replay', partition: 0, spec: 'latest' }])
  assert.equal(ends.get('a.replay-0')?.offset, 0)
})
