// What a program gets from the play. A program runs as one process, its member, until the member's signal aborts.
import type { Kafka } from '@odradek/queue'
import type { Machine } from '../play/cluster.ts'
import type { Ledger } from '../play/ledger.ts'
import type { Recorder } from '../play/recorder.ts'
import type { Release } from '../play/release.ts'
import type { Settings } from '../scenario.ts'

export const GROUP_ID = 'app'

/** The properties that every program has. */
export interface CommonPlan {
  /** The input topics, one letter each. Default: `a`. */
  readonly reads?: string
  /** How long a handler waits for I/O. */
  readonly workMs?: number
  /** How long a handler blocks the event loop. */
  readonly blockingMs?: number
  /** Other code of the process, which blocks the event loop in steps. */
  readonly otherWork?: { readonly in?: 'timer' | 'consumer'; readonly stepMs?: number }
  /** How the handler treats a few of the records. */
  readonly failure?: 'once' | 'always' | 'hangs'
  readonly settings?: Settings
  /** Further options of `run` or `work`. */
  readonly runOptions?: object
}

/** A program sets those that it supports. */
export interface Controls {
  pause?(): unknown
  resume?(): unknown
  rewind?(): unknown
  resubscribe?(reads: string): unknown
  /** Records the program's own results, just before the final stop. */
  inspect?(): unknown
}

export interface Member extends Machine {
  /** 0 or 1. It stays the same across restarts. */
  readonly slot: number
  readonly release: Release
  readonly kafka: Kafka
  readonly signal: AbortSignal
  readonly stateDir: string
  readonly recorder: Recorder
  readonly ledger: Ledger
  readonly controls: Controls
  /** The user's handler. It takes its time, may fail, and records the delivery. */
  handle(value: unknown, signal?: AbortSignal): Promise<void>
}

export const whenAborted = (signal: AbortSignal): Promise<void> =>
  new Promise((resolve) => (signal.aborted ? resolve() : signal.addEventListener('abort', () => resolve())))
