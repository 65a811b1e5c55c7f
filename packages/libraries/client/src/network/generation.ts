// Protects against split brain: once a client has seen a recovered cluster, it avoids brokers that missed the recovery.
// Old voters that restart and reach only each other keep the same cluster id, and would acknowledge records that nobody
// reads.
import { ApiKey, ErrorCode, ExtensionValue, MetadataRequest, MetadataResponse } from '@odradek/protocol'
import type { ClientConnection } from '@odradek/transport'
import { KafkaError } from '../errors.ts'

export class KnownGeneration {
  #generation = 0
  #clusterId: string | null = null

  /**
   * True if the broker belongs to another generation. False for a controller, and for a broker that reports no
   * generation.
   */
  differsFrom(connection: ClientConnection): boolean {
    const theirs = readGeneration(connection)
    return theirs >= 0 && theirs !== this.#generation && connection.apiVersions.ranges.has(ApiKey.METADATA)
  }

  /** Adopts the broker's generation. If the broker has missed a recovery, closes the connection and rejects. */
  async adopt(connection: ClientConnection, signal: AbortSignal): Promise<void> {
    try {
      const theirs = readGeneration(connection)
      const { clusterId } = await connection.send(MetadataRequest, MetadataResponse, { topics: [] }, { signal })

      // Another cluster may have taken over the address, for example after a restore from backup.
      if (theirs < this.#generation && clusterId === this.#clusterId) {
        const message = `${connection.address} has missed a recovery of the quorum: stop that node, or restart this client to use it`
        throw new KafkaError(ErrorCode.BROKER_NOT_AVAILABLE, { message, retriable: true })
      }
      this.#generation = theirs
      this.#clusterId = clusterId
    } catch (error) {
      connection.destroy()
      throw error
    }
  }
}

function readGeneration({ apiVersions }: ClientConnection): number {
  return Math.floor(apiVersions.finalizedFeaturesEpoch / ExtensionValue.IDS_PER_GENERATION)
}
