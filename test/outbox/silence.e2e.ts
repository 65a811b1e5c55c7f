// Connections that stop responding without a reset, and statements that are only slow.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import type { ConsumerRecord } from '@odradek/client'
import { postgresStore } from '@odradek/outbox'
import { postgresTest, soon } from '../support/postgres/server.ts'
import { startService, write } from './inbox-service.ts'
import { openPool } from './support.ts'

const context = () => ({ signal: new AbortController().signal, attempt: 1 })
const isSilence = (error: unknown) =>
  Object(error).code === 'REQUEST_TIMEOUT' && Object(error)[Symbol.for('odradek.outage')]

postgresTest(
  'a silent connection is closed before and during a handler, but a slow statement is not',
  async (database) => {
    await using service = await startService(database, ['orders'])
    await using stack = new AsyncDisposableStack()
    const links: { client: Socket; server: Socket }[] = []
    const proxy = createServer((client) => {
      const server = connect(database.access.sinkPort, '127.0.0.1')
      for (const socket of [client, server]) socket.on('error', () => {})
      client.pipe(server).pipe(client)
      links.push({ client, server })
    }).listen(0, '127.0.0.1')
    stack.defer(() => void proxy.close())
    await once(proxy, 'listening')
    const pool = stack.adopt(openPool(database, { port: (proxy.address() as AddressInfo).port, max: 2 }), (each) =>
      each.end()
    )
    const store = postgresStore(service.kafka, pool)
    await service.producer.send('orders', { value: 'a' })
    const record = await new Promise<ConsumerRecord>(
      (resolve) => void service.consumer('reader').run('orders', resolve)
    )

    const slow = service.store.once('slow', async (_, { tx }) => {
      await tx.query('SELECT pg_sleep(11)')
      await write(tx, 'slow')
    })(record, context())
    await Promise.all([pool.query('SELECT 1'), pool.query('SELECT 1')])
    const silenced = Promise.withResolvers<void>()
    const during = store.once('during', async (_, { tx }) => {
      for (const { client, server } of links.splice(0)) {
        client.unpipe(server).resume()
        server.unpipe(client).destroy()
      }
      silenced.resolve()
      await write(tx, 'lost')
    })(record, context())
    await silenced.promise
    const before = store.once('before', (_, { tx }) => write(tx, 'before'))
    await Promise.all([slow, assert.rejects(during, isSilence), assert.rejects(before(record, context()), isSilence)])

    await before(record, context())
    assert.deepEqual(await service.effects(), ['before', 'slow'])
  }
)

postgresTest("a relay's silent logins do not keep their places in the pool", async (database) => {
  await using service = await startService(database)
  await using stack = new AsyncDisposableStack()
  const sockets = new Set<Socket>()
  const mute = createServer((socket) => {
    sockets.add(socket.resume().on('error', () => {}))
  }).listen(0, '127.0.0.1')
  stack.defer(() => {
    mute.close()
    for (const socket of sockets) socket.destroy()
  })
  await once(mute, 'listening')
  const pool = openPool(database, { port: (mute.address() as AddressInfo).port })
  void postgresStore(service.kafka, pool).relay()

  await soon(() => assert.ok([...sockets].some((socket) => socket.readableEnded)))
})

postgresTest('no keep-alive statement queues behind a slow statement, which pg deprecates', async (database) => {
  await using service = await startService(database, ['orders'])
  await service.producer.send('orders', { value: 'a' })
  const record = await new Promise<ConsumerRecord>((resolve) => void service.consumer('reader').run('orders', resolve))
  const warnings: string[] = []
  process.on('warning', ({ message }) => warnings.push(message))

  const timeout = new AbortController()
  const slow = service.store.once(
    'slow',
    async (_, { tx }) => {
      setTimeout(() => timeout.abort(new DOMException('Too slow', 'TimeoutError')), 700)
      await tx.query('SELECT pg_sleep(5)')
    },
    { freezeTimeoutMs: 1000 }
  )
  await assert.rejects(slow(record, { ...context(), signal: timeout.signal }), { name: 'TimeoutError' })
  await setImmediate()
  assert.deepEqual(warnings, [])
})
