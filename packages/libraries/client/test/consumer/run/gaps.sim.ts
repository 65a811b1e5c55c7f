// A run by key that stops or loses a partition while an earlier record is failing. No finished record is redelivered.
import assert from 'node:assert/strict'
import { type BatchOptions, backoff, type ConsumerRecord, type HandlerContext } from '../../../src/index.ts'
import { type Application, scenariosOn } from '../../support/application.ts'

const scenario = scenariosOn({ topics: { t: 1, dlq: 1 } })
const FIRST = { topic: 't', partition: 0 }
const concurrency = { by: 'key', max: 2 } as const

type Handle = (keys: string, context: HandlerContext) => unknown

/** Runs a member over four records with the keys a to d. A batch has two of them. */
async function start({ kafka }: Application, method: 'run' | 'runBatch', handle: Handle, options: BatchOptions) {
  await kafka.producer().sendBatch(
    't',
    [...'abcd'].map((key) => ({ key, value: key }))
  )
  const calls: string[] = []
  const handler = (records: ConsumerRecord | ConsumerRecord[], context: HandlerContext) => {
    const keys = [records].flat().map(({ value }) => String(value))
    calls.push(keys.join(''))
    return handle(keys.join(''), context)
  }

  const stop = new AbortController()
  const consumer = kafka.consumer({ groupId: 'g', autoOffsetReset: 'earliest', ...MEMBER })
  const limits = method === 'runBatch' ? { maxRecords: 2 } : {}
  const running = consumer[method]('t', handler, { concurrency, signal: stop.signal, ...limits, ...options })
  const end = () => {
    stop.abort()
    return running
  }
  return { calls, end }
}

/** Each rebalance revokes all partitions. */
const MEMBER = { groupProtocol: 'classic', partitionAssignmentStrategy: 'range', heartbeatIntervalMs: 100 } as const

const untilAborted = (signal: AbortSignal) =>
  new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))

for (const event of ['stop', 'rebalance']) {
  scenario(`a batch that fails during a ${event} is split if later records are finished`, async (application) => {
    const { cluster, kafka } = application
    const handle: Handle = async (keys) => {
      if (keys === 'ab') await cluster.sleep(2000)
      if (keys.includes('a')) throw new Error('a bad record')
    }
    const { calls, end } = await start(application, 'runBatch', handle, { deadLetter: 'dlq' })
    await cluster.until(() => calls.length === 2)

    if (event === 'rebalance') {
      const other = kafka.consumer({ groupId: 'g', autoOffsetReset: 'earliest', ...MEMBER })
      void other.run('t', ({ value }) => calls.push(`other ${value}`))
      await cluster.sleep(10_000)
    }
    await end()
    assert.deepEqual(calls, ['ab', 'cd', 'a', 'b'])
    assert.equal(await application.committed(FIRST), 4)
  })
}

scenario('a stop during a backoff finishes the record if later ones are finished', async (application) => {
  let isDown = true
  const handle: Handle = async (key) => {
    if (key === 'a' && isDown) throw new Error('no database')
  }
  const { calls, end } = await start(application, 'run', handle, { retry: backoff(3, { initialMs: 60_000 }) })
  await application.cluster.until(() => calls.length === 4)

  isDown = false
  await end()
  assert.equal(await application.committed(FIRST), 4)
})

for (const [what, retry, handle, msMax] of [
  ['has a long backoff', backoff(3, { initialMs: 60_000 }), () => Promise.reject(new Error('no database')), 500],
  ['uses up its retries', backoff(2, { initialMs: 500 }), () => Promise.reject(new Error('no database')), 2000],
  ['runs until its signal aborts', backoff(3), untilAborted, 5500]
] as const) {
  scenario(`a stop succeeds in time if the earlier record ${what}`, async (application) => {
    const { calls, end } = await start(application, 'run', (key, { signal }) => key === 'a' && handle(signal), {
      retry
    })
    await application.cluster.until(() => calls.length >= 4)

    assert.ok((await application.measureMs(end())) < msMax)
    assert.equal((await application.committed(FIRST)) ?? 0, 0)
  })
}

scenario('a stop repeats no interrupted record if no later one is finished', async (application) => {
  const { calls, end } = await start(application, 'run', (_, { signal }) => untilAborted(signal), { retry: backoff(3) })
  await application.cluster.until(() => calls.length === 2)

  await end()
  assert.deepEqual(calls, ['a', 'b'])
})
