// Logs quorum members that do not respond or have an unexpected identity. Each problem is logged once.
import { errorText } from '@odradek/base'
import type { World } from '@odradek/world'

const LOGGER = 'org.apache.kafka.raft.KafkaRaftClient'
/**
 * An unreachable node is logged only after this time, because nodes that start together do not reach each other at
 * first.
 */
const SILENCE_LOGGED_MS = 3_000

export class PeerLog {
  readonly #world: World
  readonly #wrongVoters = new Set<string>()
  /** Nodes that did not respond to their last request. */
  readonly #silent = new Map<string, { readonly sinceMs: number; isLogged: boolean }>()

  constructor(world: World) {
    this.#world = world
  }

  onResponse(name: string): void {
    if (this.#silent.get(name)?.isLogged === true) this.#world.logger.log('INFO', LOGGER, `${name} is responding again`)
    this.#silent.delete(name)
  }

  onSilent(name: string, error: unknown): void {
    const nowMs = this.#world.clock.monotonicMs()
    const silence = this.#silent.get(name) ?? { sinceMs: nowMs, isLogged: false }
    this.#silent.set(name, silence)
    if (silence.isLogged || nowMs - silence.sinceMs < SILENCE_LOGGED_MS) return
    silence.isLogged = true
    const message = `${name} does not respond: ${errorText(error)}. Requests to it continue; this is logged once`
    this.#world.logger.log('WARN', LOGGER, message)
  }

  onWrongVoter(name: string, kraftVersion: number): void {
    if (this.#wrongVoters.has(name)) return
    this.#wrongVoters.add(name)
    const remedy =
      kraftVersion === 0
        ? 'correct its address in controller.quorum.voters, or the node.id or directory of the node that is there'
        : 'if its disk was replaced, remove the old directory id with kafka-metadata-quorum remove-controller, and add the node with add-controller; its own log has both commands'
    this.#world.logger.log('WARN', LOGGER, `${name} reports that it is not this voter: ${remedy}`)
  }
}

export { errorText }
