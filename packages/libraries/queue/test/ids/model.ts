// What the guide promises about ids, as seen by a program that awaits each call for an id before it makes the next.
import assert from 'node:assert/strict'

export type Kind = 'quick' | 'slow' | 'flaky' | 'invalid' | 'broken' | 'limited'
export type Action = 'keep' | 'replace' | 'update'

/** One `add` or `schedule`. Its name is the job's value. */
export interface Added {
  readonly name: string
  readonly id: string
  readonly kind: Kind
  readonly everyMs?: number
  /** No run may start earlier. */
  notBeforeMs: number
  /** Why no run may start any more. */
  ban?: string
  /** For a schedule that was cancelled or changed: no job may have a later time. */
  endMs?: number
  manualRetries: number
  /** The time of each of its jobs, by the job's id. */
  readonly jobs: Map<string, number>
}

/** One record in the log: an attempt of a job. A fault may make it run several times. */
interface Attempt {
  readonly jobId: string
  running: number
  hasEnded: boolean
}

interface Run {
  readonly jobId: string
  readonly attempt: number
  readonly timestamp: number
  readonly nowMs: number
  /** How often the job has thrown `RetryLater` before. */
  readonly postponements: number
}

interface Id {
  /** The attempts that have started, in order. */
  readonly attempts: Map<string, Attempt>
  /** The job that is pending for certain until its `notBeforeMs`. */
  pending?: Added | undefined
  /** A run must still start: of this job, or of any job. */
  owed?: Added | 'any' | undefined
  starts: number
}

export class Model {
  /** False while nothing has happened that lets a record run twice. */
  hasHadFault = false
  /** A worker behind a split network may start a job whose lock it has lost. */
  hasHadSplit = false
  readonly #added = new Map<string, Added>()
  readonly #ids = new Map<string, Id>()

  create(fields: Pick<Added, 'id' | 'kind' | 'notBeforeMs' | 'everyMs'>): Added {
    const added = { ...fields, name: `${fields.kind}${this.#added.size}`, manualRetries: 0, jobs: new Map() }
    this.#added.set(added.name, added)
    return added
  }

  find(name: string): Added {
    return this.#added.get(name) ?? assert.fail(`${name} was never added`)
  }

  #id(id: string): Id {
    const state = this.#ids.get(id) ?? { attempts: new Map(), starts: 0 }
    this.#ids.set(id, state)
    return state
  }

  /** Returns the function to call when the `add` has resolved. */
  beginAdd(added: Added, action: Action): (nowMs: number) => void {
    const state = this.#id(added.id)
    const { pending, starts } = state
    if (action === 'update') added.notBeforeMs = 0

    return (nowMs) => {
      const wasPending = pending !== undefined && pending.notBeforeMs > nowMs
      if (action === 'keep') {
        if (wasPending) this.#ban(added, `${pending.name} was pending`)
        if (state.starts === starts) state.owed ??= 'any'
        return
      }

      if (wasPending) this.#ban(pending, `${added.name} has replaced it`)
      if (wasPending && action === 'update') added.notBeforeMs = pending.notBeforeMs
      state.pending = added
      state.owed = added.jobs.size === 0 ? added : undefined
    }
  }

  /** A failed job that is retried by hand is owed a run. */
  beginRetry(added: Added): () => void {
    const state = this.#id(added.id)
    const { starts } = state
    added.manualRetries++
    return () => {
      if (state.starts === starts) state.owed ??= 'any'
    }
  }

  onCancelled(id: string, nowMs: number): void {
    const state = this.#id(id)
    if (state.pending !== undefined && state.pending.notBeforeMs > nowMs) this.#ban(state.pending, 'it was cancelled')
    state.pending = undefined
    state.owed = undefined
    this.endSchedules(id, nowMs)
  }

  endSchedules(id: string, nowMs: number, except?: Added): void {
    for (const added of this.#added.values()) {
      if (added.id === id && added.everyMs !== undefined && added !== except) added.endMs ??= nowMs
    }
  }

  /** `get` has found neither a pending nor a running job, so the jobs that have not started never will. */
  onIdle(id: string): void {
    for (const added of this.#added.values()) {
      if (added.id === id && added.jobs.size === 0) added.ban ??= 'its id was idle after a cancellation'
    }
  }

  #ban(added: Added, reason: string): void {
    assert.equal(added.jobs.size, 0, `${added.name} has run, although ${reason}`)
    added.ban = reason
  }

  /** Returns the function to call when the handler has returned or thrown by itself. */
  onStart(added: Added, run: Run): () => void {
    const { name, jobs } = added
    assert.equal(added.ban, undefined, `${name} runs, although ${added.ban}`)
    assert.ok(run.nowMs >= added.notBeforeMs, `${name} runs early`)
    if (added.everyMs === undefined) {
      assert.ok(jobs.has(run.jobId) || jobs.size <= added.manualRetries, `${name} was released twice`)
    } else {
      assert.ok(
        jobs.has(run.jobId) || ![...jobs.values()].includes(run.timestamp),
        `an occurrence of ${name} is doubled`
      )
      assert.ok(run.timestamp <= (added.endMs ?? Infinity), `the schedule ${name} has outlived its end`)
    }
    jobs.set(run.jobId, run.timestamp)

    const state = this.#id(added.id)
    state.starts++
    if (state.owed === added || state.owed === 'any') state.owed = undefined

    const key = `attempt ${run.attempt}.${run.postponements} of ${name} (${run.jobId})`
    const last = [...state.attempts.values()].at(-1)
    // After a fault, the run that follows a postponement cannot be distinguished from a repetition.
    const isRetry = run.attempt > 1 || (run.postponements > 0 && !this.hasHadFault)
    const isLate = isRetry && !state.attempts.has(key) && last?.jobId !== run.jobId
    assert.ok(!isLate, `${key} starts after a newer job`)
    this.#checkOverlap(state, key)
    const attempt = state.attempts.get(key) ?? { jobId: run.jobId, running: 0, hasEnded: false }
    state.attempts.set(key, attempt)
    attempt.running++
    return () => {
      attempt.running--
      attempt.hasEnded = true
    }
  }

  #checkOverlap({ attempts }: Id, key: string): void {
    if (attempts.has(key)) {
      assert.ok(this.hasHadFault, `${key} runs twice`)
      const isLast = [...attempts.keys()].at(-1) === key
      assert.ok(isLast || this.hasHadSplit, `${key} runs again after its successor`)
      return
    }

    for (const [other, { running, hasEnded }] of attempts) {
      // A second run of an attempt that has ended has lost its lock, or has taken the lock from the first.
      assert.ok(hasEnded && (running === 0 || this.hasHadFault), `${key} overlaps with ${other}`)
    }
  }

  listLost(): string[] {
    return [...this.#ids].flatMap(([id, { owed }]) => (owed ? [`${id}: ${owed === 'any' ? owed : owed.name}`] : []))
  }
}
