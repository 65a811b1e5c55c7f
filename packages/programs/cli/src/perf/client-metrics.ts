// The metrics of clients under Kafka's names.
import type { Producer } from '@odradek/client'
import type { ToolIo } from '../tool/tool.ts'
import { type Metric, printMetrics } from './print-metrics.ts'

export function printProducerMetrics(producer: Producer, io: ToolIo): void {
  printMetrics([...producer.metrics()], io)
}

export function printConsumerMetrics(clientId: string, counted: { records: number; bytes: number }, io: ToolIo): void {
  const values = { 'records-consumed-total': counted.records, 'bytes-consumed-total': counted.bytes }
  printMetrics(groupMetrics('consumer-fetch-manager-metrics', clientId, values), io)
}

const groupMetrics = (group: string, clientId: string, values: Readonly<Record<string, number>>): Metric[] =>
  Object.entries(values).map(([name, value]) => ({ group, name, tags: { 'client-id': clientId }, value }))
