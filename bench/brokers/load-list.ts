// The loads of the brokers that do not wait for the disk.

interface Common {
  readonly name: string
  readonly isTls?: boolean
}

/** Requests of requests.c. */
export interface RawLoad extends Common {
  readonly kind: 'requests' | 'bystander'
  readonly records: number
  readonly valueBytes: number
  readonly connections: number
  readonly requests: number
}

/** A real client writes a topic, and reads it after all topics were written. */
export interface ClientLoad extends Common {
  readonly kind: 'client'
  readonly client: 'Java' | 'librdkafka'
  readonly megabytes: number
}

export type Load = RawLoad | ClientLoad

export const RECORD_BYTES = 1000
const REQUESTS = { kind: 'requests', valueBytes: 100, connections: 32 } as const
const SATURATING = { kind: 'bystander', records: 100, valueBytes: RECORD_BYTES, connections: 6 } as const
const CLIENTS = ['Java', 'librdkafka'] as const

export const REQUEST_LOADS: readonly Load[] = [
  { ...REQUESTS, name: 'one record', records: 1, requests: 60_000 },
  { ...REQUESTS, name: '16 KB', records: 150, requests: 15_000 }
]

export const BYTE_LOADS: readonly Load[] = [
  ...CLIENTS.flatMap((client): Load[] => [
    { kind: 'client', client, name: client, megabytes: 150 },
    { kind: 'client', client, name: `${client}, TLS`, megabytes: 100, isTls: true }
  ]),
  { ...SATURATING, name: 'saturating producers', requests: 4000 },
  { ...SATURATING, name: 'saturating producers, TLS', requests: 3000, isTls: true }
]

export const REPLICATED_LOADS: readonly Load[] = CLIENTS.map((client) => ({
  kind: 'client',
  client,
  name: `${client}, three replicas`,
  megabytes: 100
}))

export const scaled = (load: Load, share: number): Load =>
  load.kind === 'client'
    ? { ...load, megabytes: Math.ceil(load.megabytes * share) }
    : { ...load, requests: Math.ceil(load.requests * share) }
