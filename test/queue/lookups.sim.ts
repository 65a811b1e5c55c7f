// What `status` downloads, and what the client does if a leader does not search by ticket.
import assert from 'node:assert/strict'
import { PermanentError } from '@odradek/client'
import {
  BacklogReport,
  ExtensionTag,
  extensionField,
  FetchResponse,
  ListOffsetsResponse,
  readExtension
} from '@odradek/protocol'
import { type Application, scenariosOn } from '../../packages/client/test/support/application.ts'

const scenario = scenariosOn({
  settings: {
    'share.coordinator.state.topic.num.partitions': '1',
    'share.coordinator.state.topic.replication.factor': '1',
    'share.coordinator.state.topic.min.isr': '1'
  }
})
const DAY_MS = 24 * 3_600_000
const STATES = ['completed', 'failed', 'removed', 'waiting', 'waiting', 'active']

/** Returns a ticket for each of STATES. */
async function submitJobs({ kafka }: Application) {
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

scenario('status downloads little in every state, beside many other jobs', async (application) => {
  using jobs = await submitJobs(application)
  const { queue, tickets } = jobs
  const value = 'x'.repeat(500)
  await Promise.all(Array.from({ length: 600 }, (_, at) => queue.submit(value, at % 2 ? { delayMs: DAY_MS + at } : {})))
  await application.kafka.producer().sendBatch('mail.jobs.failed', Array(600).fill({ value }))

  let bytes = 0
  application.wire.rewrite(FetchResponse, (response, { apiVersion }) => {
    bytes += FetchResponse.encode(response, apiVersion).length
    return undefined
  })
  application.wire.rewrite(ListOffsetsResponse, (response, { apiVersion }) => {
    bytes += ListOffsetsResponse.encode(response, apiVersion).length
    return undefined
  })
  for (const [at, state] of STATES.entries()) {
    bytes = 0
    assert.equal((await queue.status(tickets[at])).state, state)
    assert.ok(bytes > 0 && bytes < 5000, `${bytes} bytes for a job that is ${state}`)
  }
})

scenario('the states are the same if the leaders do not search, and cancel cannot tell', async (application) => {
  application.wire.rewrite(ListOffsetsResponse, (response) => {
    for (const partition of response.topics.flatMap(({ partitions }) => partitions)) {
      const data = readExtension(partition, ExtensionTag.BACKLOG)
      if (data === undefined) continue

      const report = { ...BacklogReport.decode(Buffer.from(data), 0), ticketsEnd: -1, commandEffects: [] }
      partition.unknownTaggedFields = [extensionField(ExtensionTag.BACKLOG, BacklogReport.encode(report, 0))]
    }
    return response
  })

  using jobs = await submitJobs(application)
  await application.cluster.sleep(1000)
  assert.equal(jobs.wasInTime, undefined)
  for (const [at, state] of STATES.entries()) assert.equal((await jobs.queue.status(jobs.tickets[at])).state, state)
})
