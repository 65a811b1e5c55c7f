// A node's start, and a stop at any point of it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka } from '@odradek/client'
import { developmentProperties, loadBrokerConfig } from '@odradek/config'
import { formatStorage } from '@odradek/metadata'
import { BrokerRegistrationRequest, decodeRequestHeader } from '@odradek/protocol'
import { simulate } from '@odradek/testkit'
import type { World } from '@odradek/world'
import type { Simulation } from '@odradek/world/sim'
import { BrokerServer } from '../../src/node/broker-server.ts'
import { fail, idFor, never, watch } from '../support/virtual-node.ts'

const STOP_POINTS = 12

function configure(overrides: Record<string, string> = {}) {
  const properties = developmentProperties({ port: 9092, host: 'node', dataDir: '/data' })
  return loadBrokerConfig({
    properties,
    overrides: {
      'odradek.client.metrics.otlp.url': 'http://127.0.0.1:4318',
      'odradek.audit.log': '/audit',
      ...overrides
    }
  }).config
}

async function format(sim: Simulation, config = configure()) {
  const { world } = sim.node('node')
  await sim.complete(formatStorage(world, { config, clusterId: idFor('cluster'), standalone: true }))
  return { world, config }
}

async function assertNothingRuns(sim: Simulation): Promise<void> {
  const { world, host } = sim.node('node')
  await sim.advance(10_000)
  assert.equal(host.listeners.size, 0, 'no port is bound')
  assert.equal(host.sockets.size, 0, 'no connection is open')
  // This fails when a timer is left.
  await sim.run({ maxEvents: 0 })
  await sim.complete(world.disk.lock('/data/.lock'))
}

/** Returns a world that notes the registrations among its requests. */
function watchRegistrations(given: World) {
  const registrations: BrokerRegistrationRequest[] = []
  const connect: World['network']['connect'] = async (options) => {
    const socket = await given.network.connect(options)
    const write = socket.write.bind(socket)
    socket.write = (chunks) => {
      const frame = Buffer.concat(chunks.filter((chunk) => Buffer.isBuffer(chunk))).subarray(4)
      const { apiKey, apiVersion, bodyOffset } = decodeRequestHeader(frame)
      if (apiKey === BrokerRegistrationRequest.apiKey) {
        registrations.push(BrokerRegistrationRequest.decodeAt(frame, bodyOffset, apiVersion).value)
      }
      return write(chunks)
    }
    return socket
  }
  return { registrations, world: { ...given, network: { ...given.network, connect } } }
}

/** Gives each coordinator a member or an open transaction. Then the client disappears. */
async function useCoordinators(sim: Simulation): Promise<void> {
  const kafka = new Kafka({ brokers: 'node:9092', world: sim.node('client').world })
  await kafka.admin().createTopics(['t'])

  const producer = kafka.producer({ transactionalId: 'x' })
  await producer.initTransactions()
  producer.beginTransaction()
  await producer.send('t', { value: 'v' })

  for (const consumer of [kafka.consumer({ groupId: 'g' }), kafka.shareConsumer({ groupId: 's' })]) {
    consumer.subscribe(['t'])
    await consumer.poll(8000)
  }
  sim.node('client').kill()
}

test('a stop at any point of startup aborts it, and leaves nothing running', async () => {
  const { value: eventCount } = await simulate({ seed: 1 }, async (sim) => {
    const node = await format(sim)
    const before = sim.events
    await sim.complete(BrokerServer.start(node))
    return sim.events - before
  })

  for (let point = 0; point < STOP_POINTS; point++) {
    const lines: string[] = []
    await simulate({ seed: 1, onLog: (line) => lines.push(line) }, async (sim) => {
      const node = await format(sim)
      const interrupted = Promise.withResolvers<void>()
      const stopEvent = sim.events + Math.floor((point * (eventCount - 2)) / (STOP_POINTS - 1))
      const starting = BrokerServer.start({ ...node, interrupted: interrupted.promise })
      await sim.run({ until: () => sim.events >= stopEvent })
      interrupted.resolve()

      await assert.rejects(sim.complete(starting), { code: 'START_INTERRUPTED' }, `point ${point}`)
      assert.doesNotMatch(lines.join(), /Server started/)
      await assertNothingRuns(sim)
    })
  }
})

test('a stop does not wait until all logs are loaded', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { world, config } = await format(sim)
    const server = await sim.complete(BrokerServer.start({ world, config }))
    const kafka = new Kafka({ brokers: 'node:9092', world: sim.node('client').world })
    await sim.complete(kafka.admin().createTopics([{ name: 'many', numPartitions: 100 }]))
    await sim.complete(kafka.close())
    await sim.complete(server.shutdown())

    const interrupted = Promise.withResolvers<void>()
    const touched = new Set<string>()
    const { storage } = sim.node('node')
    const submit = storage.submit.bind(storage)
    storage.submit = (call) => {
      const [, folder] = /\/(many-\d+)\/.*\.log$/.exec(call.path) ?? []
      if (folder !== undefined) {
        touched.add(folder)
        interrupted.resolve()
      }
      submit(call)
    }
    const starting = BrokerServer.start({ world, config: configure(), interrupted: interrupted.promise })

    await assert.rejects(sim.complete(starting), { code: 'START_INTERRUPTED' })
    assert.ok(touched.size < 100, 'some logs are left alone')
    await assertNothingRuns(sim)
  })
})

test('a supervised broker stays fenced until it may serve, and a stop continues after a part has failed to close', async () => {
  const lines: string[] = []
  await simulate({ seed: 1, onLog: (line) => lines.push(line) }, async (sim) => {
    const allowed = Promise.withResolvers<void>()
    const starting = BrokerServer.start({
      ...(await format(sim)),
      supervision: { onMetricsPort() {}, onRegistered: () => allowed.promise },
      createBatchChecker: () => ({ check: fail, close: fail })
    })
    const started = watch(starting)
    await sim.advance(5000)
    assert.equal(started.isDone, false)

    allowed.resolve()
    const server = await sim.complete(starting)
    await sim.complete(useCoordinators(sim))
    await sim.complete(server.shutdown())
    assert.match(lines.join(), /could not be closed/)
    await assertNothingRuns(sim)
  })
})

test('a broker reports its last epoch after a clean stop, and gets producer ids in its new one', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    await sim.complete(BrokerServer.start(await format(sim)))
    const settings = {
      'node.id': '2',
      'process.roles': 'broker',
      listeners: 'PLAINTEXT://other:9092',
      'advertised.listeners': 'PLAINTEXT://other:9092'
    }
    const { world, registrations } = watchRegistrations(sim.node('other').world)
    await sim.complete(formatStorage(world, { config: configure(settings), clusterId: idFor('cluster') }))

    let previousBrokerEpoch = -1
    for (const start of ['first start', 'second start']) {
      const server = await sim.complete(BrokerServer.start({ world, config: configure(settings) }))
      assert.equal(registrations.at(-1)?.previousBrokerEpoch, previousBrokerEpoch, start)
      // The controller refuses an outdated epoch.
      await sim.complete(Promise.resolve(server.producerIds.next()))

      previousBrokerEpoch = server.image.brokers.get(2)?.epoch ?? assert.fail()
      await sim.complete(server.shutdown())
    }
  })
})

test('a supervised broker that waits for its turn can be stopped', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const [{ world }, config, interrupted] = [sim.node('node'), configure(), Promise.withResolvers<void>()]
    await sim.complete(formatStorage(world, { config, clusterId: idFor('cluster'), standalone: true }))
    const supervision = { onMetricsPort() {}, onRegistered: never }
    const started = watch(BrokerServer.start({ world, config, supervision, interrupted: interrupted.promise }))
    await sim.advance(5000)
    interrupted.resolve()
    await sim.advance(10_000)
    assert.equal(started.error?.code, 'START_INTERRUPTED')
  })
})
