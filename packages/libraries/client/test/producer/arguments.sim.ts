// The lists and options that the calls of a writer accept.
import assert from 'node:assert/strict'
import type { SendOptions } from '../../src/index.ts'
import { type Application, scenariosOn } from '../support/application.ts'

const scenario = scenariosOn({ topics: { a: 1, b: 1 } })
const VALUES = ['x', 'y', 'z']

type Entries = Iterable<{ value: string }>

const createEntries = () => VALUES.map((value) => ({ value }))
const ITERABLES: Record<string, () => Entries> = {
  Set: () => new Set(createEntries()),
  *generator() {
    yield* createEntries()
  },
  'iterator helper': () => VALUES.values().map((value) => ({ value })),
  'values of a Map': () => new Map(createEntries().entries()).values()
}

const WRITERS: Record<string, { topic: string; write: (application: Application, list: Entries) => Promise<unknown> }> =
  {
    sendBatch: { topic: 'a', write: ({ kafka }, list) => kafka.producer().sendBatch('a', list) },
    'tx.sendBatch': {
      topic: 'a',
      write: ({ kafka }, list) => kafka.producer({ transactionalId: 't' }).transaction((tx) => tx.sendBatch('a', list))
    },
    addMany: { topic: 'q.jobs', write: ({ kafka }, list) => kafka.queue<string>('q').addMany(list) }
  }

for (const [name, { topic, write }] of Object.entries(WRITERS)) {
  scenario(`${name} takes any iterable, and writes nothing of an invalid one`, async (application) => {
    function* failing() {
      yield { value: 'first' }
      throw new Error('The file is damaged')
    }
    async function* streaming() {
      yield { value: 'first' }
    }
    await assert.rejects(write(application, failing()), /The file is damaged/)
    await assert.rejects(write(application, streaming() as never), { code: 'INVALID_CONFIG', message: /fromAsync/ })
    for (const single of ['text', Buffer.from('text'), { value: 'text' }, undefined])
      await assert.rejects(write(application, single as never), { code: 'INVALID_CONFIG', message: /iterable/ })

    for (const create of Object.values(ITERABLES)) await write(application, create())
    await application.cluster.sleep(500)
    const values = (await application.cluster.values(topic)).map((value) => value.replaceAll('"', ''))
    assert.deepEqual(
      values,
      Object.keys(ITERABLES).flatMap(() => VALUES)
    )
  })
}

scenario('the records of a poll stay unfinished when sendBatch reads them', async (application) => {
  const from = { topic: 'b', partition: 0 }
  await application.fill(from, 2)
  const consumer = application.kafka.consumer({ groupId: 'g' })
  consumer.assign([from])
  const records = await consumer.poll(10_000)
  await assert.rejects(application.kafka.producer().sendBatch('no spaces', records as never))
  await consumer.close()
  assert.equal(await application.committed(from), 0)
})

const SENDS: Record<string, (application: Application, options: SendOptions) => Promise<unknown>> = {
  send: ({ kafka }, options) => kafka.producer().send('a', { value: 'v' }, options),
  'send with the topic in the record': ({ kafka }, options) =>
    kafka.producer().send({ topic: 'a', value: 'v' }, options),
  sendBatch: ({ kafka }, options) => kafka.producer().sendBatch('a', [{ value: 'v' }], options)
}

for (const [name, send] of Object.entries(SENDS)) {
  scenario(`${name} takes timeoutMs, and the context of a handler`, async (application) => {
    const { cluster } = application
    await send(application, { signal: new AbortController().signal, attempt: 1 })
    for (const timeoutMs of [5000, '5000', Infinity]) await send(application, { timeoutMs: timeoutMs as number })
    await assert.rejects(send(application, { timeoutMs: 'soon' as never }), { code: 'INVALID_CONFIG' })
    await assert.rejects(send(application, { timeout: 5 } as never), /did you mean timeoutMs/)
    const reason = new Error('stopped')
    await assert.rejects(send(application, { timeoutMs: 5000, signal: AbortSignal.abort(reason) }), reason)
    assert.equal((await cluster.values('a')).length, 4)

    for (const api of ['Metadata', 'Produce'] as const) {
      const fault = cluster.inject(api, { delayMs: 1500 })
      const expired = { code: 'REQUEST_TIMED_OUT', outcome: 'unknown', retriable: false }
      const tookMs = await application.measureMs(assert.rejects(send(application, { timeoutMs: 300 }), expired))
      assert.ok(tookMs >= 300 && tookMs < 310, `${tookMs} ms`)
      fault.remove()
    }
  })
}

scenario('a send that times out aborts its transaction, even if nobody awaits it', async ({ kafka, cluster }) => {
  const producer = kafka.producer({ transactionalId: 't' })
  await producer.transaction((tx) => tx.send('b', { value: 'warm' }))
  cluster.inject('Produce', { delayMs: 1000 })
  await assert.rejects(
    producer.transaction(async (tx) => void tx.send('a', { value: 'v' }, { timeoutMs: 300 })),
    /did not succeed within 300 ms/
  )
})
