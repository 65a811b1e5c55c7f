// A web service with a shared transactional producer, a slow `for await` loop and the guide's probes runs against
// Apache Kafka through cancelled requests and a three-minute outage. It takes about five minutes:
//   node test/client/faults/web-service.long.ts [CHECKOUT]
// The client of another CHECKOUT runs the same service for comparison. Its results are printed, not checked.
import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import * as current from '@odradek/client'
import { freePort, startBroker } from '../../support/brokers.ts'

type Phase = 'before' | 'outage' | 'after'
let phase: Phase = 'before'
let isLoading = true

async function startService({ Kafka, KafkaError, string, topic }: typeof current, name: string, brokers: string) {
  const warnings: string[] = []
  const warn = (...words: unknown[]) => void warnings.push(`${phase}: ${words.join(' ')}`)
  const kafka = new Kafka({ brokers, logger: { warn, error: warn } })
  const orders = topic(name, { value: string() })
  await kafka.admin().createTopics([orders])
  const producer = kafka.producer({ transactionalId: name })

  const outcomes = new Map<string, string>()
  async function order(id: string, signal: AbortSignal): Promise<void> {
    outcomes.set(id, 'pending')
    try {
      await producer.transaction((tx) => tx.send(orders, { value: id }), { signal })
      outcomes.set(id, 'done')
    } catch (error) {
      outcomes.set(id, error instanceof KafkaError ? `${error.outcome} ${error.code}` : 'unknown (cancelled)')
    }
  }

  const port = await freePort()
  const server = createServer(({ url = '' }, response) => {
    if (url === '/ready' || url === '/live') {
      const health = kafka.health({ stalledAfterMs: 120_000 })
      response.writeHead((url === '/ready' ? health.isReachable : !health.isStalled) ? 200 : 503).end()
      return
    }
    const left = new AbortController()
    response.once('close', () => left.abort())
    void order(url.slice(1), left.signal).then(() => response.end())
  }).listen(port, '127.0.0.1')
  server.unref()

  const charged: string[] = []
  async function charge(): Promise<void> {
    for await (const record of kafka.consumer({ ...committed, groupId: name }).stream(orders)) {
      await sleep(700)
      charged.push(String(record.value))
      record.ack()
    }
  }
  const loop = charge().catch((error) => warn('the loop failed:', error))
  return { name, kafka, url: `http://127.0.0.1:${port}`, outcomes, charged, warnings, loop }
}

type Service = Awaited<ReturnType<typeof startService>>
const committed = { autoOffsetReset: 'earliest', isolationLevel: 'read_committed' } as const

/** Every second request is cancelled within 40 ms. Of the others, a few wait without a limit. */
async function load({ url }: Service): Promise<void> {
  for (let i = 0; isLoading; i++) {
    const signal = i % 20 === 0 ? undefined : AbortSignal.timeout(i % 2 === 1 ? 3 + ((i * 7) % 37) : 10_000)
    fetch(`${url}/${phase}-${i}`, { signal }).catch(() => {})
    await sleep(phase === 'before' ? 400 : 1500)
  }
}

/** Returns each change of a probe's status. */
async function probe(url: string): Promise<string[]> {
  const changes: string[] = []
  for (let last = 0; isLoading; await sleep(2000)) {
    const { status } = await fetch(url)
    if (status !== last) changes.push(`${phase} ${status}`)
    last = status
  }
  return changes
}

async function report({ name, outcomes, charged, warnings }: Service, brokers: string): Promise<string[]> {
  await using kafka = new current.Kafka({ brokers })
  const orders = current.topic(name, { value: current.string() })
  await kafka.producer().send(orders, { value: 'end' })
  const stored: string[] = []
  for await (const record of kafka.consumer({ ...committed, groupId: `${name}-audit` }).stream(orders)) {
    if (record.value === 'end') break
    stored.push(String(record.value))
    record.ack()
  }
  const counts: Record<string, number> = {}
  for (const [id, outcome] of outcomes) {
    const key = `${id.split('-')[0]}, ${outcome}, ${stored.includes(id) ? 'stored' : 'absent'}`
    counts[key] = (counts[key] ?? 0) + 1
  }
  console.log(name, counts, { stored: stored.length, charges: charged.length, warnings })
  return stored
}

await using broker = await startBroker({ kind: 'apache' })
const { bootstrapServers, dataDir, port } = broker
const service = await startService(current, 'current', bootstrapServers)
const others: Service[] = []
for (const checkout of process.argv.slice(2, 3))
  others.push(
    await startService(
      await import(resolve(checkout, 'node_modules/@odradek/client/src/index.ts')),
      'other',
      bootstrapServers
    )
  )
const all = [service, ...others]
const running = Promise.all([probe(`${service.url}/live`), probe(`${service.url}/ready`), ...all.map(load)])

await sleep(20_000)
phase = 'outage'
await broker.kill()
await sleep(170_000) // the broker's startup takes the rest
await using _restarted = await startBroker({ kind: 'apache', dataDir, port })
phase = 'after'
await sleep(30_000)
isLoading = false
const [live, ready] = await running
console.log({ live, ready })

const stored = await report(service, bootstrapServers)
for (const other of others) await report(other, bootstrapServers)
for (let i = 0; i < 60 && !service.charged.includes('end'); i++) await sleep(1000)
await Promise.all(all.flatMap(({ kafka, loop }) => [kafka.close(), loop]))

for (const [id, outcome] of service.outcomes) {
  assert.match(outcome, stored.includes(id) ? /^(done|unknown)/ : /^(not-done|unknown)/, id)
}
assert.equal(new Set(stored).size, stored.length, 'no order is stored twice')
assert.ok(
  stored.some((id) => id.startsWith('after')),
  'the producer works after the outage'
)
assert.deepEqual([...new Set(service.charged)], [...stored, 'end'])
assert.deepEqual(live, ['before 200'])
assert.deepEqual(ready, ['before 200', 'outage 503', 'after 200'])
assert.deepEqual(
  service.warnings.filter((line) => line.startsWith('before')),
  []
)
console.log('passed', { charges: service.charged.length })
