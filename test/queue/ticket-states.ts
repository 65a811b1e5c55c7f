// A queue with a job in each state, and the check of what `status` downloads.
import assert from 'node:assert/strict'
import { PermanentError } from '@odradek/client'
import { apiKeys } from '@odradek/protocol'
import { type Application, scenariosOn } from '../../packages/libraries/client/test/support/application.ts'

export const scenario = scenariosOn({
  settings: {
    'share.coordinator.state.topic.num.partitions': '1',
    'share.coordinator.state.topic.replication.factor': '1',
    'share.coordinator.state.topic.min.isr': '1'
  }
})
const DAY_MS = 24 * 3_600_000
export const STATES = ['completed', 'failed', 'removed', 'waiting', 'waiting', 'active']

/** Returns a ticket for each of STATES. */
export async function submitJobs({ kafka }: Application) {
  const queue = kafka.queue<string, string>('mail', { results: {} })
  const started = Promise.withResolvers<void>()
  const tickets = [
    await queue.submit('good'),
    await queue.submit('bad'),
    await queue.submit('cancelled', { id: 'a', delayMs: DAY_MS }),
    await queue.submit('delayed', { delayMs: DAY_MS }),
    await queue.submit('named', { id: 'b', delayMs: DAY_MS }),
    await queue.submit('slow')
  ]
  const wasInTime = await queue.cancel('a')

  const finish = Promise.withResolvers<string>()
  void queue.work(
    ({ value }) => {
      if (value === 'bad') throw new PermanentError('no such address')
      if (value !== 'slow') return 'sent'
      started.resolve()
      return finish.promise
    },
    { concurrency: 1, onFailure() {} }
  )
  await started.promise
  return { queue, tickets, wasInTime, [Symbol.dispose]: () => finish.resolve('sent') }
}

/** Checks all states beside `count` waiting, `count` delayed and `count` failed jobs, and as many results. */
export async function checkStatusBytes(application: Application, count: number): Promise<void> {
  using jobs = await submitJobs(application)
  const { kafka, wire } = application
  const { queue, tickets } = jobs
  const admin = kafka.admin()
  const results = { topic: 'mail.jobs.results', partition: 0 }
  const [{ offset: endOffset }] = (await admin.listOffsets([{ ...results, spec: 'latest' }])).values()

  const value = 'x'.repeat(100)
  const producer = kafka.producer()
  for (let first = 0; first < count; first += 500) {
    const others = Array.from({ length: 500 }, (_, at) => `t1.${String(first + at).padStart(22, 'A')}.${first + at}`)
    const records = others.map((ticket) => ({ value, headers: { 'odradek.job.ticket': ticket } }))
    await producer.sendBatch('mail.jobs', records)
    await producer.sendBatch('mail.jobs.failed', records)
    await producer.sendBatch(
      results.topic,
      others.map((key) => ({ key, value: '"sent"', headers: { 'queue.result': 'completed' } }))
    )
    await queue.addMany(others.map((_, at) => ({ value, delayMs: DAY_MS + first + at })))
  }

  let bytes = 0
  for (const { response: codec } of apiKeys.values()) {
    wire.rewrite(codec, (response, { apiVersion }) => {
      bytes += codec.encode(response, apiVersion).length
      return undefined
    })
  }
  const check = async (ticket: string, state: string) => {
    bytes = 0
    assert.equal((await queue.status(ticket)).state, state)
    assert.ok(bytes > 0 && bytes < 20_000, `${bytes} bytes for a job that is ${state}`)
  }

  for (const [at, state] of STATES.entries()) await check(tickets[at], state)
  await check(`t1.${'B'.repeat(21)}A.0`, 'unknown')

  await admin.deleteRecords([{ ...results, beforeOffset: endOffset }])
  await check(tickets[0], 'expired')
  await check(tickets[3], 'waiting')
}
