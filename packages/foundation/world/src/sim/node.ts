// A simulated machine with one process. The process can be killed, lose power, be suspended and restart; disk and name
// of the machine stay.

import { assert } from '@odradek/base'
import type { World } from '../ports.ts'
import type { SimHost } from './network.ts'
import { SimProcess } from './process.ts'
import type { Simulation } from './simulation.ts'
import type { SimStorage } from './storage.ts'

export type CrashKind =
  /** kill -9: the kernel continues, so written bytes stay and peers see their connections close */
  | 'kill'
  /** the machine stops: unsynced data is kept, lost or torn, and peers are not notified */
  | 'power-loss'

export interface NodeOptions {
  /** The disk of another node, for two processes with one log directory. Default: its own. */
  storage?: SimStorage
}

/** The cost of a step: the work between two readings of the monotonic clock, by which code measures its own work. */
export interface CpuCost {
  readonly stepMs: number
  /** The chance that a step takes up to `slowStepMs` instead, as with a garbage collection or a large batch. */
  readonly slowChance: number
  readonly slowStepMs: number
}

export class SimNode {
  readonly simulation: Simulation
  readonly name: string
  readonly storage: SimStorage
  readonly host: SimHost
  /** The reasons of all halts of this node. */
  readonly halts: { reason: string; error: unknown }[] = []
  /** The error of this machine's wall clock, which 0 corrects. It does not affect the monotonic clock. */
  clockOffsetMs = 0
  /** Without it, work takes no virtual time, and sliced work never pauses. */
  cpuCost: CpuCost | undefined
  /** The monotonic clock when its rate was last changed. */
  #clock = { sinceMs: 0, monotonicMs: 0, rate: 1 }
  #process: SimProcess
  #lives = 1
  #crashPlan: { effectsLeft: number; kind: CrashKind } | undefined

  constructor(simulation: Simulation, name: string, storage: SimStorage) {
    this.simulation = simulation
    this.name = name
    this.storage = storage
    this.host = simulation.network.addHost(name)
    this.#process = new SimProcess(this, this.#lives)
  }

  /** The time of this machine's clock, which may drift. */
  get monotonicMs(): number {
    const { sinceMs, monotonicMs, rate } = this.#clock
    return monotonicMs + (this.simulation.nowMs - sinceMs) * rate
  }

  /** The time that this machine's wall clock shows, in ms since 1970. */
  get wallMs(): number {
    const { startMs, jumpedMs } = this.simulation
    return Math.floor(startMs + this.monotonicMs + this.clockOffsetMs + jumpedMs)
  }

  /** The speed of this machine's clock and timers; 1 is exact. */
  get clockRate(): number {
    return this.#clock.rate
  }

  set clockRate(rate: number) {
    this.#clock = { sinceMs: this.simulation.nowMs, monotonicMs: this.monotonicMs, rate }
  }

  /** The world of the current process. */
  get world(): World {
    return this.#process.world
  }

  get process(): SimProcess {
    return this.#process
  }

  get isAlive(): boolean {
    return this.#process.isAlive
  }

  /** Ends the process immediately: none of its callbacks runs again. Does nothing when it is dead. */
  crash(kind: CrashKind): void {
    const process = this.#process
    if (!process.isAlive) return
    this.#trace(kind)
    process.isAlive = false
    process.held.length = 0
    this.#crashPlan = undefined
    this.storage.onProcessDeath(process)
    // Packets in flight keep the bytes that the files had before the power loss.
    this.simulation.network.onProcessDeath(process, kind)
    if (kind === 'power-loss') this.storage.losePower()
  }

  kill(): void {
    this.crash('kill')
  }

  losePower(): void {
    this.crash('power-loss')
  }

  /** Crashes the node right before its `count`th effect from now (disk operation, socket write, connect, …). */
  crashAtEffect(count: number, kind: CrashKind): void {
    assert(count >= 1, 'effects are counted from 1')
    this.#crashPlan = { effectsLeft: count, kind }
  }

  /** Cancels the crash that {@link crashAtEffect} planned. */
  cancelCrash(): void {
    this.#crashPlan = undefined
  }

  /** Starts a new process on the same disk; returns its world. */
  restart(): World {
    assert(!this.#process.isAlive, `${this.name} is alive: crash it first`)
    this.#trace('restart')
    this.#lives++
    this.#process = new SimProcess(this, this.#lives)
    this.simulation.network.onHostUp(this.host)
    return this.#process.world
  }

  /** Suspends the process like SIGSTOP; after `resume` all due timers run at once. */
  suspend(): void {
    this.#trace('suspend')
    this.#process.isSuspended = true
  }

  resume(): void {
    const process = this.#process
    if (!process.isAlive || !process.isSuspended) return
    this.#trace('resume')
    process.isSuspended = false
    for (const event of process.held.splice(0)) this.simulation.requeue(event)
    this.simulation.network.onProcessResumed(process)
  }

  /** Called before each effect of the process. */
  onEffect(process: SimProcess): void {
    const plan = this.#crashPlan
    if (plan === undefined || process !== this.#process) return
    plan.effectsLeft--
    if (plan.effectsLeft === 0) this.crash(plan.kind)
  }

  /** The process stopped itself. */
  onHalt(reason: string, error: unknown): void {
    this.halts.push({ reason, error })
    this.kill()
    this.simulation.onHalt(this, reason, error)
  }

  #trace(label: string): void {
    this.simulation.trace.add(this.simulation.nowMs, this.name, label)
  }
}
