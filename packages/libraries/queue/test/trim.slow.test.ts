// The deletion of finished jobs, while somebody replaces the queue's topic.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka, startKafka } from 'odradek'

test('a trim that has to be repeated spares the jobs of a topic that was created again', async () => {
  await using broker = await startKafka()
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  const queue = kafka.queue<string>('mail')
  const outage = broker.inject('DeleteRecords', { error: 'NOT_LEADER_OR_FOLLOWER' })

  const stop = new AbortController()
  await queue.add('finished')
  await queue.work(() => stop.abort(), { signal: stop.signal })

  const countBefore = outage.count
  const trimming = queue.trim().catch((error: unknown) => error)
  while (outage.count < countBefore + 2) await sleep(10)

  await kafka.admin().deleteTopics(['mail.jobs'])
  const renewed = kafka.queue<string>('mail')
  await renewed.add('waiting')
  outage.remove()
  const outcome = await trimming

  assert.equal((await renewed.counts()).waiting, 1)
  assert.ok(outcome instanceof Error, 'the trim reports that it has not deleted anything')
})

test('a trim whose request arrives late spares the jobs of a topic that was created again', async () => {
  await using broker = await startKafka()
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  const queue = kafka.queue<string>('mail')
  const outage = broker.inject('DeleteRecords', { error: 'NOT_LEADER_OR_FOLLOWER' })

  const stop = new AbortController()
  await queue.add('finished')
  await queue.work(() => stop.abort(), { signal: stop.signal })
  outage.remove()

  const delay = broker.inject('DeleteRecords', { delayMs: 20_000, times: 1 })
  const trimming = queue.trim().catch((error: unknown) => error)
  while (delay.count === 0) await sleep(10)

  await kafka.admin().deleteTopics(['mail.jobs'])
  const renewed = kafka.queue<string>('mail')
  await renewed.add('waiting')
  await broker.clock.advance(20_000)
  const outcome = await trimming

  assert.equal((await renewed.counts()).waiting, 1)
  assert.ok(outcome instanceof Error, 'the trim reports that it has not deleted anything')
})
