// An append table and an upsert table of `odradek table`, with their topics. Iceberg's paths are absolute, so the
// tables are in a mock bucket, whose paths are the same on every machine.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type OutgoingHttpHeaders } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import type { HttpRequest } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import {
  BUCKET,
  FakeLake,
  findTable,
  readTable,
  withRequests
} from '../../../packages/plugins/iceberg/test/integration/support/fake-lake.ts'
import { archived } from './archive.ts'
import { readJson, writeJson } from './format.ts'
import { startNode, type TestNode } from './test-node.ts'

const ENDPOINT = 'iceberg.catalog.s3.endpoint'

export const tables = archived({
  name: 'tables',
  title: 'the writer continues with the stored offsets, keys, and renamed, retyped and excluded fields',

  async record() {
    const lake = new FakeLake()
    await using node = await startNode({ dataDir: 'data', topics: ['orders', 'users'] })
    await send(node, 'orders', { 1: { item: 'tea', cups: 2, card: 'secret' } })
    await writeTable(node, lake, 'orders --omit card --add offset --partition-by bucket(id,2)')
    await send(node, 'orders', { 2: { product: 'milk', cups: 0.5, card: 'secret' } })
    await writeTable(node, lake, 'orders --retype cups --rename item=product')
    await send(node, 'orders', { 3: { product: 'cocoa', cups: 1.5, card: 'secret' } })

    await send(node, 'users', { 1: { name: 'ann' }, 2: { name: 'bob' }, 3: { name: 'cy' }, 4: { name: 'di' } })
    await writeTable(node, lake, 'users --upsert')
    await send(node, 'users', { 1: { name: 'anna' }, 2: null })
    await writeTable(node, lake, 'users --upsert')
    saveLake(lake)
  },

  async verify() {
    const lake = loadLake()
    const world = withRequests(createNodeWorld(), async (request) => lake.handle(request))
    await using node = await startNode({ dataDir: 'data' })

    await send(node, 'orders', { 4: { item: 'mate', cups: 2.5, card: 'secret', isGift: true } })
    await writeTable(node, lake, 'orders')
    assert.deepEqual(await readTable(await findTable(world, BUCKET, 'orders')), [
      { id: 1, product: 'tea', cups_v1: 2, _offset: 0 },
      { id: 2, product: 'milk', cups: 0.5, _offset: 1 },
      { id: 3, product: 'cocoa', cups: 1.5, _offset: 2 },
      { id: 4, product: 'mate', cups: 2.5, _offset: 3, isGift: true }
    ])

    await send(node, 'users', { 3: { name: 'cyril' }, 4: null, 5: { name: 'eve' } })
    await writeTable(node, lake, 'users --upsert')
    assert.deepEqual(await readTable(await findTable(world, BUCKET, 'users')), [
      { id: 1, name: 'anna' },
      { id: 3, name: 'cyril' },
      { id: 5, name: 'eve' }
    ])
  }
})

export function saveLake(lake: FakeLake): void {
  writeJson(
    'bucket.json',
    Array.from(lake.objects, ([path, bytes]) => [path, bytes.toString('latin1')])
  )
}

export function loadLake(): FakeLake {
  const lake = new FakeLake()
  for (const [path, bytes] of readJson<string[][]>('bucket.json')) lake.objects.set(path, Buffer.from(bytes, 'latin1'))
  return lake
}

async function send({ producer }: TestNode, topic: string, rowsById: Record<number, object | null>): Promise<void> {
  for (const [id, row] of Object.entries(rowsById)) {
    const key = { id: Number(id) }
    await producer.send(topic, { key: JSON.stringify(key), value: row && JSON.stringify({ ...key, ...row }) })
  }
}

/** Serves the bucket on loopback while the command runs. */
export async function writeTable(node: TestNode, lake: FakeLake, args: string): Promise<void> {
  await using server = createServer(async (request, response) => {
    const { method, url, headers } = request
    const reply = lake.handle({
      method,
      url: BUCKET[ENDPOINT] + url,
      headers,
      body: await buffer(request)
    } as HttpRequest)
    response.writeHead(reply.status, reply.headers as OutgoingHttpHeaders).end(reply.body)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')

  const settings = { ...BUCKET, [ENDPOINT]: `http://127.0.0.1:${(server.address() as AddressInfo).port}` }
  const options = Object.entries(settings).map(([name, value]) => `--sink ${name}=${value}`)
  await node.odradek(`table ${args} --to s3://lake --exit-at-end ${options.join(' ')}`)
}
