// How clusters get free ports, and keep them.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { describe, type TestContext, test } from 'node:test'
import { useKafka } from '../src/node-test.ts'
import { reservePorts } from '../src/reserve-ports.ts'
import { startKafka } from '../src/start-kafka.ts'

const options = { brokers: 2, logLevel: 'OFF' } as const

/** Makes the next search for free ports try this one first. */
function offer(t: TestContext, port: number): void {
  t.mock.method(Math, 'random', () => (port - 10_000 + 0.5) / 10_000, { times: 1 })
}

/** Returns the first port of a reservation whose search tries `port` first. */
async function reserveNear(t: TestContext, port: number): Promise<number> {
  offer(t, port)
  const reserved = await reservePorts('127.0.0.1', 2)
  reserved.release()
  return reserved.port
}

test('a reservation avoids ports that are reserved or in use', async (t) => {
  const { port, release } = await reservePorts('127.0.0.1', 2)
  assert.notEqual(await reserveNear(t, port - 1), port - 1)
  release()

  await using taken = createServer()
  await once(taken.listen(port + 1, '127.0.0.1'), 'listening')
  assert.notEqual(await reserveNear(t, port), port)
})

test('a stopped cluster keeps its ports until it closes', async (t) => {
  await using first = await startKafka(options)
  await first.stop()
  assert.notEqual(await reserveNear(t, first.port), first.port)

  await first.close()
  assert.equal(await reserveNear(t, first.port), first.port)
})

test('port 0 picks free ports for several brokers', { timeout: 60_000 }, async () => {
  await using kafka = await startKafka({ ...options, port: 0 })
  assert.ok(kafka.brokers.every(({ port }) => port > 1024))
})

describe('useKafka', () => {
  const kafka = useKafka({ ...options, port: 0 })
  test('treats port 0 in the same way', () => assert.ok(kafka().brokers.every(({ port }) => port > 1024)))
})
