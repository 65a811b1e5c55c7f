// The known facts about each request (generated/tables/apis.ts).
export type ListenerType = 'broker' | 'controller'

export interface ApiFacts {
  readonly key: number
  /** For example Fetch. */
  readonly name: string
  /** For example FETCH. */
  readonly enumName: string
  readonly listeners: readonly ListenerType[]
  /** The versions that Kafka 4.4 can decode and handle. */
  readonly min: number
  readonly max: number
  /** `max` without versions that are unstable or not implemented. */
  readonly maxStable: number
  /** The minimum version in ApiVersions: Produce advertises 0 because of old versions of librdkafka. */
  readonly advertisedMin: number
  readonly advertisedMax: number
  /** Null: no version is flexible. */
  readonly flexibleFrom: number | null
  /** Only between brokers: requires CLUSTER_ACTION. */
  readonly clusterAction: boolean
  /** Brokers forward the request to the controller. */
  readonly forwardable: boolean
  readonly latestVersionUnstable: boolean
}
