// A producer on a real broker, in virtual time.
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import type { Producer, ProducerOptions } from '../../src/index.ts'

/** The cluster has the topic `t` with one partition, and `wide` with eight. */
export function withProducer(
  options: ProducerOptions,
  scenario: (producer: Producer, cluster: SimulatedCluster) => Promise<void>
): Promise<void> {
  return withCluster({ topics: { t: 1, wide: 8 } }, (cluster) => {
    const kafka = cluster.connect(cluster.machine('application').world)
    return scenario(kafka.producer(options), cluster)
  })
}
