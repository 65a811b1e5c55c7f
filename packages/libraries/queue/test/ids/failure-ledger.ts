// Accounts for every throw: the job is retried, listed as failed, or cancelled. A postponed one may be replaced.
import assert from 'node:assert/strict'

interface Run {
  readonly jobId: string
  readonly attempt: number
}

/** What has happened since the first throw of one attempt. */
type Fact = 'ran again' | 'failed' | 'cancelled' | 'replaced'

export class FailureLedger {
  readonly #throws: (Run & { readonly id: string; readonly facts: Set<Fact> })[] = []
  /** A worker that was cut off can throw after the job has succeeded elsewhere. */
  readonly #succeeded = new Set<string>()
  /** The next run that each job is owed. */
  readonly #next = new Map<string, { readonly attempt: number; readonly dueMs: number }>()
  readonly #postponed = new Map<string, string>()

  #find({ jobId, attempt }: Run) {
    return this.#throws.find((each) => each.jobId === jobId && each.attempt === attempt)
  }

  /** Without a fault, a job keeps its attempt count and its due time, whichever worker gets it. */
  onStart({ jobId, attempt }: Run, { hasHadFault, nowMs }: { hasHadFault: boolean; nowMs: number }): void {
    const next = this.#next.get(jobId) ?? { attempt: 1, dueMs: 0 }
    assert.ok(hasHadFault || attempt === next.attempt, `${jobId} has the attempt ${attempt}, not ${next.attempt}`)
    assert.ok(hasHadFault || nowMs >= next.dueMs, `the retry of ${jobId} runs ${next.dueMs - nowMs} ms early`)
    this.#postponed.delete(jobId)

    const facts = this.#find({ jobId, attempt: attempt - 1 })?.facts
    facts?.add('ran again')
  }

  onEnd(run: Run & { readonly id: string }, { hasThrown, dueMs }: { hasThrown: boolean; dueMs: number }): void {
    this.#next.set(run.jobId, { attempt: run.attempt + 1, dueMs })
    if (!hasThrown) this.#succeeded.add(run.jobId)
    else if (this.#find(run) === undefined) this.#throws.push({ ...run, facts: new Set() })
  }

  onPostponed({ id, jobId, attempt }: Run & { readonly id: string }, dueMs: number): void {
    this.#next.set(jobId, { attempt, dueMs })
    this.#postponed.set(jobId, id)
  }

  onListedAsFailed(jobId: string): void {
    for (const each of this.#throws) {
      if (each.jobId === jobId) each.facts.add('failed')
    }
  }

  /** The cancellation may have removed a retry of the id. */
  onCancelled(id: string): void {
    for (const each of this.#throws) {
      if (each.id === id) each.facts.add('cancelled')
    }
    for (const [jobId, each] of this.#postponed) {
      if (each === id) this.#postponed.delete(jobId)
    }
  }

  /** Only a job that was postponed at some time during the `add` may be replaced. Returns the function for its end. */
  beginReplace(id: string): () => void {
    const listPostponed = () => [...this.#postponed].flatMap(([jobId, each]) => (each === id ? jobId : []))
    const before = listPostponed()
    return () => {
      for (const jobId of [...before, ...listPostponed()]) {
        this.#postponed.delete(jobId)
        for (const each of this.#throws) {
          if (each.jobId === jobId) each.facts.add('replaced')
        }
      }
    }
  }

  /** Call it when the queue is empty. */
  check(): void {
    const dropped = [...this.#postponed.keys()].filter((jobId) => !this.#succeeded.has(jobId))
    assert.ok(dropped.length === 0, `${dropped} was postponed, and has vanished`)

    for (const { jobId, attempt, facts } of this.#throws) {
      assert.ok(
        this.#succeeded.has(jobId) || facts.size > 0,
        `attempt ${attempt} of ${jobId} threw, and the job has vanished`
      )
    }
  }
}
