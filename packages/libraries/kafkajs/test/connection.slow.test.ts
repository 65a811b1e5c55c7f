import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createRequire } from 'node:module'
import { type AddressInfo, connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { startKafka } from 'odradek'
import { Kafka, logLevel } from '../src/index.ts'

const scram = createRequire(import.meta.url)('kafkajs/src/broker/saslAuthenticator/scram512.js')

test('a client connects while the bootstrap address is down, if another client knows a broker', async () => {
  await using broker = await startKafka({ topics: ['orders'] })
  const [host, port] = broker.bootstrapServers.split(':')
  const gateway = createServer((socket) => pipeline(socket, connect(Number(port), host), socket, () => {}))
  await once(gateway.listen(0, '127.0.0.1'), 'listening')
  const brokers = [`127.0.0.1:${(gateway.address() as AddressInfo).port}`]
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING })
  const [admin, producer] = [kafka.admin(), kafka.producer()]
  await using _clients = {
    [Symbol.asyncDispose]: async () => void (await Promise.all([admin.disconnect(), producer.disconnect()]))
  }
  await admin.connect()

  gateway.close()
  await producer.connect()
  const [{ baseOffset }] = await producer.send({ topic: 'orders', messages: [{ value: 'tea' }] })
  assert.equal(baseOffset, '0')
})

test('connect waits for a login that outlasts its timeout, but not for an unreachable broker', async () => {
  await using broker = await startKafka({ secure: true })
  const { brokers, sasl } = broker.clientOptions('superuser')
  const authenticationProvider = (args: object) => ({
    authenticate: () => setTimeout(1200).then(() => scram(sasl)(args).authenticate())
  })
  const config = { logLevel: logLevel.NOTHING, sasl: { mechanism: 'SCRAM-SHA-512', authenticationProvider } }
  const kafka = new Kafka({ ...config, brokers, retry: { retries: 0 } })
  const admin = kafka.admin()
  await admin.connect()
  await admin.disconnect()

  await broker.close()
  await assert.rejects(kafka.admin().connect(), { message: /ECONNREFUSED/ })
})
