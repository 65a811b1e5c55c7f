// The processes of the user's program, under a supervisor that restarts one that has exited.
import { cpSync, existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Kafka } from '@odradek/queue'
import { PROGRAMS, type Program } from '../programs/all.ts'
import type { Controls, Member } from '../programs/member.ts'
import { applyRecommendations } from '../programs/recommended.ts'
import { type Mode, range, type Scenario } from '../scenario.ts'
import type { Cluster } from './cluster.ts'
import { increment, type Ledger, parseId } from './ledger.ts'
import { block, runOtherWork } from './other-work.ts'
import type { Recorder } from './recorder.ts'
import type { Release } from './release.ts'

const RESTART_DELAYS_MS = [10_000, 10_000, 20_000]
const RESTART_DELAY_MS_MAX = 60_000
const STOP_MS_MAX = 30_000

interface Context {
  readonly cluster: Cluster
  readonly recorder: Recorder
  readonly ledger: Ledger
  /** A real folder, for stores on disk. */
  readonly folder: string
  /** Called when the program has failed, before it is restarted. Never rejects. */
  onFailure(error: unknown): Promise<void>
}

interface Process {
  readonly member: Member
  readonly stopping: AbortController
  readonly exited: Promise<void>
}

export class Members {
  /** The program and the release with which a member starts. */
  program: Program
  release: Release
  /** While this is set, no handler finishes. */
  isBlocked = false
  readonly #context: Context
  readonly #mode: Mode | undefined
  readonly #processes: Process[] = []
  #count: number
  #isWanted = false
  #exitCount = 0

  constructor(context: Context, { mode, program, members = 1 }: Scenario) {
    this.#mode = mode
    this.#context = context
    this.program = program
    this.release = context.cluster.release
    this.#count = members
  }

  get alive(): Member[] {
    return this.#processes.map(({ member }) => member).filter(({ node }) => node.isAlive)
  }

  start(): void {
    this.#isWanted = true
    for (const slot of range(this.#count)) this.#start(slot)
  }

  async stop(): Promise<void> {
    this.#isWanted = false
    await Promise.all(this.#processes.map((_, slot) => this.#stop(slot)))
  }

  crash(): void {
    this.#isWanted = false
    for (const { node } of this.alive) node.kill()
  }

  crashFirst(): void {
    this.#processes[0]?.member.node.kill()
    this.#start(0)
  }

  async deploy(): Promise<void> {
    for (const slot of range(this.#count)) {
      await this.#stop(slot)
      this.#start(slot)
      await this.#context.cluster.sleep(4000)
    }
  }

  /** Changes between one member and two. */
  async scale(): Promise<void> {
    this.#count = 3 - this.#count
    await (this.#count === 1 ? this.#stop(1) : this.#start(1))
  }

  async control(use: (controls: Controls) => unknown): Promise<void> {
    await Promise.all(this.alive.map(async ({ controls }) => use(controls)))
  }

  #start(slot: number): void {
    if (!this.#isWanted || slot >= this.#count || this.#processes[slot]?.member.node.isAlive) return
    const { cluster, recorder, ledger, folder, onFailure } = this.#context
    const { release } = this
    const program = this.#mode === 'recommended' ? applyRecommendations(this.program, release) : this.program
    const machine = cluster.createMachine('program')

    // A copy has no locks, as after the exit of a real process.
    const [oldStateDir, stateDir] = [this.#processes[slot]?.member.stateDir, join(folder, machine.node.name)]
    if (oldStateDir !== undefined && existsSync(oldStateDir)) cpSync(oldStateDir, stateDir, { recursive: true })

    const stopping = new AbortController()
    const kafka: Kafka = new (release.client().Kafka)(machine.options)
    const member: Member = {
      ...{ ...machine, slot, release, kafka, stateDir, recorder, ledger },
      signal: stopping.signal,
      controls: {},
      handle: (value, signal) => this.#handle(member, value, signal)
    }
    runOtherWork(program, member).catch(recorder.countError('other work'))
    const run = PROGRAMS[program.kind].run as (program: Program, member: Member) => Promise<unknown>
    const exited = run(program, member)
      .catch((error) => {
        recorder.countError('program')(error)
        return onFailure(error)
      })
      .then(() => kafka.close())
      .catch(recorder.countError('close'))
      .then(() => {
        member.node.kill()
        if (stopping.signal.aborted) return
        const delayMs = RESTART_DELAYS_MS[this.#exitCount++] ?? RESTART_DELAY_MS_MAX
        void cluster.sleep(delayMs).then(() => this.#start(slot))
      })
    this.#processes[slot] = { member, stopping, exited }
  }

  async #stop(slot: number): Promise<void> {
    const { cluster, recorder } = this.#context
    const process = this.#processes[slot]
    if (!process?.member.node.isAlive) return

    const startMs = cluster.awakeMs
    process.stopping.abort()
    await Promise.race([process.exited, cluster.sleep(STOP_MS_MAX)])
    recorder.raise('ms of the longest stop', cluster.awakeMs - startMs)
    process.member.node.kill()
  }

  async #handle({ node, sleep }: Member, value: unknown, signal: AbortSignal | undefined): Promise<void> {
    const { cluster, recorder, ledger } = this.#context
    const { workMs, blockingMs, failure } = this.program
    const id = parseId(value)

    while (this.isBlocked) await sleep(1000)
    if (workMs !== undefined) await sleep(id.includes('/backlog') ? Math.min(workMs, 10) : workMs)
    if (blockingMs !== undefined) block(node, blockingMs)
    if (value === null || !node.isAlive) return

    const attempt = failure !== undefined && id.endsWith('/2') ? increment(ledger.attemptCounts, id) : 0
    if (attempt > 0 && failure === 'always') throw new Error('The handler always fails')
    if (attempt === 1) {
      for (let waitedMs = 0; failure === 'hangs' && waitedMs < 20_000 && !signal?.aborted; waitedMs += 1000)
        await sleep(1000)
      throw new Error('The handler fails once')
    }

    const sent = ledger.sent.get(id)
    // Virtual time stands still while handlers block, until the process returns to its event loop.
    const blockedMs = blockingMs === undefined ? 0 : Math.max(0, node.process.busyUntilMs - node.simulation.nowMs)
    ledger.handledAtMs.set(id, cluster.awakeMs + blockedMs)
    if (increment(ledger.handledCounts, id) > 1 || sent === undefined) return
    const name = id.includes('/last/') ? 'ms until the last records' : 'ms of the longest delivery'
    recorder.raise(name, cluster.awakeMs + blockedMs - sent.sentAtMs)
  }
}
