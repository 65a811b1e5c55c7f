// The failure contract for share consumers and queue workers.
import assert from 'node:assert/strict'
import { ProduceResponse, ShareAcknowledgeResponse, ShareFetchResponse } from '@odradek/protocol'
import type { ShareConsumer } from '../../src/index.ts'
import { type Application, scenariosOn } from '../support/application.ts'
import { joinShareGroup, SHARE_SETTINGS, startAtEarliest } from '../support/sharing.ts'

const scenario = scenariosOn({ topics: { a: 1 }, settings: SHARE_SETTINGS })
const A0 = { topic: 'a', partition: 0 }
const LIMIT_MS = 4000
const hang = () => new Promise<never>(() => {})
const fail = () => Promise.reject(new Error('broken'))

async function join(application: Application, count: number): Promise<ShareConsumer> {
  await startAtEarliest(application)
  await application.fill(A0, count)
  return joinShareGroup(application, { maxPollIntervalMs: LIMIT_MS })
}

async function untilFinished({ cluster }: Application): Promise<void> {
  await cluster.until(async () => {
    await cluster.sleep(1000)
    const [offsets] = (await cluster.admin.listShareGroupOffsets(['g'])).values()
    return offsets.get('a-0')?.lag === 0
  })
}

const warnings = ({ machine }: Application, pattern: RegExp) => machine.warnings.filter((line) => pattern.test(line))

const callbacks: Record<string, (consumer: ShareConsumer, act: () => Promise<void>) => Promise<void>> = {
  handler: (consumer, act) => consumer.run('a', act),
  'onError callback': (consumer, act) => consumer.run('a', fail, { onError: () => act().then(() => 'accept') }),
  async 'loop body'(consumer, act) {
    for await (const record of consumer.stream('a')) {
      await act()
      record.ack()
    }
  },
  async 'unacknowledged record'(consumer, act) {
    for await (const record of consumer.stream('a', { ack: 'manual' })) {
      act().then(
        () => record.ack(),
        () => consumer.acknowledge(record, 'release')
      )
    }
  }
}

for (const [kind, start] of Object.entries(callbacks)) {
  scenario(`${kind}: a hang is reported, named by close, and its record is delivered again`, async (application) => {
    const { cluster, kafka } = application
    const consumer = await join(application, 1)
    const running = start(consumer, hang)
    await cluster.until(
      () => warnings(application, new RegExp(`still waiting.*${kind} of a-0 at offset 0`)).length === 2
    )
    assert.equal(kafka.health().isStalled, true)
    assert.ok(Number(consumer.metrics().get('oldest-work-age-ms')) >= LIMIT_MS)

    await consumer.close()
    if (kind !== 'loop body') await running
    assert.equal(warnings(application, new RegExp(`abandoned.*${kind} of a-0 at offset 0`)).length, 1)
    assert.equal((await joinShareGroup(application).poll(10_000)).count, 1)
  })

  scenario(`${kind}: slow work finishes once`, async (application) => {
    const consumer = await join(application, 1)
    let count = 0
    void start(consumer, () => application.cluster.sleep(3 * LIMIT_MS * ++count))
    await untilFinished(application)
    assert.deepEqual([count, application.kafka.health().oldest], [1, undefined])
  })

  scenario(`${kind}: after a failure, the same consumer finishes the record`, async (application) => {
    const consumer = await join(application, 1)
    let count = 0
    const act = async () => (count++ === 0 ? fail() : undefined)
    void start(consumer, act).catch(() => start(consumer, act))
    await untilFinished(application)
    assert.equal(count, 2)
  })
}

for (const [name, act] of Object.entries({ reject: fail, hang })) {
  scenario(`observers that ${name} do not affect the run`, async (application) => {
    const consumer = await join(application, 2)
    consumer.setAcknowledgementCommitCallback(act)
    const running = consumer.run('a', (_, { attempt }) => attempt === 1 && fail(), { onFailure: act })
    await untilFinished(application)
    await consumer.close()
    await running
  })
}

scenario('a slow loop gets through a backlog that outlasts its locks, without a warning', async (application) => {
  const offsets: number[] = []
  for await (const record of (await join(application, 100)).stream()) {
    await application.cluster.sleep(700)
    record.ack()
    if (offsets.push(record.offset) === 100) break
  }
  await untilFinished(application)
  assert.deepEqual([new Set(offsets).size, application.machine.warnings], [100, []])
})

scenario('closing a stream settles its pending read, and takes no later record', async (application) => {
  const consumer = await join(application, 1)
  const stream = consumer.stream()
  const first = await stream.next()
  first.value?.ack()
  const pending = stream.next()
  await application.cluster.sleep(1000)
  assert.ok(await Promise.race([stream.return(), application.cluster.sleep(10_000)]))
  assert.equal((await pending).done, true)

  await application.fill(A0, 1)
  assert.equal((await consumer.stream().next()).value?.offset, 1)
})

scenario('a program that hangs between polls is stalled', async (application) => {
  await (await join(application, 1)).poll(10_000)
  await application.cluster.until(() => application.kafka.health().isStalled)
})

for (const call of ['poll', 'commitSync', 'unsubscribe'] as const) {
  for (const stage of ['before the call', 'without a connection', 'in flight', 'after a lost response']) {
    scenario(`cancelling ${call} ${stage} loses no record`, async (application) => {
      const { cluster, wire } = application
      const consumer = await join(application, 1)
      assert.equal((await consumer.poll(10_000)).count, 1)
      await application.fill(A0, 1)

      const controller = new AbortController()
      const outage = stage === 'without a connection' ? cluster.cutOff('application') : undefined
      if (stage === 'before the call') controller.abort()
      if (stage === 'in flight')
        void cluster.before(call === 'poll' ? 'ShareFetch' : 'ShareAcknowledge', () => cluster.sleep(1000))
      if (stage === 'after a lost response') {
        if (call === 'poll') wire.rewriteOnce(ShareFetchResponse, () => 'silence')
        else wire.rewriteOnce(ShareAcknowledgeResponse, () => 'silence')
      }
      void cluster.sleep(500).then(() => controller.abort())
      await assert.rejects(consumer[call]({ signal: controller.signal }), (error) => error === controller.signal.reason)
      outage?.[Symbol.dispose]()

      const offsets: number[] = []
      void consumer.run('a', ({ offset }) => offsets.push(offset))
      await untilFinished(application)
      assert.ok(offsets.includes(1))
    })
  }
}

scenario('a commit that times out has an unknown outcome', async (application) => {
  const consumer = await join(application, 1)
  await consumer.poll(10_000)
  application.wire.rewriteOnce(ShareAcknowledgeResponse, () => 'silence')
  await assert.rejects(consumer.commitSync({ timeoutMs: 500 }), { outcome: 'unknown' })
})

scenario('a hung job stalls its queue worker, except in an outage, and close names it', async (application) => {
  const { cluster, kafka } = application
  const health = () => kafka.health({ stalledAfterMs: LIMIT_MS })
  const queue = kafka.queue('jobs', { partitions: 1 })
  await queue.add(1)
  const working = queue.work(hang)
  await cluster.until(() => health().isStalled)
  {
    using _ = cluster.cutOff('application')
    await cluster.until(() => !health().isReachable && !health().isStalled)
  }
  await cluster.until(() => health().isStalled)

  await queue.close()
  await working
  assert.equal(warnings(application, /abandoned.*handler of .*-0 at offset 0/).length, 1)
})

scenario('a failed add reports whether its job may be stored', async ({ cluster, kafka, wire }) => {
  const queue = kafka.queue('jobs', { partitions: 1 })
  {
    using _ = cluster.cutOff('application')
    await assert.rejects(queue.add(1, { timeoutMs: 500 }), { outcome: 'not-done' })
  }
  await queue.add(2)
  wire.rewriteOnce(ProduceResponse, () => 'silence')
  await assert.rejects(queue.add(3, { timeoutMs: 500 }), { outcome: 'unknown' })
  assert.deepEqual(await cluster.values('jobs.jobs'), ['2', '3'])
})
