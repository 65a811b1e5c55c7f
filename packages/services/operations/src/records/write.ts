// Writes one record, so that only the topic's `max.message.bytes` limits its size. The shared producer keeps its small
// requests, and a record that it refuses gets a producer of its own.
import type { Producer, ProducerRecord, RecordMetadata } from '@odradek/client'
import { forCopies } from '@odradek/client/internal'
import type { Clients } from '../cluster/clients.ts'

export type RawRecord = ProducerRecord<Uint8Array | string, Uint8Array | string>

const isTooLarge = (error: unknown): boolean =>
  /^(MESSAGE|RECORD_LIST)_TOO_LARGE$/.test((error as { code?: string }).code ?? '')

/** The shared producer rejects a future `deliverAt` for a topic without delays, but a copy keeps its headers. */
const hasRefusedHeader = (error: unknown): boolean => (error as { code?: string }).code === 'INVALID_CONFIG'

/** A topic limits the compressed size, so a copy is also tried compressed: its original may have fitted only that way. */
export async function writeRecord(
  clients: Pick<Clients, 'producer' | 'openLargeProducer'>,
  topic: string,
  { isCopy, ...record }: RawRecord & { readonly isCopy?: boolean }
): Promise<RecordMetadata> {
  const send = (producer: Producer) => producer.send(topic, record)
  const retryWith = (compression?: 'gzip') => async (error: unknown) => {
    if (!isTooLarge(error) && !(isCopy && hasRefusedHeader(error))) throw error
    await using producer = clients.openLargeProducer(compression)
    return await send(isCopy ? forCopies(producer) : producer)
  }

  const written = send(clients.producer).catch(retryWith())
  return await (isCopy ? written.catch(retryWith('gzip')) : written)
}
