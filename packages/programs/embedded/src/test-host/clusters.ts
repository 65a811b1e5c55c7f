// The clusters of a test host, by number. Each call maps to one member of `EmbeddedKafka`. Numbers are never reused,
// and nothing of a cluster is kept after it has closed or failed to start.
import { OdradekError } from '@odradek/base'
import type { EmbeddedBroker } from '../embedded-broker.ts'
import type { ActiveFault } from '../request-faults.ts'
import { type EmbeddedKafka, type StartKafkaOptions, startKafka } from '../start-kafka.ts'
import type { Call } from './params.ts'

interface Cluster {
  readonly started: Promise<EmbeddedKafka>
  /** A fault's number is its index plus one. A removed fault stays, because its count can still be read. */
  readonly faults: ActiveFault[]
  /** The internal error that has stopped a broker. It fails only the calls of this cluster. */
  halt?: Error
}

export class Clusters {
  readonly #open = new Map<number, Cluster>()
  #lastNumber = 0

  /** Calls begin in the order of their arrival, once their cluster has started. */
  async run(call: Call): Promise<unknown> {
    if (call.method === 'startKafka') return await this.#start(call.params)
    const number = call.params.kafka
    if (number < 1 || number > this.#lastNumber) {
      throw new OdradekError('CONFIG_INVALID', `There is no kafka ${number}: use the number that startKafka returned`)
    }
    if (call.method === 'close') return await this.#close(number)

    const cluster = this.#open.get(number)
    if (cluster === undefined) {
      throw new OdradekError('BROKER_NOT_RUNNING', 'The broker is closed: call startKafka to create a new one')
    }
    const kafka = await cluster.started
    if (cluster.halt !== undefined) throw cluster.halt
    return await control(kafka, cluster.faults, call)
  }

  async closeAll(): Promise<void> {
    await Promise.allSettled([...this.#open.keys()].map((number) => this.#close(number)))
  }

  async #start(options: StartKafkaOptions): Promise<unknown> {
    const number = ++this.#lastNumber
    const onFault = (error: Error): void => {
      cluster.halt ??= error
    }
    const cluster: Cluster = { started: startKafka({ ...options, onFault }), faults: [] }
    this.#open.set(number, cluster)

    try {
      return { kafka: number, ...addresses(await cluster.started) }
    } catch (error) {
      this.#open.delete(number)
      throw error
    }
  }

  async #close(number: number): Promise<void> {
    const cluster = this.#open.get(number)
    if (cluster === undefined) return
    this.#open.delete(number)
    await (await cluster.started).close()
    if (cluster.halt !== undefined) throw cluster.halt
  }
}

function addresses(kafka: EmbeddedKafka) {
  /** The getter of a service's address throws if there is no such service. */
  const serviceUrl = (name: 'schemaRegistryUrl' | 'httpUrl'): string | null => {
    try {
      return kafka[name]
    } catch {
      return null
    }
  }
  return {
    bootstrapServers: kafka.bootstrapServers,
    brokers: kafka.brokers.map(({ id, host, port }) => ({ id, host, port })),
    schemaRegistryUrl: serviceUrl('schemaRegistryUrl'),
    httpUrl: serviceUrl('httpUrl')
  }
}

type ControlCall = Exclude<Call, { method: 'startKafka' | 'close' }>

function control(kafka: EmbeddedKafka, faults: ActiveFault[], { method, params }: ControlCall): unknown {
  const target = 'broker' in params && params.broker !== undefined ? findBroker(kafka, params.broker) : kafka
  switch (method) {
    case 'clientProperties':
      return kafka.clientProperties(params.user, params.format)
    case 'createTopics':
      return kafka.createTopics(params.topics)
    case 'inject':
      return { fault: faults.push(target.inject(params.api, params.fault)) }
    case 'faultCount':
    case 'removeFault': {
      const fault = findFault(faults, params.fault)
      if (method === 'removeFault') fault.remove()
      return { count: fault.count }
    }
    case 'setDiskFull':
      target.isDiskFull = params.isDiskFull
      return undefined
    case 'setMetadataDelay':
      target.metadataDelayMs = params.metadataDelayMs
      return undefined
    case 'advanceClock':
      return kafka.clock.advance(params.ms)
    case 'describe':
      return { isDiskFull: target.isDiskFull, metadataDelayMs: target.metadataDelayMs, nowMs: kafka.clock.now() }
    default:
      return target[method]()
  }
}

function findBroker({ brokers }: EmbeddedKafka, id: number): EmbeddedBroker {
  // The position differs from the id only if `config` sets `node.id`.
  const broker = brokers.find((each) => each.id === id) ?? brokers[id - 1]
  if (broker !== undefined) return broker
  throw new OdradekError('CONFIG_INVALID', `There is no broker ${id}: the ids are 1 to ${brokers.length}`)
}

function findFault(faults: readonly ActiveFault[], number: number): ActiveFault {
  if (number >= 1 && number <= faults.length) return faults[number - 1]
  throw new OdradekError('CONFIG_INVALID', `There is no fault ${number}: use the number that inject returned`)
}
