// It takes over two minutes, nearly all of which it waits.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { freePort } from '../support/brokers.ts'
import { postgresTest } from '../support/postgres/server.ts'
import { inTransaction, startService } from './support.ts'

const BYTES_PER_MS = 10

postgresTest('a row that needs a minute over a slow link is sent, and so is the next', async (database, context) => {
  const port = await freePort()
  const link = createServer((client) => {
    const server = connect(port, '127.0.0.1')
    for (const socket of [client, server]) socket.on('error', () => {}).unref()
    server.pipe(client)
    client.on('close', () => server.destroy())
    client.on('data', (bytes) => {
      client.pause()
      setTimeout(() => server.write(bytes, () => client.resume()), bytes.length / BYTES_PER_MS).unref()
    })
  }).listen(0, '127.0.0.1')
  await once(link.unref(), 'listening')

  const config = {
    'advertised.listeners': `PLAINTEXT://127.0.0.1:${(link.address() as AddressInfo).port}`,
    'odradek.frame.timeout.ms': 300_000,
    'offsets.topic.num.partitions': 1,
    'transaction.state.log.num.partitions': 1,
    // The relay first asks for more than this, which is enough for the row.
    'transaction.max.timeout.ms': 100_000
  }
  const { kafka, pool, store, startRelay, read } = await startService(database, context, { broker: { port, config } })
  context.after(() => void link.close())
  await kafka.admin().createTopics([{ name: 'orders', numPartitions: 1 }])
  const sizes = [570_000, 10]
  await inTransaction(pool, async (tx) => {
    for (const size of sizes) await store.send(tx, 'orders', { value: randomBytes(size) })
  })
  startRelay()

  for (
    let second = 0;
    second < 240 && (await database.sql('SELECT 1 FROM odradek.odradek_outbox')).length > 0;
    second++
  ) {
    await sleep(1000)
  }
  assert.deepEqual(
    (await read('orders')).map(({ value }) => value?.length),
    sizes
  )
})
