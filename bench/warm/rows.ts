// The loads of the table.

interface Common {
  readonly name: string
  readonly isTls?: boolean
  readonly isReplicated?: boolean
}

/** Requests of requests.c. */
export interface RawLoad extends Common {
  readonly kind: 'requests' | 'bystander'
  readonly records: number
  readonly valueBytes: number
  readonly connections: number
  readonly requests: number
  /** The CPU time and the throughput that one core should reach, as multiples of Apache Kafka's. */
  readonly cpuTarget?: number
  readonly rateTarget?: number
  /** The throughput that two cores should reach, as a multiple of Apache Kafka's. */
  readonly coresTarget?: number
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
export const REQUESTS_OF_16_KB = { ...REQUESTS, name: 'requests of 16 KB', records: 150, requests: 15_000 } as const
export const SATURATING = { records: 100, valueBytes: RECORD_BYTES, connections: 6 } as const

export const LOADS: readonly Load[] = [
  { ...REQUESTS, name: 'requests of one record', records: 1, requests: 60_000, coresTarget: 2.5 },
  { ...REQUESTS_OF_16_KB, cpuTarget: 0.45, rateTarget: 1.4, coresTarget: 1.6 },
  ...(['Java', 'librdkafka'] as const).flatMap((client): Load[] => [
    { kind: 'client', client, name: `${client}, plain`, megabytes: 150 },
    { kind: 'client', client, name: `${client}, TLS`, megabytes: 100, isTls: true },
    { kind: 'client', client, name: `${client}, three replicas`, megabytes: 100, isReplicated: true }
  ]),
  { ...SATURATING, kind: 'bystander', name: 'saturating producers, plain', requests: 4000 },
  { ...SATURATING, kind: 'bystander', name: 'saturating producers, TLS', requests: 3000, isTls: true }
]

export const scaled = (load: Load, share: number): Load =>
  load.kind === 'client'
    ? { ...load, megabytes: Math.ceil(load.megabytes * share) }
    : { ...load, requests: Math.ceil(load.requests * share) }
