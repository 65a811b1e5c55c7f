// The listeners of a Connect worker, its access to files, and the plug-ins of packages.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { type ClientRequest, request } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough, Readable } from 'node:stream'
import { after, test } from 'node:test'
import { type ConnectRecord, JsonConverter, type SinkConnector, type SourceConnector, writeTo } from '@odradek/connect'
import { partial } from '@odradek/testkit/partial'
import type { HttpHandler } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import { restWarnings } from '../../src/connect/addresses.ts'
import { loadPlugins } from '../../src/connect/load-plugins.ts'
import { responseHeaders } from '../../src/connect/response-headers.ts'
import { RestBudgets, RestServer } from '../../src/connect/rest-server.ts'

const world = createNodeWorld()
const folder = mkdtempSync(join(tmpdir(), 'odradek-door-'))
after(() => rmSync(folder, { recursive: true }))

test('an unknown REST extension stops startup', () => {
  assert.throws(
    () => restWarnings({ 'rest.extension.classes': 'com.example.Login' }),
    /com.example.Login is not supported/
  )
})

test('requests between workers have a budget of their own, and a refused login is logged with its address', async (t) => {
  const budgets = new RestBudgets()
  const lines: string[] = []
  const server = new RestServer({
    budgets,
    admits: ({ url }) => url !== '/private',
    headers: responseHeaders({ 'response.http.headers.config': 'add X-A: 1, "set Cache-Control: no-cache, no-store"' }),
    world: { ...world, logger: { log: (_, __, message) => lines.push(message), isEnabled: () => true } }
  })
  t.after(() => server.close())
  const address = await server.listen({ host: '127.0.0.1', port: 0 })
  server.serve(async () => ({ status: 204 }))
  const post = (path: string): ClientRequest => request({ ...address, path, method: 'POST', agent: false })
  const status = async (path: string, body: string): Promise<number> => {
    const [response] = await once(post(path).end(body), 'response')
    assert.equal(response.headers['cache-control'], 'no-cache, no-store')
    return response.resume().statusCode
  }
  budgets.workerRequests.bytes.add('127.0.0.1', 32 * 2 ** 20)
  assert.deepEqual([await status('/connectors/c/tasks', '[]'), await status('/connectors', '{}')], [503, 204])
  budgets.userRequests.requests.add('127.0.0.1', 256)
  assert.deepEqual([await status('/connectors', '{}'), await status('/private', '{}')], [503, 401])
  assert.equal(budgets.userRequests.bytes.total, 0)
  assert.equal(budgets.userRequests.requests.total, 256)
  assert.equal(budgets.workerRequests.requests.total, 0)
  assert.deepEqual(lines, ['Failed authentication with /127.0.0.1 (no password)'])
})

test('the unfinished requests of one address leave room for those of others', async (t) => {
  let handle: HttpHandler = () => assert.fail()
  const serveHttp = async (_: unknown, handler: HttpHandler) => {
    handle = handler
    return { port: 1 }
  }
  const server = new RestServer({ world: { ...world, network: partial({ serveHttp }) } })
  await server.listen({ host: '127.0.0.1', port: 0 })
  server.serve(async () => ({ status: 204 }))
  const post = async (address: string, body: AsyncIterable<Buffer> = Readable.from([Buffer.from('{}')])) =>
    (await handle({ method: 'POST', url: '/connectors', headers: {}, address, body, signal: t.signal })).status
  for (const [count, bytes] of [
    [256, 1],
    [4, 8 * 2 ** 20]
  ]) {
    const [arrived, done] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    let unread = count
    async function* unfinished() {
      yield Buffer.alloc(bytes)
      if (--unread === 0) arrived.resolve()
      await done.promise
    }
    const waiting = Array.from({ length: count }, () => post('a', unfinished()))
    await arrived.promise
    assert.deepEqual([await post('a'), await post('b')], [503, 204])
    done.resolve()
    assert.deepEqual(new Set([...(await Promise.all(waiting)), await post('a')]), new Set([204]))
  }
})

test('the file connectors can be switched off, or confined to folders that no link leaves', async () => {
  const { plugins: off } = await loadPlugins(world, '1', { 'odradek.file.connectors.enable': 'false' })
  assert.deepEqual([off.find('FileStreamSink'), off.find('FileStreamSource')], [undefined, undefined])
  const open = join(folder, 'open')
  for (const name of ['open', 'open-not']) mkdirSync(join(folder, name))
  symlinkSync(join(folder, 'open-not'), join(open, 'link'))
  symlinkSync(join(folder, 'missing'), join(open, 'dangling'))
  const { plugins } = await loadPlugins(world, '1', { 'odradek.file.connectors.allowed.paths': `${open}-too,${open}` })
  const sink = plugins.get('FileStreamSink') as SinkConnector
  await writeTo(sink, { file: join(open, 'new') }, [{ value: 'x' }])
  for (const path of ['../x', '../open-not/x', 'link/x', 'link/../x', 'dangling', 'missing/../../x']) {
    const settings = { file: `${open}/${path}`, topic: 't' }
    assert.throws(() => plugins.get('FileStreamSource').check?.(settings), /outside of the worker's/, path)
    await assert.rejects(writeTo({ ...sink, check: undefined }, settings, []), /Couldn't find or create/, path)
  }
})

test('a package has transforms, predicates and converters, and all plug-ins get the defaults of their settings', async () => {
  const file = join(folder, 'parts.mjs')
  writeFileSync(
    file,
    `const common = { version: '1', settings: { text: { default: 'given' } } }
    export default [
      { ...common, type: 'source', name: 's', async *read({ settings }) { yield { value: settings.text } } },
      { ...common, type: 'transformation', name: 'add', aliases: ['com.example.Add'],
        create: ({ text }) => (record) => ({ ...record, key: { ...record.key }, value: { ...record.value, text } }) },
      { ...common, type: 'predicate', name: 'late', create: () => async () => false },
      { ...common, type: 'converter', name: 'topic', create: () => ({ toConnect: (_, value) => ({ schema: null, value }) }) }
    ]`
  )
  const { plugins } = await loadPlugins(world, '1', { 'plugin.path': file })
  const context = { now: () => 0, isKey: false }
  const records = (plugins.get('s') as SourceConnector).read(partial({ settings: {} }))
  assert.deepEqual((await records[Symbol.asyncIterator]().next()).value, { value: 'given' })
  const json = new JsonConverter({ 'schemas.enable': 'false' })
  const record = partial<ConnectRecord>({
    topic: 't',
    headers: [],
    key: json.toConnect(Buffer.from('{"k":2.0}')).value,
    value: json.toConnect(Buffer.from('{"a":1.0}')).value
  })
  const changed = plugins.part('transformation', 'com.example.Add', 'type').create({}, context)(record)
  assert.equal(String(json.fromConnect(null, changed?.value ?? null)), '{"a":1.0,"text":"given"}')
  assert.equal(String(json.fromConnect(null, changed?.key ?? null)), '{"k":2.0}')
  assert.throws(() => plugins.part('predicate', 'late', 'type').create({}, context)(record), /true or false/)
  const converter = plugins.part('converter', 'topic', 'type').create({}, context)
  assert.deepEqual(converter.toConnect(null, 't'), { schema: null, value: 't' })
})

test('a failure of the standard streams fails a file connector, and its stop ends the reading', async (t) => {
  const { plugins } = await loadPlugins(world, '1', {})
  for (const isStopped of [true, false]) {
    const [stdin, stop] = [new PassThrough(), new AbortController()]
    const { mock } = t.mock.getter(process, 'stdin', () => stdin)
    const context = { settings: { topic: 't' }, signal: stop.signal, offsetOf: async () => undefined }
    const next = (plugins.get('FileStreamSource') as SourceConnector)
      .read(partial(context))
      [Symbol.asyncIterator]()
      .next()
    await once(stdin, 'resume')
    if (isStopped) stop.abort()
    else stdin.emit('error', new Error('EIO'))
    assert.deepEqual(await next.then(({ done }) => done, String), isStopped || 'Error: EIO')
    assert.equal(stdin.isPaused(), true)
    mock.restore()
  }
  const broken = { write: (_: string, done: (error: Error) => void) => done(new Error('EPIPE')) }
  t.mock.getter(process, 'stdout', () => broken)
  await assert.rejects(writeTo(plugins.get('FileStreamSink') as SinkConnector, {}, [{ value: 'x' }]), /EPIPE/)
})
