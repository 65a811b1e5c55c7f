// Detects two controllers with the same `node.id`. The quorum leader accepts the first and rejects the second. The
// rejected controller stops, after waiting long enough to rule out that it is replacing a node that has just stopped.
import { OdradekError } from '@odradek/base'
import type { BrokerConfig } from '@odradek/config'
import { ErrorCode } from '@odradek/protocol'
import type { World } from '@odradek/world'
import type { Peer } from './quorum-member.ts'

export interface DuplicateControllerOptions {
  readonly world: World
  readonly config: BrokerConfig
  readonly onDuplicate: (error: OdradekError) => void
}

/** The wait before stopping, as a multiple of the time after which a leader considers a voter gone. */
const GRACE_FETCH_TIMEOUTS = 5

export class DuplicateController {
  readonly #options: DuplicateControllerOptions
  #refusedSinceMs: number | undefined
  #isReported = false

  constructor(options: DuplicateControllerOptions) {
    this.#options = options
  }

  /** Wraps a connection, to check its responses. */
  watch(connection: Peer): Peer {
    return {
      request: async (request, response, body, options) => {
        const reply = await connection.request(request, response, body, options)
        this.#inspect(reply)
        return reply
      },
      close: () => connection.close()
    }
  }

  #inspect(response: unknown): void {
    // Only the leader's fetch response has this error; other nodes do not know of the duplicate.
    const { responses } = response as { responses?: readonly { partitions?: readonly { errorCode?: number }[] }[] }
    const errorCode = responses?.[0]?.partitions?.[0]?.errorCode
    if (errorCode === ErrorCode.NONE) this.#refusedSinceMs = undefined
    if (errorCode !== ErrorCode.INVALID_VOTER_KEY || this.#isReported) return
    const { world, config, onDuplicate } = this.#options
    const nowMs = world.clock.monotonicMs()
    this.#refusedSinceMs ??= nowMs
    if (nowMs - this.#refusedSinceMs < GRACE_FETCH_TIMEOUTS * config.get('controller.quorum.fetch.timeout.ms')) return
    this.#isReported = true
    const what = `Another controller with node.id ${config.nodeId} takes part in the metadata quorum`
    onDuplicate(
      new OdradekError('CONTROLLER_DOUBLED', `${what}: give each node an id of its own, or stop the other one`)
    )
  }
}
