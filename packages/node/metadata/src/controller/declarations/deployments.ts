// Tells a rolling deployment from a rollback: a former declaration applies again only when no running client has the
// current one (docs/internals/declarations.md).
import { Lru } from '@odradek/base'
import { DECLARATION_TIMES, type DeclarationRequest } from '@odradek/protocol'

const { deploymentMs, holdMs } = DECLARATION_TIMES
const DEPLOYMENTS_MAX = 10_000
const HOLDERS_MAX = 100

/** Who still declares the recorded value of one setting. Times are monotonic, in ms. */
class Deployment {
  /** When the value changed, or a former one was last declared. */
  #contestedMs: number
  /** When the recorded value was last declared. */
  #declaredMs: number
  /** When each client was last heard, oldest first. */
  readonly #holders = new Map<string, number>()

  constructor(nowMs: number) {
    this.#contestedMs = nowMs
    this.#declaredMs = nowMs
  }

  /** Returns true if the client must keep repeating its declaration to hold the value. */
  hold(holder: string, nowMs: number): boolean {
    this.#declaredMs = nowMs
    this.#holders.delete(holder)
    if (nowMs - this.#contestedMs >= deploymentMs) return false

    this.#holders.set(holder, nowMs)
    const [oldest] = this.#holders.keys()
    if (this.#holders.size > HOLDERS_MAX) this.#holders.delete(oldest)
    return true
  }

  release(holder: string): void {
    this.#holders.delete(holder)
  }

  /**
   * Returns true if a former value must wait. A new instance, as in a rollback, waits only for running holders. An old
   * one also outwaits the gaps of a deployment, such as that between a migration job and the first new instance.
   */
  contest({ isEstablished }: DeclarationRequest, nowMs: number): boolean {
    this.#contestedMs = nowMs
    if (isEstablished) return nowMs - this.#declaredMs < deploymentMs
    return this.#holders.values().some((heardMs) => nowMs - heardMs < holdMs)
  }
}

/** The settings that have former values. This is only in the memory of the active controller. */
export class Deployments {
  readonly #bySetting = new Lru<string, Deployment>(DEPLOYMENTS_MAX)
  #activatedMs = 0

  reset(nowMs: number): void {
    this.#bySetting.clear()
    this.#activatedMs = nowMs
  }

  begin(key: string, nowMs: number): Deployment {
    const deployment = new Deployment(nowMs)
    this.#bySetting.set(key, deployment)
    return deployment
  }

  /** A new controller assumes that each deployment was under way, with a holder, when it took over. */
  get(key: string): Deployment {
    const known = this.#bySetting.get(key)
    if (known !== undefined) return known

    const assumed = this.begin(key, this.#activatedMs)
    assumed.hold('', this.#activatedMs)
    return assumed
  }
}
