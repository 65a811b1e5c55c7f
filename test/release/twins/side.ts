// One side of the comparison: a long-lived process that plays scenarios on one checkout.
import { type ChildProcess, fork } from 'node:child_process'
import { join } from 'node:path'
import { CACHE_FOLDER, type Checkout } from './checkout.ts'
import { OutcomeCache } from './outcome-cache.ts'
import type { PlayRequest, PlayResponse } from './play/player.ts'
import { hasUpgrade, type Outcome, type Scenario } from './scenario.ts'

/** A killed member leaves its stores open, so the process is replaced now and then. */
const PLAYS_PER_PROCESS = 400
/** Ends an endless loop, which virtual time cannot. */
const PLAY_MS_MAX = 5 * 60_000

export interface SideOptions {
  readonly checkout: Checkout
  /** The checkout from which a scenario upgrades. */
  readonly oldCheckout: Checkout
  readonly isOld: boolean
  readonly usesCache?: boolean
}

export class Side implements Disposable {
  cpuSeconds = 0
  readonly #options: SideOptions
  readonly #cache: OutcomeCache | undefined
  #player: { process: ChildProcess; playCount: number; cpuSeconds: number } | undefined

  constructor(options: SideOptions) {
    this.#options = options
    this.#cache = options.usesCache ? new OutcomeCache(options.checkout.folder) : undefined
  }

  async play(scenario: Scenario, schedule: number, isTraced = false): Promise<Outcome> {
    const { checkout, oldCheckout, isOld } = this.#options
    const initialCheckout = (hasUpgrade(scenario) ? oldCheckout : checkout).folder
    const request = { scenario, schedule, checkout: checkout.folder, initialCheckout, isOld, isTraced }
    const known = isTraced ? undefined : this.#cache?.get(request)
    if (known !== undefined) return known

    const outcome = await this.#send(request)
    this.#cache?.set(request, outcome)
    return outcome
  }

  #send(request: PlayRequest): Promise<Outcome> {
    if (this.#player?.playCount === PLAYS_PER_PROCESS) this[Symbol.dispose]()
    this.#player ??= { process: startPlayer(), playCount: 0, cpuSeconds: 0 }
    const player = this.#player
    player.playCount++

    const timer = setTimeout(() => player.process.kill('SIGKILL'), PLAY_MS_MAX)
    return new Promise<Outcome>((resolve, reject) => {
      player.process.once('exit', (code, signal) => {
        this.#player = undefined
        const scenario = JSON.stringify(request.scenario)
        reject(new Error(`The player of ${request.checkout} exited (${signal ?? code}) in the scenario ${scenario}`))
      })
      player.process.once('message', ({ outcome, cpuSeconds }: PlayResponse) => {
        this.cpuSeconds += cpuSeconds - player.cpuSeconds
        player.cpuSeconds = cpuSeconds
        resolve(outcome)
      })
      player.process.send(request)
    }).finally(() => {
      clearTimeout(timer)
      player.process.removeAllListeners('exit')
    })
  }

  [Symbol.dispose](): void {
    if (this.#player?.process.connected) this.#player.process.disconnect()
    this.#player = undefined
  }
}

function startPlayer(): ChildProcess {
  return fork(join(import.meta.dirname, 'play/player.ts'), {
    // A large young generation and a single collector thread save CPU time.
    execArgv: ['--no-warnings', '--min-semi-space-size=64', '--max-semi-space-size=64', '--single-threaded-gc'],
    env: { ...process.env, NODE_COMPILE_CACHE: join(CACHE_FOLDER, 'compiled') }
  })
}
