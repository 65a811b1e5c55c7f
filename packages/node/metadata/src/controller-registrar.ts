// Registers this controller with the active one (KIP-919): its endpoints and supported features, so that the cluster
// knows all controllers. It registers again when the metadata has another incarnation of it, or none.
import type { Uuid } from '@odradek/base'
import { ErrorCode, errorByCode } from '@odradek/protocol'
import type { TimerHandle, World } from '@odradek/world'
import type { ControllerPort } from './controller-port.ts'
import type { SupportedRange } from './features.ts'
import type { MetadataImage } from './image/metadata-image.ts'
import type { ControllerEndpoint } from './quorum-controller.ts'

export interface ControllerRegistrarOptions {
  readonly world: World
  readonly nodeId: number
  readonly incarnationId: Uuid
  readonly endpoints: readonly ControllerEndpoint[]
  readonly features: ReadonlyMap<string, SupportedRange>
  readonly port: ControllerPort
}

const LOGGER = 'kafka.server.ControllerRegistrationManager'
const TIMEOUT_MS = 30_000
const RETRY_MS = 1_000

export class ControllerRegistrar {
  readonly #options: ControllerRegistrarOptions
  #image: MetadataImage | undefined
  #isSending = false
  #retry: TimerHandle | undefined
  #isClosed = false

  constructor(options: ControllerRegistrarOptions) {
    this.#options = options
  }

  onImage(image: MetadataImage): void {
    this.#image = image
    if (this.#isMissing() && !this.#isSending && this.#retry === undefined) void this.#register()
  }

  close(): void {
    this.#isClosed = true
    this.#retry?.cancel()
  }

  #isMissing(): boolean {
    const { nodeId, incarnationId } = this.#options
    const image = this.#image
    if (this.#isClosed || image === undefined || image.metadataVersion.registerControllerRecord === null) return false
    return image.controllers.get(nodeId)?.incarnationId !== incarnationId
  }

  async #register(): Promise<void> {
    const { world, port, nodeId, incarnationId, endpoints, features } = this.#options
    this.#isSending = true
    const request = {
      controllerId: nodeId,
      incarnationId,
      zkMigrationReady: false,
      listeners: endpoints.map(({ name, host, port: number, securityProtocol }) => ({
        name,
        host,
        port: number,
        securityProtocol
      })),
      features: Array.from(features, ([name, { minVersion, maxVersion }]) => ({
        name,
        minSupportedVersion: minVersion,
        maxSupportedVersion: maxVersion
      }))
    }
    const { errorCode } = await port.call('registerController', request, { timeoutMs: TIMEOUT_MS })
    this.#isSending = false
    if (errorCode !== ErrorCode.NONE && !this.#isClosed)
      world.logger.log(
        'WARN',
        LOGGER,
        `The registration of this controller was refused with ${errorByCode(errorCode).name}; it will be retried`
      )
    if (!this.#isMissing()) return
    // The image with the registration may not be published yet.
    this.#retry = world.timers.schedule(RETRY_MS, () => {
      this.#retry = undefined
      if (this.#isMissing()) void this.#register()
    })
  }
}
