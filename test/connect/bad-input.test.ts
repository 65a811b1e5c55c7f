// Wrong settings, hostile requests, and connectors that fail, hang or never wait. All tests share a broker.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { request } from 'node:http'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import {
  type Connector,
  handleRequest,
  RetriableError,
  type SinkConnector,
  type SourceConnector
} from '@odradek/connect'
import { createNodeWorld, TestClock } from '@odradek/world/node'
import { startKafka } from 'odradek'
import { RestServer } from '../../packages/programs/server/src/connect/rest-server.ts'
import { eventually, TestWorker } from '../../packages/services/connect/test/support/test-worker.ts'

const broker = await startKafka()
after(() => broker.stop())
const IMPATIENT = { 'task.shutdown.graceful.timeout.ms': '1500' }
const never = new Promise<never>(() => undefined)

function start(
  connectors: Connector[] = [],
  options: Parameters<typeof TestWorker.start>[0] = {}
): Promise<TestWorker> {
  const worker = { 'value.converter': 'String', ...options.worker }
  return TestWorker.start({ ...options, bootstrapServers: broker.bootstrapServers, connectors, worker })
}

const source = (read: SourceConnector['read']): SourceConnector => ({
  type: 'source',
  name: 'test',
  version: '1',
  read
})
const sink = (open: SinkConnector['open']): SinkConnector => ({ type: 'sink', name: 'test', version: '1', open })
const numbered = (n: number) => ({ value: String(n), partition: {}, offset: { n } })

async function fill(worker: TestWorker, topic: string, values: readonly string[]): Promise<void> {
  const records = values.map((value) => ({ value }))
  await worker.kafka.producer().sendBatch(topic, records)
}

async function endOf({ kafka }: TestWorker, topic: string): Promise<number | undefined> {
  return (await kafka.consumer().endOffsets([{ topic, partition: 0 }])).get(`${topic}-0`)
}

describe('requests', () => {
  test('one response has the errors of all settings, each under its name', async () => {
    await using worker = await start()
    const wrong = {
      'tasks.max': '0',
      'key.converter': 'no.such.Converter',
      'value.converter.schemas.enable': 'perhaps',
      'errors.tolerance': 'some',
      'batch.size': 'many',
      'transforms.a.type': 'no.such.Transform',
      'transforms.b.regex': '(',
      'transforms.c.operation': 'swap',
      'transforms.c.predicate': 'other',
      'predicates.p.pattern': '[',
      'producer.override.linger.ms': 'soon',
      'topic.creation.default.partitions': '0'
    }
    const { body } = await worker.request('PUT', '/connector-plugins/FileStreamSource/config/validate', {
      name: 'c',
      'connector.class': 'FileStreamSource',
      'value.converter': 'JsonConverter',
      transforms: 'a,b,c',
      'transforms.b.type': 'RegexRouter',
      'transforms.b.replacement': 'x',
      'transforms.c.type': 'org.apache.kafka.connect.transforms.HeaderFrom$Value',
      predicates: 'p',
      'predicates.p.type': 'TopicNameMatches',
      ...wrong
    })
    const { configs } = body as { configs: { value: { name: string; errors: string[] } }[] }
    assert.deepEqual(
      configs.flatMap(({ value }) => value.errors.map(() => value.name)).sort(),
      [...Object.keys(wrong), 'topic', 'transforms.c.fields', 'transforms.c.headers'].sort()
    )
    assert.match(
      JSON.stringify((await worker.request('GET', '/connector-plugins/RegexRouter/config')).body),
      /"name":"replacement"/
    )
  })

  test('a path may end with a slash, and one of two equal connectors is created', async () => {
    await using worker = await start()
    const create = () =>
      worker.request('POST', '/connectors/', {
        name: 'c',
        config: { 'connector.class': 'FileStreamSink', topics: 't' },
        initial_state: 'stopped'
      })
    assert.deepEqual(
      (await Promise.all([create(), create()])).map(({ status }) => status),
      [201, 409]
    )
    assert.equal((await worker.request('GET', '/connectors/c/status/')).status, 200)
  })

  test('oversize, deep and malformed requests are refused, and the server continues', async () => {
    await using worker = await start()
    const server = new RestServer({ world: createNodeWorld({ logLevel: 'OFF' }) })
    await using _ = { [Symbol.asyncDispose]: () => server.close() }
    const address = await server.listen({ host: '127.0.0.1', port: 0 })
    server.serve((given) => handleRequest(worker.herder, given))
    const ask = async (path: string, body = '', headers: Record<string, string> = {}): Promise<string> => {
      const method = body === '' ? 'GET' : 'POST'
      const sent = request({
        ...address,
        path,
        method,
        agent: false,
        headers: { 'content-type': 'application/json', ...headers }
      })
      const [response] = await once(sent.end(body), 'response')
      return `${response.statusCode} ${Buffer.concat(await response.toArray())}`
    }
    assert.match(await ask('/connectors', '{', { 'content-length': String(2 ** 30) }), /^413 .*limit of 10485760 bytes/)
    assert.match(await ask('/connectors', '['.repeat(100_000) + ']'.repeat(100_000)), /^400 .*at most 32 levels/)
    assert.match(await ask('/connectors', '{}', { 'content-length': '2', 'transfer-encoding': 'chunked' }), /^400/)
    assert.match(await ask('/connectors', '{}', { 'content-type': 'text/plain' }), /^415/)
    assert.doesNotMatch(await ask('/connectors', '{"password": hunter2}'), /hunter2/)
    assert.match(await ask('/connector-plugins/%2e%2e/%2e%2e/package.json'), /^404/)
    assert.match(await ask('/connectors/%ff'), /^400/)
    assert.match(await ask('//['), /^400/)
    assert.equal(await ask('/connectors'), '200 []')
  })
})

describe('connectors', { concurrency: true }, () => {
  test('a source that hangs is killed, and the offsets of its records are stored', async () => {
    const hanging = source(async function* () {
      yield numbered(1)
      await never
    })
    await using worker = await start([hanging], { worker: { ...IMPATIENT, 'offset.flush.interval.ms': '600000' } })
    const delivered = Promise.withResolvers<unknown>()
    const { read } = hanging
    hanging.read = (context) => {
      context.onDelivered(delivered.resolve)
      return read(context)
    }
    await worker.herder.put({ name: 'c', 'connector.class': 'test', topic: 'hangs' })
    await delivered.promise
    assert.equal((await worker.request('PUT', '/connectors/c/stop')).status, 204)
    await eventually(async () =>
      assert.deepEqual(await worker.herder.connectorOffsets('c'), [{ partition: {}, offset: { n: 1 } }])
    )
  })

  test('a sink that hangs is killed, and its records come again', async () => {
    const writes: unknown[] = []
    await using worker = await start(
      [sink(() => ({ write: ([{ value }]) => (writes.push(value) === 1 ? never : undefined) }))],
      {
        worker: { ...IMPATIENT, 'consumer.session.timeout.ms': '6000' }
      }
    )
    await fill(worker, 'stuck', ['a'])
    await worker.herder.put({ name: 'stuck', 'connector.class': 'test', topics: 'stuck' })
    await eventually(() => assert.deepEqual(writes, ['a']))
    assert.equal((await worker.request('POST', '/connectors/stuck/tasks/0/restart')).status, 204)
    await eventually(() => assert.deepEqual(writes, ['a', 'a']))
  })

  test('a source that never waits leaves time for the worker', async () => {
    const timer = Promise.withResolvers<boolean>()
    const busy = source(async function* () {
      let hasFired = false
      setImmediate(() => (hasFired = true))
      for (let turn = 0; turn < 1_000_000 && !hasFired; turn++) yield []
      timer.resolve(hasFired)
    })
    await using worker = await start([busy])
    await worker.herder.put({ name: 'c', 'connector.class': 'test', topic: 'busy' })
    assert.ok(await timer.promise)
  })

  test('a source that is paused while it waits sends nothing', async () => {
    const [waits, arrives] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const late = source(async function* () {
      waits.resolve()
      await arrives.promise
      yield numbered(1)
    })
    await using worker = await start([late])
    await worker.kafka.admin().createTopics(['paused'])
    await worker.herder.put({ name: 'c', 'connector.class': 'test', topic: 'paused' })
    await waits.promise
    await worker.herder.setTarget('c', 'PAUSED')
    arrives.resolve()
    await worker.herder.setTarget('c', 'STOPPED')
    assert.equal(await endOf(worker, 'paused'), 0)
    await worker.herder.setTarget('c', 'RUNNING')
    await eventually(async () => assert.equal(await endOf(worker, 'paused'), 1))
  })

  test('a source continues after a temporary error, and a failed one gets the signal', async () => {
    let ended: AbortSignal | undefined
    const shaky = source(async function* ({ offsetOf, signal }) {
      const n = Number((await offsetOf({}))?.n ?? 0) + 1
      ended = signal
      yield numbered(n)
      throw n === 1 ? new RetriableError('away') : 'a text'
    })
    await using worker = await start([shaky])
    await worker.herder.put({ name: 'c', 'connector.class': 'test', topic: 'shaky' })
    await eventually(() => assert.equal(worker.herder.connectorStatus('c').tasks[0].trace, 'a text'))
    assert.equal(await endOf(worker, 'shaky'), 2)
    assert.ok(ended?.aborted)
  })

  test('a sink that is down for an hour gets each record once afterwards', async () => {
    const clock = new TestClock()
    const backMs = clock.monotonicMs() + 3_600_000
    const written: unknown[] = []
    let refusals = 0
    const down = sink(() => ({
      write: (records) => {
        if (clock.monotonicMs() >= backMs) return void written.push(...records.map(({ value }) => value))
        refusals++
        setImmediate(() => clock.advance(1_200_000))
        throw new RetriableError('down')
      }
    }))
    await using worker = await start([down], { clock })
    await fill(worker, 'outage', ['a', 'b'])
    await worker.herder.put({ name: 'outage', 'connector.class': 'test', topics: 'outage' })
    await eventually(async () =>
      assert.equal((await worker.herder.connectorOffsets('outage'))[0]?.offset?.kafka_offset, 2)
    )
    assert.deepEqual(written, ['a', 'b'])
    assert.ok(refusals > 0)
  })

  test('a sink that cannot flush for a while gets the lost records again', async () => {
    const stored: unknown[] = []
    const held: unknown[] = []
    let flushes = 0
    const buffering = sink(() => ({
      write: (records) => void held.push(...records.map(({ value }) => value)),
      flush: () => {
        const values = held.splice(0)
        if (values.includes('b') && flushes++ === 0) throw new RetriableError('down')
        stored.push(...values)
      }
    }))
    await using worker = await start([buffering])
    await worker.herder.put({ name: 'flush', 'connector.class': 'test', topics: 'flush' })
    for (const [at, value] of ['a', 'b'].entries()) {
      await fill(worker, 'flush', [value])
      await eventually(async () =>
        assert.equal((await worker.herder.connectorOffsets('flush'))[0]?.offset?.kafka_offset, at + 1)
      )
    }
    assert.deepEqual(stored, ['a', 'b'])
  })

  test('two sinks append to one file', async () => {
    await using worker = await start()
    const file = join(worker.folder, 'both')
    const names = ['left', 'right']
    for (const name of names) await worker.herder.put({ name, 'connector.class': 'FileStreamSink', topics: name, file })
    for (const name of names) await fill(worker, name, [name])
    for (const name of names)
      await eventually(async () => assert.equal((await worker.herder.connectorOffsets(name)).length, 1))
    assert.deepEqual((await readFile(file, 'utf8')).split('\n').sort(), ['', ...names])
  })
})
