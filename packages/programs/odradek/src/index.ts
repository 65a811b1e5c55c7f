// The package `odradek`: Kafka's client, and a whole broker in this process.
import type { SimulatedKafka, SimulateKafkaOptions } from '@odradek/embedded/simulate-kafka'
import type { EmbeddedKafka, StartKafkaOptions } from '@odradek/embedded/start-kafka'

export type { EmbeddedBroker } from '@odradek/embedded/embedded-broker'
export type { LoginOptions, PropertiesFormat } from '@odradek/embedded/logins'
export type { ActiveFault, ApiName, RequestFault } from '@odradek/embedded/request-faults'
export type {
  SimulatedBroker,
  SimulatedFault,
  SimulatedKafka,
  SimulatedProcess,
  SimulateKafkaOptions
} from '@odradek/embedded/simulate-kafka'
export type { EmbeddedKafka, StartKafkaOptions, TopicOfClient, TopicOptions } from '@odradek/embedded/start-kafka'
export * from '@odradek/queue'
export { TestClock } from '@odradek/world/node'

/**
 * Starts a broker in this process. Its modules are loaded on the first call, so that programs that only use the client
 * do not need them.
 */
export async function startKafka(options?: StartKafkaOptions): Promise<EmbeddedKafka> {
  const broker = await import(/* webpackIgnore: true */ '@odradek/embedded/start-kafka')
  return broker.startKafka(options)
}

/** Runs a scenario on a cluster in virtual time, once for each seed, with named faults. */
export async function simulateKafka(
  options: SimulateKafkaOptions,
  scenario: (cluster: SimulatedKafka) => Promise<void>
): Promise<void> {
  const simulation = await import(/* webpackIgnore: true */ '@odradek/embedded/simulate-kafka')
  return simulation.simulateKafka(options, scenario)
}
