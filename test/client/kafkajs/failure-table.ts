// Failures that kafkajs-failures.e2e.ts causes with both clients. Each row returns what an application would observe.
import { setTimeout as delay } from 'node:timers/promises'
import type { Message } from 'kafkajs'
import { type Scene, SESSION_MS, settle, until } from './failure-scene.ts'
import { values } from './kafkajs-support.ts'

interface Row {
  readonly run: (scene: Scene) => Promise<Record<string, unknown>>
  /** The fields in which odradek/kafkajs deliberately differs, as docs/client/kafkajs-differences.md explains. */
  readonly ours?: Record<string, unknown>
}

const HUGE = 'x'.repeat(1_100_000)
const around = (middle: object): Message[] =>
  [{}, middle, {}].map((fields, at) => ({ partition: 0, value: `m${at}`, ...fields }))

/** Sends a call with one invalid message between two valid calls. */
const invalid = (middle: object, prepare?: (scene: Scene) => Promise<unknown>): Row => ({
  async run(scene) {
    await prepare?.(scene)
    const producer = await scene.producer()
    await scene.send(producer, 'before')
    const error = await settle(producer.send({ topic: scene.topic, messages: around(middle) }))
    await scene.send(producer, 'after')
    return { error, stored: await scene.stored() }
  }
})

const mistyped = (middle: object): Row => ({ ...invalid(middle), ours: { error: 'KafkaJSNonRetriableError' } })

/** Makes a call before, during and after an outage. */
const inOutage = (open: (scene: Scene) => Promise<() => Promise<unknown>>): Row => ({
  async run(scene) {
    const call = await open(scene)
    await call()
    await scene.cut()
    const during = await settle(call())
    scene.restore()
    return { during, after: await settle(call()), stored: await scene.stored() }
  }
})

const sendInOutage = (idempotent: boolean): Row => ({
  ...inOutage(async (scene) => {
    const producer = await scene.producer({ idempotent })
    let count = 0
    return () => scene.send(producer, `m${count++}`)
  }),
  ours: { during: 'KafkaJSNumberOfRetriesExceeded' }
})

const throwing = (error: Error): Row => ({
  async run(scene) {
    await scene.send(await scene.producer(), 'a', 'bad', 'c')
    const member = await scene.member(async (value) => {
      if (value === 'bad') throw error
    })
    await until(() => member.events.some((event) => event.startsWith('CRASH')))
    return { started: member.started, events: member.events, committed: await scene.committed() }
  }
})

/** A handler outlasts the session timeout and the default shutdown deadline while `meanwhile` happens. */
const slow = (meanwhile: 'nothing' | 'disconnect'): Row => ({
  async run(scene) {
    await scene.send(await scene.producer(), 'a')
    const member = await scene.member(async (_, heartbeat) => {
      for (let step = 0; step < 20; step++) await delay(500).then(heartbeat)
    })
    await until(() => member.started.length > 0)
    if (meanwhile === 'disconnect') await member.consumer.disconnect()
    else await until(async () => (await scene.committed()) === '1')
    const { started, finished, events } = member
    return { started, finished, events, committed: await scene.committed() }
  }
})

export const failures: Record<string, Row> = {
  'a slow handler that calls heartbeat()': slow('nothing'),
  'disconnect() during a slow handler': slow('disconnect'),
  'a hung handler': {
    async run(scene) {
      const producer = await scene.producer()
      await scene.send(producer, 'a', 'b')
      const hang = Promise.withResolvers<void>()
      const hung = await scene.member(() => hang.promise)
      await until(() => hung.started.length > 0)
      const other = await scene.member(async () => {})
      await until(async () => (await scene.committed()) === '2')
      const looksHealthy = Date.now() - hung.heartbeatMs < SESSION_MS / 2

      await other.consumer.disconnect()
      hang.resolve()
      await scene.send(producer, 'c')
      await until(async () => (await scene.committed()) === '3')
      return { looksHealthy, hung: hung.finished, other: other.finished, events: hung.events }
    }
  },
  'a rebalance during a handler': {
    async run(scene) {
      await scene.send(await scene.producer(), 'a', 'b', 'c')
      const first = await scene.member(() => delay(700))
      await until(() => first.started.length > 0)
      const second = await scene.member(async () => {})
      await until(async () => (await scene.committed()) === '3')
      return { finished: [...first.finished, ...second.finished].sort(), events: [first.events, second.events] }
    },
    // This must hold even if the timing makes kafkajs repeat a message.
    ours: { finished: ['a', 'b', 'c'] }
  },
  'a handler that keeps throwing': throwing(new Error('the database is down')),
  'a handler with a bug': throwing(new TypeError('not a function')),
  'a consumer in an outage': {
    async run(scene) {
      const member = await scene.member(async () => {}, true)
      await scene.cut()
      await until(() => member.events.some((event) => event.startsWith('CRASH')))
      const events = [...member.events]
      scene.restore()
      await scene.send(await scene.producer(), 'a')
      await until(async () => (await scene.committed()) === '1')
      return { events, finished: member.finished }
    },
    ours: { events: ['STOP', 'DISCONNECT', 'restartOnFailure', 'CRASH KafkaJSNumberOfRetriesExceeded true'] }
  },
  'a send in an outage': sendInOutage(false),
  'an idempotent send in an outage': sendInOutage(true),
  'an admin call in an outage': inOutage(async (scene) => (await scene.connect(scene.kafka().admin())).listTopics),
  'connect() in an outage': inOutage(async (scene) => () => scene.producer()),
  'a commit of a transaction in an outage': {
    async run(scene) {
      const transaction = await (await scene.producer({ transactionalId: scene.topic })).transaction()
      await scene.send(transaction, 'a')
      await scene.cut()
      const error = await settle(transaction.commit())
      scene.restore()
      return { error, again: await settle(transaction.commit()) }
    },
    ours: { again: 'none' }
  },
  'a send to a missing topic': {
    run: async (scene) => ({
      error: await settle((await scene.producer()).send({ topic: `${scene.topic}-missing`, messages: values('a') }))
    })
  },
  'a wrong password': {
    async run(scene) {
      const kafka = scene.kafka({ mechanism: 'plain', username: 'alice', password: 'wrong' })
      const clients = [kafka.producer(), kafka.admin(), kafka.consumer({ groupId: scene.topic })]
      return { errors: await Promise.all(clients.map((client) => settle(scene.connect(client)))) }
    }
  },
  'a numeric key': mistyped({ key: 1 }),
  'a numeric header': mistyped({ headers: { attempt: 1 } }),
  'an object as a value': mistyped({ value: {} }),
  'an invalid timestamp': mistyped({ timestamp: 'yesterday' }),
  'a partition that does not exist': {
    ...invalid({ partition: 9 }),
    ours: { error: 'KafkaJSNonRetriableError', stored: ['before', 'after'] }
  },
  "a message above the broker's limit": invalid({ value: HUGE }),
  "a message above the topic's limit": invalid({ value: 'x'.repeat(2000) }, (scene) => scene.limitTopic(1000)),
  'a message above a limit that the client may not read': invalid({ value: HUGE }, (scene) => scene.hideConfigs()),
  'a large call of valid messages': {
    async run(scene) {
      const error = await settle(scene.send(await scene.producer(), ...[...'abc'].map((each) => each.repeat(500_000))))
      return { error, stored: await scene.stored() }
    },
    ours: { error: 'none', stored: ['aaaaaa', 'bbbbbb', 'cccccc'] }
  },
  'a message that fits into a transaction only when compressed': {
    async run(scene) {
      const transaction = await (await scene.producer({ transactionalId: scene.topic })).transaction()
      await transaction.send({ topic: scene.topic, messages: around({ value: HUGE }), compression: 1 })
      await transaction.commit()
      return { stored: await scene.stored() }
    }
  }
}
