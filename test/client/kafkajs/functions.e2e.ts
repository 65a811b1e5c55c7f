// The options of kafkajs that are functions, and the offsets of its transactions. Each test also runs with kafkajs
// itself.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import * as net from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import * as tls from 'node:tls'
import original from 'kafkajs'
import { startKafka } from 'odradek'
import * as shim from 'odradek/kafkajs'
import { eventually } from '../../../packages/services/connect/test/support/test-worker.ts'

const folder = mkdtempSync(join(tmpdir(), 'odradek-kafkajs-'))
after(() => rmSync(folder, { recursive: true, force: true }))
const request = 'req -x509 -newkey rsa:2048 -nodes -subj /CN=pinned -keyout key -out cert'
execFileSync('openssl', request.split(' '), { cwd: folder, stdio: 'ignore' })
const [key, cert] = ['key', 'cert'].map((name) => readFileSync(join(folder, name)))
const common = { logLevel: shim.logLevel.NOTHING, connectionTimeout: 20_000 }
const order = { topic: 'orders', messages: [{ value: 'tea' }] }

async function connected<C extends { connect(): Promise<void>; disconnect(): Promise<void> }>(client: C) {
  await client.connect()
  return { ...client, [Symbol.asyncDispose]: () => client.disconnect() }
}

for (const [name, { Kafka }] of Object.entries({ kafkajs: original as unknown as typeof shim, odradek: shim }))
  describe(name, { concurrency: true }, () => {
    test('brokers is called again when the cluster has moved', async () => {
      const options = { dataDir: join(folder, name), topics: ['orders'] }
      await using first = await startKafka(options)
      let address = first.bootstrapServers
      await using producer = await connected(new Kafka({ ...common, brokers: async () => [address] }).producer())
      await producer.send(order)
      await first.close()
      await using second = await startKafka(options)
      address = second.bootstrapServers
      await eventually(async () => assert.equal((await producer.send(order))[0].baseOffset, '1'))
    })

    test('a failure of brokers is a retriable connection error', async () => {
      const producer = new Kafka({ ...common, brokers: () => Promise.reject(new Error('no list')) }).producer()
      await assert.rejects(producer.connect(), { name: 'KafkaJSConnectionError', retriable: true, message: /no list/ })
    })

    test('socketFactory makes the connections', async () => {
      await using broker = await startKafka({ topics: ['orders'] })
      const real = Number(broker.bootstrapServers.split(':')[1])
      const ports = new Set<number>()
      const socketFactory: shim.ISocketFactory = ({ port, onConnect }) => {
        ports.add(port)
        return net.connect(real, '127.0.0.1', onConnect)
      }
      await using producer = await connected(
        new Kafka({ ...common, brokers: ['127.0.0.1:1'], socketFactory }).producer()
      )
      await producer.send(order)
      assert.deepEqual([...ports], [1, real])
    })

    test('checkServerIdentity decides on the real certificate', async () => {
      let hasRequest = false
      await using server = tls.createServer({ key, cert }, (socket) =>
        socket
          .on('error', () => {})
          .once('data', () => {
            hasRequest = true
            socket.destroy()
          })
      )
      await once(server.listen(0, '127.0.0.1'), 'listening')
      const brokers = [`127.0.0.1:${(server.address() as net.AddressInfo).port}`]
      for (const refused of ['pinned', 'other']) {
        const checkServerIdentity = (_: string, { subject }: tls.PeerCertificate) =>
          subject?.CN === refused ? new Error('revoked') : undefined
        const admin = new Kafka({
          ...common,
          brokers,
          ssl: { ca: cert, checkServerIdentity },
          retry: { retries: 0 }
        }).admin()
        const outcome = admin.connect().catch(String)
        if (refused === 'pinned') assert.match(String(await outcome), /revoked/)
        await eventually(() => assert.equal(hasRequest, refused === 'other'))
        await admin.disconnect()
      }
    })

    test('offsets that a transaction has committed are no longer uncommitted', async () => {
      await using broker = await startKafka({ topics: ['orders'] })
      const kafka = new Kafka({ ...common, brokers: [broker.bootstrapServers] })
      await using producer = await connected(kafka.producer({ transactionalId: 'copy' }))
      await using consumer = await connected(kafka.consumer({ groupId: 'copy', maxWaitTimeInMs: 100 }))
      await producer.send(order)
      await consumer.subscribe({ topic: 'orders', fromBeginning: true })
      const counts: number[] = []
      await consumer.run({
        autoCommit: false,
        async eachBatch({ batch, resolveOffset, uncommittedOffsets }) {
          resolveOffset(batch.lastOffset())
          counts.push(uncommittedOffsets().topics.length)
          const transaction = await producer.transaction()
          await transaction.sendOffsets({ consumerGroupId: 'copy', ...uncommittedOffsets() })
          await transaction.commit()
          counts.push(uncommittedOffsets().topics.length)
        }
      })
      await eventually(() => assert.deepEqual(counts, [1, 0]))
    })
  })
