// The metrics of a task. They are plain data, so that a task in another process can send them to its worker. The names
// are those that Strimzi's JMX exporter rules give Apache Kafka's workers.

import type { Consumer } from '@odradek/client'

export interface Metric {
  readonly name: string
  readonly labels?: Readonly<Record<string, string>> | undefined
  readonly value: number
}

export function toMetrics(prefix: string, values: Readonly<Record<string, number>>): Metric[] {
  return Object.entries(values).map(([name, value]) => ({ name: prefix + name, value }))
}

export function withLabels(metrics: readonly Metric[], labels: Readonly<Record<string, string>>): Metric[] {
  return metrics.map((metric) => ({ ...metric, labels: { ...labels, ...metric.labels } }))
}

/** Throws for a name that would make Prometheus reject the whole page. */
export function checkNames({ name, labels = {} }: Metric): void {
  const invalid = /^[a-z_:][\w:]*$/i.test(name) ? Object.keys(labels).find((key) => !/^[a-z_]\w*$/i.test(key)) : name
  if (invalid !== undefined) throw new Error(`${JSON.stringify(invalid)} is not a valid name in Prometheus`)
}

/** The lag as of the last fetch, for the partitions where it is known. */
export function lagMetrics(consumer: Pick<Consumer, 'lag'>, clientId: string): Metric[] {
  const name = 'kafka_consumer_fetch_manager_records_lag'
  return consumer
    .lag()
    .flatMap(({ topic, partition, lag }) =>
      lag === undefined
        ? []
        : [{ name, labels: { clientid: clientId, topic, partition: String(partition) }, value: lag }]
    )
}
