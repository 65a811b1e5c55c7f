// Which files the REST API of a worker accepts for the file connectors.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import type { Kafka } from '@odradek/client'
import { FileBacking, handleRequest, OffsetStore, type Settings, StandaloneHerder } from '@odradek/connect'
import { partial } from '@odradek/testkit/partial'
import { createMemoryDisk } from '@odradek/world/node'
import { setUpWorker } from '../../src/connect/worker-setup.ts'
import { temporaryFolder } from '../fakes.ts'

const CONVERTER = 'org.apache.kafka.connect.storage.StringConverter'
const EXPOSED = { listeners: 'http://127.0.0.1:0,http://0.0.0.0:0' }

const source = (file: string) => ({ 'connector.class': 'FileStreamSource', topic: 'lines', file })

/** Its connectors are created as stopped, so it needs no broker. */
async function startWorker(t: TestContext, settings: Settings) {
  const worker = { 'key.converter': CONVERTER, 'value.converter': CONVERTER, ...settings }
  const { rest, ...options } = await setUpWorker(worker, 'test')
  await rest.close()
  const offsets = new OffsetStore(new FileBacking(createMemoryDisk(), '/offsets'))
  const herder = new StandaloneHerder({ ...options, kafka: partial<Kafka>({}), offsets, workerId: 'worker' })
  await herder.start()
  t.after(() => herder.stop())

  const send = (method: string, url: string, body: object) =>
    handleRequest(herder, { method, url, contentType: 'application/json', body: JSON.stringify(body) })
  const create = (name: string, config: Settings) =>
    send('POST', '/connectors', { name, config, initial_state: 'STOPPED' })
  return { herder, send, create }
}

test('a worker beyond loopback keeps its files, and accepts no new one', async (t) => {
  const folder = temporaryFolder(t)
  const [known, other] = [join(folder, 'known'), join(folder, 'other')]
  const { herder, send, create } = await startWorker(t, EXPOSED)
  await herder.create({ name: 'old', ...source(known) }, 'STOPPED', { isStored: true })

  const refused = [
    await create('new', source(known)),
    await send('PUT', '/connectors/new/config', source(other)),
    await send('PUT', '/connectors/old/config', source(other)),
    await send('PATCH', '/connectors/old/config', { file: other }),
    await send('PATCH', '/connectors/old/config', { 'connector.class': 'FileStreamSink', topics: 'lines' })
  ]
  for (const { status, body } of refused) {
    assert.equal(status, 400)
    assert.match(JSON.stringify(body), /only within odradek\.file\.connectors\.allowed\.paths/)
  }

  assert.equal((await send('PUT', '/connectors/old/config', source(known))).status, 200)
  assert.equal((await send('PATCH', '/connectors/old/config', { topic: 'more' })).status, 200)
  assert.deepEqual(herder.names, ['old'])
})

test('a worker accepts a new file on loopback, or within its allowed paths', async (t) => {
  const folder = temporaryFolder(t)
  const local = await startWorker(t, { listeners: 'http://127.0.0.1:0' })
  assert.equal((await local.create('a', source(join(folder, 'a')))).status, 201)

  const confined = await startWorker(t, { ...EXPOSED, 'odradek.file.connectors.allowed.paths': join(folder, 'in') })
  assert.equal((await confined.create('a', source(join(folder, 'in', 'a')))).status, 201)
  assert.equal((await confined.create('b', source(join(folder, 'b')))).status, 400)
})
