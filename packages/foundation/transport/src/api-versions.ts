// The API versions that a broker supports (KIP-35, KIP-584), and the version to use for a request.
import { ApiKey, type ApiVersionsResponse, apiFacts, type MessageCodec } from '@odradek/protocol'
import { unsupportedVersion } from './client-errors.ts'

export interface VersionRange {
  readonly min: number
  readonly max: number
}

export class BrokerApiVersions {
  readonly ranges: ReadonlyMap<number, VersionRange>
  readonly supportedFeatures: ApiVersionsResponse['supportedFeatures']
  readonly finalizedFeatures: ApiVersionsResponse['finalizedFeatures']
  /** -1 when the broker has no finalized features. */
  readonly finalizedFeaturesEpoch: number
  readonly #address: string
  readonly #tags: readonly number[]
  readonly #best = new Map<number, number>()

  constructor(address: string, response: ApiVersionsResponse) {
    this.#address = address
    this.#tags = response.unknownTaggedFields?.map(({ tag }) => tag) ?? []
    this.ranges = new Map(
      response.apiKeys.map(({ apiKey, minVersion, maxVersion }) => [apiKey, { min: minVersion, max: maxVersion }])
    )
    this.supportedFeatures = response.supportedFeatures
    this.finalizedFeatures = response.finalizedFeatures
    this.finalizedFeaturesEpoch = response.finalizedFeaturesEpoch
  }

  /** True if the broker has announced that it knows this tagged field. */
  hasExtension(tag: number): boolean {
    return this.#tags.includes(tag)
  }

  supports(apiKey: number): boolean {
    return this.ranges.has(apiKey)
  }

  /** The highest common version within `bounds`. Throws UNSUPPORTED_VERSION when there is none. */
  versionFor(
    codec: Pick<MessageCodec<unknown>, 'apiKey' | 'name'>,
    bounds: { min?: number; max?: number } = {}
  ): number {
    const apiKey = codec.apiKey ?? -1
    const isUnbounded = bounds.min === undefined && bounds.max === undefined
    if (isUnbounded) {
      const known = this.#best.get(apiKey)
      if (known !== undefined) return known
    }
    const ours = apiFacts.get(apiKey)
    const theirs = this.ranges.get(apiKey)
    if (theirs === undefined && apiKey === ApiKey.SASL_HANDSHAKE)
      throw unsupportedVersion(this.#address, 'does not support SASL on this port: is SASL enabled for this listener?')
    if (theirs === undefined && apiKey === ApiKey.METADATA)
      throw unsupportedVersion(
        this.#address,
        'is a controller: give an address of a broker, or set bootstrap.controllers if the client has it'
      )
    if (ours === undefined || theirs === undefined)
      throw unsupportedVersion(this.#address, `does not support ${codec.name}`)
    const max = Math.min(theirs.max, ours.maxStable, bounds.max ?? ours.maxStable)
    const min = Math.max(theirs.min, ours.min, bounds.min ?? ours.min)
    if (max < min) {
      const wanted = `${bounds.min ?? ours.min} to ${Math.min(ours.maxStable, bounds.max ?? ours.maxStable)}`
      throw unsupportedVersion(
        this.#address,
        `supports versions ${theirs.min} to ${theirs.max} of ${codec.name}, but ${wanted} is needed`
      )
    }
    if (isUnbounded) this.#best.set(apiKey, max)
    return max
  }
}

/**
 * The version of the first request. Any broker since 0.10 responds to it, if only with an error. Version 5 adds only
 * the expected broker's id, and costs an extra round trip with brokers before Kafka 4.4.
 */
export const newestApiVersionsVersion = 4
export const checkingApiVersionsVersion = 5

/** The version of ApiVersions that brokers have had since Kafka 2.4. It has all that a client needs. */
const COMMON_VERSION = 3

/**
 * Chooses the version with which a connection starts. A broker should answer an unknown version with an error, but some
 * services close the connection instead. A cluster that has answered the newest version once is not such a service.
 */
export class HandshakeHistory {
  version = newestApiVersionsVersion
  #hasAnsweredNewest = false

  onClosed(): void {
    if (!this.#hasAnsweredNewest) this.version = COMMON_VERSION
  }

  onResponse(version: number, { apiKeys }: ApiVersionsResponse): void {
    this.#hasAnsweredNewest ||= version >= newestApiVersionsVersion
    const offered = apiKeys.find(({ apiKey }) => apiKey === ApiKey.API_VERSIONS)?.maxVersion ?? 0
    if (offered >= newestApiVersionsVersion) this.version = newestApiVersionsVersion
  }
}
