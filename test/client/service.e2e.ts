// A consuming service shuts down cleanly on SIGTERM, and quickly even when the broker is gone.
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { test } from 'node:test'
import { Kafka } from '@odradek/client'
import { type BrokerProcess, startBroker } from '../support/brokers.ts'
import { withoutKafka } from './broker-of-suite.ts'

const kinds = ['run consumer', 'run kafka', 'loop consumer', 'loop kafka']

/** Waits until the service processes a record; `ended` is its output at the end. */
async function start(
  broker: BrokerProcess,
  topic: string,
  kind: string
): Promise<{ child: ChildProcess; ended: Promise<Ended> }> {
  const child = spawn(process.execPath, [
    join(import.meta.dirname, 'service.ts'),
    broker.bootstrapServers,
    topic,
    ...kind.split(' ')
  ])
  const said = { output: '', errors: '' }
  const began = Promise.withResolvers<void>()
  child.stderr.on('data', (chunk) => {
    said.errors += chunk
  })
  child.stdout.on('data', (chunk) => {
    said.output += chunk
    if (said.output.includes('began')) began.resolve()
  })
  const ended = once(child, 'close').then(([code]) => ({ code, ...said }))
  await Promise.race([began.promise, ended])
  return { child, ended }
}

interface Ended {
  readonly code: number | null
  readonly output: string
  readonly errors: string
}

async function withTopic(body: (broker: BrokerProcess, kafka: Kafka, topic: string) => Promise<void>): Promise<void> {
  await using broker = await startBroker()
  const kafka = new Kafka({ brokers: broker.bootstrapServers, logger: { isEnabled: () => false, log() {} } })
  await kafka.admin().createTopics(['orders', 'orders-done'])
  await kafka.producer().sendBatch('orders', [{ value: '0' }, { value: '1' }, { value: '2' }])
  await body(broker, kafka, 'orders')
  await kafka.close()
}

test(
  'a service that closes its client on SIGTERM finishes its record, commits it and exits with 0 silently',
  { skip: withoutKafka() },
  () =>
    withTopic(async (broker, kafka, topic) => {
      const services = await Promise.all(kinds.map((kind) => start(broker, topic, kind)))
      for (const { child } of services) child.kill('SIGTERM')
      for (const [at, { ended }] of services.entries()) {
        const { code, output, errors } = await ended
        assert.deepEqual([code, errors], [0, ''], kinds[at])
        const [done] = output
          .split('\n')
          .filter((line) => line.startsWith('ended'))
          .slice(-1)
        assert.ok(output.endsWith(`${done}\nover\n`), output)
        const groupId = `${topic}-${kinds[at].replace(' ', '-')}`
        const groups = await kafka.admin().listConsumerGroupOffsets([groupId])
        assert.equal(groups.get(groupId)?.offsets.get(`${topic}-0`)?.offset, Number(done.split(' ')[1]) + 1, kinds[at])
      }
    })
)

test('a service whose broker is gone exits, although its last record cannot be sent', { skip: withoutKafka() }, () =>
  withTopic(async (broker, _, topic) => {
    const services = await Promise.all(['run kafka', 'loop kafka'].map((kind) => start(broker, topic, kind)))
    await broker.kill()
    const startMs = performance.now()
    for (const { child } of services) child.kill('SIGTERM')
    const [run, loop] = await Promise.all(services.map(({ ended }) => ended))
    // stopping.sim.ts holds the 9 s exactly, in virtual time; a send that is waited for would take two minutes.
    assert.ok(performance.now() - startMs < 30_000, `${performance.now() - startMs} ms`)
    assert.equal(run.code, 0)
    // The loop gets the error of its send.
    assert.match(loop.errors, /CLIENT_CLOSED/)
  })
)
