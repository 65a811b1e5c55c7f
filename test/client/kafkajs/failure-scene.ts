// One row's topic, group and clients. The clients have their own sockets, so an outage affects no other row.
import assert from 'node:assert/strict'
import { connect, type Socket } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import type * as real from 'kafkajs'
import type { Admin, Kafka } from 'odradek'
import { connectionTimeout, type KafkaJS, original, text, unique, values } from './kafkajs-support.ts'

export const SESSION_MS = 4000

export interface Stage {
  readonly ports: { readonly plain: number; readonly sasl: number; readonly closed: number }
  /** The native clients that observe the outcome. */
  readonly kafka: Kafka
  readonly admin: Admin
}

interface Client {
  connect(): Promise<void>
  disconnect(): Promise<void>
}

export async function until(isTrue: () => boolean | Promise<boolean>): Promise<void> {
  for (const deadlineMs = Date.now() + 25_000; !(await isTrue()); await delay(100))
    assert.ok(Date.now() < deadlineMs, `timed out: ${isTrue}`)
}

/** The type or name of the call's error. The limit is far above the retry budget, and below all default timeouts. */
export function settle(call: Promise<unknown>): Promise<string> {
  const outcome = call.then(
    () => 'none',
    (error) => error.type ?? error.name
  )
  return Promise.race([outcome, delay(20_000, 'still pending', { ref: false })])
}

export class Scene {
  readonly topic = unique('failure')
  readonly #kafkajs: KafkaJS
  readonly #stage: Stage
  readonly #sockets: Socket[] = []
  readonly #clients: Client[] = []
  #isCut = false

  constructor(kafkajs: KafkaJS, stage: Stage) {
    this.#kafkajs = kafkajs
    this.#stage = stage
  }

  kafka(sasl?: real.SASLOptions): real.Kafka {
    const { ports } = this.#stage
    return new this.#kafkajs.Kafka({
      brokers: [`localhost:${sasl ? ports.sasl : ports.plain}`],
      sasl,
      connectionTimeout,
      logLevel: 0,
      retry: { retries: 3, initialRetryTime: 150 },
      socketFactory: ({ host, port, onConnect }) => {
        const socket = connect({ host, port: this.#isCut ? ports.closed : port }, onConnect)
        this.#sockets.push(socket)
        return socket
      }
    })
  }

  /** Ends all connections, and refuses new ones. */
  async cut(): Promise<void> {
    this.#isCut = true
    const open = this.#sockets.splice(0)
    for (const socket of open) socket.end()
    await until(() => open.every(({ destroyed }) => destroyed))
  }

  restore(): void {
    this.#isCut = false
  }

  async connect<C extends Client>(client: C): Promise<C> {
    this.#clients.push(client)
    await client.connect()
    return client
  }

  producer(config?: real.ProducerConfig): Promise<real.Producer> {
    return this.connect(this.kafka().producer(config))
  }

  send(sender: Pick<real.Producer, 'send'>, ...list: string[]): Promise<unknown> {
    return sender.send({ topic: this.topic, messages: values(...list) })
  }

  async member(handler: (value: string, heartbeat: () => Promise<void>) => Promise<void>, restarts = false) {
    const [started, finished, events]: string[][] = [[], [], []]
    const restartOnFailure = async (): Promise<boolean> => {
      events.push('restartOnFailure')
      return restarts
    }
    const timeouts = {
      sessionTimeout: SESSION_MS,
      rebalanceTimeout: 8000,
      heartbeatInterval: 300,
      maxWaitTimeInMs: 300
    }
    const consumer = this.kafka().consumer({ groupId: this.topic, ...timeouts, retry: { restartOnFailure } })
    const member = { consumer, started, finished, events, heartbeatMs: 0 }
    consumer.on('consumer.heartbeat', () => (member.heartbeatMs = Date.now()))
    consumer.on('consumer.stop', () => events.push('STOP'))
    consumer.on('consumer.disconnect', () => events.push('DISCONNECT'))
    consumer.on('consumer.crash', ({ payload }) => events.push(`CRASH ${payload.error.name} ${payload.restart}`))

    await this.connect(consumer)
    await consumer.subscribe({ topic: this.topic, fromBeginning: true })
    await consumer.run({
      async eachMessage({ message, heartbeat }) {
        started.push(text(message))
        await handler(text(message), heartbeat)
        finished.push(text(message))
      }
    })
    return member
  }

  async limitTopic(bytes: number): Promise<void> {
    const configEntries = [{ name: 'max.message.bytes', value: String(bytes) }]
    const resources = [{ type: original.ConfigResourceTypes.TOPIC, name: this.topic, configEntries }]
    await (await this.connect(this.kafka().admin())).alterConfigs({ resources, validateOnly: false })
  }

  /** Permits only reading and writing the topic. */
  async hideConfigs(): Promise<void> {
    const acl = [original.AclOperationTypes.READ, original.AclOperationTypes.WRITE].map((operation) => ({
      resourceType: original.AclResourceTypes.TOPIC,
      resourceName: this.topic,
      resourcePatternType: original.ResourcePatternTypes.LITERAL,
      principal: 'User:*',
      host: '*',
      operation,
      permissionType: original.AclPermissionTypes.ALLOW
    }))
    await (await this.connect(this.kafka().admin())).createAcls({ acl })
  }

  async committed(): Promise<string> {
    const groups = await this.#stage.admin.listConsumerGroupOffsets([this.topic])
    const [committed] = groups.get(this.topic)?.offsets.values() ?? []
    return String(committed?.offset)
  }

  /** The beginning of each stored value. */
  async stored(): Promise<string[]> {
    const partition = { topic: this.topic, partition: 0 }
    await using reader = this.#stage.kafka.consumer({ autoOffsetReset: 'earliest', fetchMaxWaitMs: 50 })
    reader.assign([partition])
    const found: string[] = []
    do {
      for (const { value } of await reader.poll({ timeoutMs: 100 })) found.push(String(value).slice(0, 6))
    } while (reader.currentLag(partition) !== 0)
    return found
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await settle(Promise.all(this.#clients.map((client) => client.disconnect())))
    for (const socket of this.#sockets) socket.destroy()
  }
}
