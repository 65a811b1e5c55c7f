// Tasks with code of packages have processes of their own: their faults stay there, and they end with their worker.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Kafka } from '@odradek/queue'
import { startKafka } from 'odradek'
import { eventually } from '../../packages/services/connect/test/support/test-worker.ts'
import { read } from '../mirror/clusters.ts'
import { freePort } from '../support/brokers.ts'
import { Shell } from './shell.ts'

const PACKAGE = `
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
const kept = []
const faults = {
  spin() { for (;;); },
  heap() { for (;;) kept.push(new Array(1e6).fill(0.5)) },
  buffers() { for (;;) kept.push(Buffer.alloc(1 << 20, 1)) },
  exit() { process.exit(3) }
}
const fail = (how) => { writeFileSync(how + '.pid', String(process.pid)); faults[how]() }
const common = { version: '1' }
export default [
  { ...common, type: 'source', name: 'count', isExactlyOnce: () => true, async *read({ settings, offsetOf, signal }) {
    writeFileSync(settings.name + '.pid', String(process.pid))
    const partition = { since: new Date(0) }
    let { n = 0, at = new Date() } = (await offsetOf(partition)) ?? {}
    for (; !signal.aborted; await sleep(5))
      if (n < Number(readFileSync('limit', 'utf8'))) yield { value: String(++n), partition, offset: { n, at: new Date(at.getTime()) } }
  } },
  { ...common, type: 'source', name: 'faulty', async *read({ settings }) { fail(settings.how) } },
  { ...common, type: 'source', name: 'picky', check: faults.spin, async *read() {} },
  { ...common, type: 'source', name: 'late', async *read() {}, async tasks(settings) { await sleep(1); fail(settings.how) } },
  { ...common, type: 'transformation', name: 'bad', create: ({ how }) => () => fail(how) },
  { ...common, type: 'converter', name: 'worse', create: ({ how }) => ({ toConnect: () => fail(how) }) },
  { ...common, type: 'sink', name: 'append', open: ({ settings, reject }) => ({ async write(records) {
    for (const record of records)
      if (record.value === '2') await reject(record, new Error('no login with ' + settings.word))
      else appendFileSync('appended', record.value + ' ')
  } }) }
]`

async function startWorker(mode: 'standalone' | 'distributed', settings: Record<string, string>) {
  const stack = new AsyncDisposableStack()
  const broker = stack.use(await startKafka())
  const kafka = stack.use(new Kafka({ brokers: broker.bootstrapServers }))
  const shell = stack.use(new Shell())
  const url = `http://127.0.0.1:${await freePort()}`
  const text = (name: string): string => readFileSync(join(shell.folder, name), 'utf8')
  const save = (name: string, content: unknown): void => writeFileSync(join(shell.folder, name), String(content))
  save('package.mjs', PACKAGE)
  save('limit', 3)
  shell.write('worker', {
    'bootstrap.servers': broker.bootstrapServers,
    listeners: url,
    'key.converter': 'StringConverter',
    'value.converter': 'StringConverter',
    'plugin.path': './package.mjs',
    'task.shutdown.graceful.timeout.ms': 60_000,
    ...settings
  })
  const child = shell.start(`connect-${mode} worker`, { WORD: 'hush-hush' })
  await eventually(() => assert.match(shell.output, /Kafka Connect started/))
  const request = async (method: string, path: string, body?: object): Promise<string> => {
    const headers = { 'content-type': 'application/json' }
    const response = await fetch(`${url}/connectors/${path}`, { method, headers, body: JSON.stringify(body) })
    return `${response.status} ${await response.text()}`
  }
  return {
    kafka,
    shell,
    child,
    text,
    save,
    request,
    create: (name: string, type: string, config: object = {}) =>
      eventually(async () =>
        assert.match(await request('PUT', `${name}/config`, { 'connector.class': type, ...config }), /^20/)
      ),
    shows: (path: string, pattern: RegExp) => eventually(async () => assert.match(await request('GET', path), pattern)),
    pid: (name: string) =>
      eventually(() => {
        assert.match(text(`${name}.pid`), /^\d+$/)
        return Number(text(`${name}.pid`))
      }),
    [Symbol.asyncDispose]: () => stack.disposeAsync()
  }
}

/** An orphan stays a zombie in a container without an init process. */
function hasEnded(pid: number): boolean {
  try {
    process.kill(pid, 0)
    return process.platform === 'linux' && /\) Z /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'))
  } catch {
    return true
  }
}

const STANDALONE = { 'offset.storage.file.filename': 'offsets' }

test('a connector, transform or converter that fills the memory or exits fails only its task', async () => {
  await using worker = await startWorker('standalone', {
    ...STANDALONE,
    'odradek.task.memory.max.bytes': String(400 << 20),
    'config.providers': 'env',
    'config.providers.env.class': 'org.apache.kafka.common.config.provider.EnvVarConfigProvider'
  })
  const { create, shows, request, text } = worker
  await create('good', 'count', { topic: 'numbers' })
  await create('append', 'append', {
    topics: 'numbers',
    word: `\${env:WORD}`,
    'errors.tolerance': 'all',
    'errors.log.enable': 'true',
    'errors.deadletterqueue.topic.name': 'dead',
    'errors.deadletterqueue.context.headers.enable': 'true'
  })
  await eventually(() => assert.equal(text('appended'), '1 3 '))
  await eventually(async () => assert.match((await read(worker.kafka, 'dead')).join(), /no login with \$\{env:WORD\}/))
  await shows('good/topics', /\["numbers"\]/)
  const sink = { topics: 'numbers', file: 'unused' }
  await create('heap', 'faulty', { how: 'heap' })
  await shows('heap/status', /FAILED.*odradek\.task\.memory\.max\.bytes/)
  await create('buffers', 'FileStreamSink', {
    ...sink,
    transforms: 'a',
    'transforms.a.type': 'bad',
    'transforms.a.how': 'buffers'
  })
  await shows('buffers/status', /FAILED.*the task used \d+ bytes of memory/)
  await create('exit', 'FileStreamSink', { ...sink, 'value.converter': 'worse', 'value.converter.how': 'exit' })
  await shows('exit/status', /FAILED.*exit code 3/)

  assert.match(await request('POST', 'good/tasks/0/restart'), /^204/)
  worker.save('limit', 5)
  await eventually(() => assert.equal(text('appended'), '1 3 4 5 '))
  // Ctrl-C reaches the processes of the tasks too.
  process.kill(await worker.pid('good'), 'SIGINT')
  worker.child.kill('SIGINT')
  assert.deepEqual(await once(worker.child, 'close'), [0, null])
  assert.match(text('offsets'), /"n":5/)
  assert.doesNotMatch(worker.shell.output, /hush/)
})

test('a task that spins can be deleted, and ends with a worker that is killed', async () => {
  await using worker = await startWorker('standalone', { ...STANDALONE, 'task.shutdown.graceful.timeout.ms': '100' })
  await worker.create('first', 'faulty', { how: 'spin' })
  const first = await worker.pid('spin')
  assert.match(await worker.request('DELETE', 'first'), /^204/)
  await eventually(() => assert.ok(hasEnded(first)))
  worker.save('spin.pid', '')
  await worker.create('second', 'faulty', { how: 'spin' })
  const second = await worker.pid('spin')
  worker.child.kill('SIGKILL')
  await eventually(() => assert.ok(hasEnded(second)))
})

test('a task or a check of settings that spins fails after its time', async () => {
  await using worker = await startWorker('standalone', { ...STANDALONE, 'odradek.task.stall.timeout.ms': '2000' })
  await worker.create('spin', 'faulty', { how: 'spin' })
  await worker.shows('spin/status', /FAILED.*odradek\.task\.stall\.timeout\.ms/)
  assert.match(
    await worker.request('PUT', 'picky/config', { 'connector.class': 'picky' }),
    /^400.*picky took more than/
  )
  for (const how of ['spin', 'exit']) {
    await worker.request('PUT', `late-${how}/config`, { 'connector.class': 'late', how })
    await worker.shows(`late-${how}/status`, /FAILED.*late has generated no task configs/)
  }
})

test('a source whose process is killed delivers each record exactly once', async () => {
  await using worker = await startWorker('distributed', {
    'group.id': 'workers',
    'exactly.once.source.support': 'enabled',
    'session.timeout.ms': '45000',
    ...Object.fromEntries(
      ['config', 'offset', 'status'].flatMap((kind) => [
        [`${kind}.storage.topic`, kind],
        [`${kind}.storage.replication.factor`, '1']
      ])
    ),
    'offset.storage.partitions': '1'
  })
  const { create, shows, request, save } = worker
  const values = async () => (await read(worker.kafka, 'numbers')).map((line) => Number(line.split(' ')[2]))
  const upTo = (count: number) => Array.from({ length: count }, (_, i) => i + 1)
  await worker.kafka.admin().createTopics(['numbers'])
  await create('count', 'count', { topic: 'numbers', 'exactly.once.support': 'required' })
  await shows('count/offsets', /"n":3/)
  save('limit', 100)
  await shows('count/offsets', /"n":\d\d/)
  process.kill(await worker.pid('count'), 'SIGKILL')
  await shows('count/status', /FAILED.*SIGKILL/)
  await eventually(async () => assert.match(await request('POST', 'count/tasks/0/restart'), /^204/))
  await shows('count/offsets', /"n":100/)
  await eventually(async () =>
    assert.deepEqual(
      (await values()).sort((a, b) => a - b),
      upTo(100)
    )
  )
})
