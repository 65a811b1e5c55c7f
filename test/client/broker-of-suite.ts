// The setup and end of most suites of client tests: a broker in its own process, and a client of it.
import { after, before } from 'node:test'
import type { KafkaOptions } from '@odradek/client'
import { Kafka } from '@odradek/queue'
import {
  type BrokerKind,
  type BrokerOptions,
  type BrokerProcess,
  defaultKind,
  startBroker
} from '../support/brokers.ts'
import { kafkaClassPath, toolchain } from '../support/toolchains.ts'

export interface BrokerOfSuite {
  /** A test that restarts the broker replaces this field. */
  broker: BrokerProcess
  kafka: Kafka
}

/** Started before the first test of the suite that calls this, ended after its last. */
export function brokerOfSuite(options: BrokerOptions = {}, clientOptions: Partial<KafkaOptions> = {}): BrokerOfSuite {
  const own = {} as BrokerOfSuite
  before(async () => {
    own.broker = await startBroker(options)
    own.kafka = new Kafka({ brokers: own.broker.bootstrapServers, ...clientOptions })
  })
  after(async () => {
    await own.kafka?.close()
    await own.broker?.[Symbol.asyncDispose]()
  })
  return own
}

/** Why a suite against such brokers is skipped: Apache Kafka is needed and not present. */
export function withoutKafka(kind: BrokerKind = defaultKind): string | false {
  let reason: string | undefined
  const skip = (message?: string): void => {
    reason = message
  }
  if (kind === 'apache') toolchain({ skip }, 'Java with Maven', kafkaClassPath)
  return reason ?? false
}
