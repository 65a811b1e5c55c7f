// Logs quorum members that do not respond or have an unexpected identity. Each problem is logged once.
import { errorText } from '@odradek/base'
import type { World } from '@odradek/world'

const LOGGER = 'org.apache.kafka.raft.KafkaRaftClient'
/**
 * An unreachable node is logged only after this time, because nodes that start together do not reach each other at
 * first.
 */
const SILENCE_LOGGED_MS = 3_000
/** A node that has responded before gets this long to restart, as long as the quorum has a leader without it. */
const RESTART_MS = 60_000
/** Followers do not ask each other, so failures that are this far apart belong to different outages. */
const IDLE_MS = 30_000

export class PeerLog {
  readonly #world: World
  readonly #wrongVoters = new Set<string>()
  readonly #responders = new Set<string>()
  /** Nodes that did not respond to their last request. */
  readonly #silent = new Map<string, { readonly sinceMs: number; readonly lastMs: number; isLogged: boolean }>()

  constructor(world: World) {
    this.#world = world
  }

  onResponse(name: string): void {
    if (this.#silent.get(name)?.isLogged === true) this.#world.logger.log('INFO', LOGGER, `${name} is responding again`)
    this.#silent.delete(name)
    this.#responders.add(name)
  }

  onSilent(name: string, error: unknown, leaderlessMs: number): void {
    const nowMs = this.#world.clock.monotonicMs()
    const previous = this.#silent.get(name)
    if (previous?.isLogged) return
    const sinceMs = previous !== undefined && nowMs - previous.lastMs < IDLE_MS ? previous.sinceMs : nowMs
    const silence = { sinceMs, lastMs: nowMs, isLogged: false }
    this.#silent.set(name, silence)

    const mayBeRestarting = this.#responders.has(name) && leaderlessMs < SILENCE_LOGGED_MS
    if (nowMs - sinceMs < (mayBeRestarting ? RESTART_MS : SILENCE_LOGGED_MS)) return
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
