// The state machine of one job in one worker. `step` is pure: executor.ts feeds it events and executes its effects.
// docs/internals/queue.md describes the model.
//
// Invariant: a job is acknowledged only after the program has settled or cancelled it, or after a durable copy exists.
import { assert } from '@odradek/base'

export type JobState =
  | 'new'
  /** Waits for a free handler. */
  | 'ready'
  /** A suspected poison job, which waits to run alone. */
  | 'isolated'
  /** Has a handler, and waits for the broker to confirm that this worker should run it. */
  | 'confirming'
  | 'running'
  /** The handler still runs, but its signal has aborted because the lock was lost. */
  | 'lost'
  /** The handler still runs, but its signal has aborted because the shutdown grace period has ended. */
  | 'cancelled'
  /** The handler still runs, but its signal has aborted because the job's group or batch was cancelled. */
  | 'withdrawn'
  | 'storingRetry'
  /** Waits in memory for its next attempt. */
  | 'backoff'
  /** Its in-memory backoff is over, or its attempt was aborted. The next run needs a confirmed lock. */
  | 'due'
  | 'storingFailure'
  /** Its dead letter could not be written, and will be tried again. */
  | 'failureUnstored'
  /** The program has released it, and the release waits for a backoff. */
  | 'releasing'
  /** Stays locked until the program acknowledges it, or the worker exits. */
  | 'held'
  /** No longer belongs to this worker. */
  | 'gone'

export interface Job {
  readonly state: JobState
  /** The attempts in which a handler threw. Only these count towards `attemptsMax`. */
  readonly attempts: number
  /** The workers that have lost the job during its current attempt. Only these count towards `crashesMax`. */
  readonly crashes: number
  /** The delay of a `RetryLater`, while its retry is being stored. */
  readonly postponedMs?: number
}

export interface JobPolicy {
  readonly attemptsMax: number
  /** The backoff after this many failed attempts. */
  readonly backoffMs: (attempts: number) => number
  readonly storesRetries: boolean
  readonly hasDeadLetterTopic: boolean
  /** True if the broker writes a dead letter for a job that is released in its last delivery. */
  readonly hasBrokerDeadLetters?: boolean
  /** From this many crashes on, a job runs alone. */
  readonly crashesToIsolate: number
  /** At this many crashes, a job fails without another run. */
  readonly crashesMax: number
}

/** Which attempt a worker proposes to leave to other workers. */
export type Offer = 'none' | 'retry' | 'lastAttempt'

/** `isLastDelivery` means that the job would not run again if it went back to the broker. */
export type JobEvent =
  | { readonly type: 'acquired'; readonly dueInMs: number }
  | { readonly type: 'scheduled'; readonly isLockHeld: boolean; readonly mayBeWorkersFault: boolean }
  | { readonly type: 'confirmed' }
  | { readonly type: 'settled'; readonly verdict: 'accept' | 'reject' }
  | { readonly type: 'threw'; readonly isPermanent: boolean }
  /** The handler threw `RetryLater`. */
  | { readonly type: 'postponed'; readonly delayMs: number }
  /** A stop or a lost lock has ended the handler's wait for an outage. */
  | { readonly type: 'interrupted' }
  | { readonly type: 'released'; readonly delayMs: number; readonly isLastDelivery: boolean }
  /** The loop of a stream has exited at this job. */
  | { readonly type: 'abandoned'; readonly isLastDelivery: boolean }
  /** The attempt is over, or did not start, and has no outcome. */
  | { readonly type: 'kept' }
  | { readonly type: 'copied' }
  | { readonly type: 'copyFailed' }
  | { readonly type: 'timerFired' }
  | { readonly type: 'lockLost' }
  | { readonly type: 'graceEnded' }
  /** The leader has reported that the job is cancelled. */
  | { readonly type: 'withdrawn' }
  /** The worker exits, or has no handler for the job. */
  | { readonly type: 'evicted'; readonly isLastDelivery: boolean }

export type JobEffect =
  | { readonly type: 'enqueue' }
  | { readonly type: 'confirm'; readonly offer: Offer }
  | { readonly type: 'run' }
  | { readonly type: 'abort'; readonly cause: 'lockLost' | 'shutdown' | 'withdrawn' }
  | { readonly type: 'storeRetry'; readonly delayMs: number }
  | { readonly type: 'reportRetry' }
  | { readonly type: 'storeFailure' }
  | { readonly type: 'wait'; readonly delayMs: number }
  | { readonly type: 'acknowledge'; readonly verdict: 'accept' | 'reject' }
  /** Returns the job to the broker, and uses a delivery. */
  | { readonly type: 'release' }
  /** Returns the job to the broker, without using a delivery where that is possible. */
  | { readonly type: 'requeue' }
  | { readonly type: 'stopWorker' }

export interface Transition {
  readonly job: Job
  readonly effects: readonly JobEffect[]
}

const STORE_AGAIN_MS = 2000

export function step(job: Job, event: JobEvent, policy: JobPolicy): Transition {
  const next = (job.state === 'gone' ? undefined : decide(job, event, policy)) ?? { job, effects: [] }

  const isCancelled = event.type === 'withdrawn' || job.state === 'withdrawn'
  const isSafe = isCancelled || event.type === 'settled' || (event.type === 'copied' && isStoring(job))
  assert(
    isSafe || next.effects.every(({ type }) => type !== 'acknowledge'),
    'a job is acknowledged only after it is settled, cancelled or durably copied'
  )
  return next
}

export function hasHandler({ state }: Job): boolean {
  return state === 'running' || state === 'lost' || state === 'cancelled' || state === 'withdrawn'
}

/** True for the events after a failure whose effect depends on `attemptsMax` or `backoffMs`. */
export function usesRetryPolicy(event: JobEvent): boolean {
  return (
    event.type === 'threw' || event.type === 'copyFailed' || (event.type === 'scheduled' && event.mayBeWorkersFault)
  )
}

export function isAwaitingRetry({ state }: Job): boolean {
  return state === 'backoff' || state === 'due'
}

function isStoring({ state }: Job): boolean {
  return state === 'storingRetry' || state === 'storingFailure'
}

/** Undefined if the event has no effect in the job's state, such as a timer that fires after an acknowledgement. */
function decide(job: Job, event: JobEvent, policy: JobPolicy): Transition | undefined {
  const { state } = job
  if (event.type === 'withdrawn' || state === 'withdrawn') return onWithdrawn(job, event)

  switch (event.type) {
    case 'acquired':
      return state === 'new' ? onAcquired(job, event.dueInMs, policy) : undefined
    case 'scheduled':
      return state === 'ready' || state === 'isolated' || state === 'due' ? onScheduled(job, event, policy) : undefined
    case 'confirmed':
      return state === 'confirming' ? to(job, 'running', { type: 'run' }) : undefined
    case 'settled':
      return to(job, 'gone', { type: 'acknowledge', verdict: event.verdict })
    case 'threw':
      return hasHandler(job) ? onThrew(job, event.isPermanent, policy) : undefined
    case 'postponed':
      return hasHandler(job) ? onPostponed(job, event.delayMs) : undefined
    case 'interrupted':
      if (state === 'lost') return enqueue(job, 'due', policy)
      return hasHandler(job) ? to(job, 'held') : undefined
    case 'released':
      if (isStoring(job)) return undefined
      if (!event.isLastDelivery) return to(job, 'releasing', { type: 'wait', delayMs: event.delayMs })
      return policy.hasBrokerDeadLetters && !policy.hasDeadLetterTopic
        ? to(job, 'gone', { type: 'release' })
        : fail(job)
    case 'abandoned':
      return event.isLastDelivery ? fail(job) : to(job, 'gone', { type: 'release' })
    case 'kept':
      return hasHandler(job) || state === 'confirming' ? to(job, 'held') : undefined
    case 'copied':
      return isStoring(job) ? to(job, 'gone', { type: 'acknowledge', verdict: 'accept' }) : undefined
    case 'copyFailed':
      if (state === 'storingRetry') {
        return to(job, 'backoff', { type: 'wait', delayMs: job.postponedMs ?? policy.backoffMs(job.attempts) })
      }
      return isStoring(job) ? to(job, 'failureUnstored', { type: 'wait', delayMs: STORE_AGAIN_MS }) : undefined
    case 'timerFired':
      if (state === 'backoff') return enqueue(job, 'due', policy)
      if (state === 'failureUnstored') return fail(job)
      return state === 'releasing' ? to(job, 'gone', { type: 'release' }) : undefined
    case 'lockLost':
      if (state === 'running') return to(job, 'lost', { type: 'abort', cause: 'lockLost' })
      return hasHandler(job) || isStoring(job) ? undefined : to(job, 'gone', { type: 'requeue' })
    case 'graceEnded':
      return state === 'running' ? to(job, 'cancelled', { type: 'abort', cause: 'shutdown' }) : undefined
    case 'evicted':
      if (event.isLastDelivery) return isStoring(job) ? undefined : fail(job)
      return to(job, 'gone', { type: state === 'releasing' ? 'release' : 'requeue' })
  }
}

/** A cancelled job keeps its lock, and so its place in the limits, until its handler has ended in any way. */
function onWithdrawn(job: Job, { type }: JobEvent): Transition | undefined {
  const accepted = to(job, 'gone', { type: 'acknowledge', verdict: 'accept' })
  if (job.state !== 'withdrawn')
    return hasHandler(job) ? to(job, 'withdrawn', { type: 'abort', cause: 'withdrawn' }) : accepted
  return type === 'withdrawn' || type === 'lockLost' || type === 'graceEnded' ? undefined : accepted
}

function onAcquired(stored: Job, dueInMs: number, policy: JobPolicy): Transition {
  // A deployment may have lowered the limit. The job was promised another attempt, which becomes its last.
  const job = stored.attempts >= policy.attemptsMax ? { ...stored, attempts: policy.attemptsMax - 1 } : stored
  return dueInMs > 0 ? to(job, 'backoff', { type: 'wait', delayMs: dueInMs }) : enqueue(job, 'ready', policy)
}

function onScheduled(job: Job, event: Extract<JobEvent, { type: 'scheduled' }>, policy: JobPolicy): Transition {
  if (job.crashes >= policy.crashesMax) return fail(job)

  const confirm = (offer: Offer) => to(job, 'confirming', { type: 'confirm', offer })
  const mayOffer = event.mayBeWorkersFault && job.attempts > 0
  if (mayOffer && job.attempts + 1 >= policy.attemptsMax) return confirm('lastAttempt')
  if (job.state === 'due') return confirm(mayOffer ? 'retry' : 'none')
  return job.state === 'ready' && event.isLockHeld ? to(job, 'running', { type: 'run' }) : confirm('none')
}

function onThrew(job: Job, isPermanent: boolean, policy: JobPolicy): Transition {
  // The worker has aborted the handler, so the error is not the job's fault and uses no attempt.
  if (job.state === 'lost') return enqueue(job, 'due', policy)
  if (job.state === 'cancelled' && !isPermanent) return to(job, 'held')

  // The process has survived a complete attempt, so the job is not a poison job.
  const failed = { ...job, attempts: job.attempts + 1, crashes: 0 }
  if (isPermanent || failed.attempts >= policy.attemptsMax) {
    return policy.hasDeadLetterTopic ? fail(failed) : to(failed, 'held', { type: 'stopWorker' })
  }

  const delayMs = policy.backoffMs(failed.attempts)
  if (policy.storesRetries) return to(failed, 'storingRetry', { type: 'storeRetry', delayMs })
  return to(failed, 'backoff', { type: 'wait', delayMs }, { type: 'reportRetry' })
}

/** The delay counts even if the worker has aborted the handler, because the called service has asked for it. */
function onPostponed({ attempts }: Job, delayMs: number): Transition {
  const job: Job = { state: 'storingRetry', attempts, crashes: 0, postponedMs: delayMs }
  return { job, effects: [{ type: 'storeRetry', delayMs }] }
}

function enqueue(job: Job, state: 'ready' | 'due', policy: JobPolicy): Transition {
  return to(job, job.crashes >= policy.crashesToIsolate ? 'isolated' : state, { type: 'enqueue' })
}

function fail(job: Job): Transition {
  return to(job, 'storingFailure', { type: 'storeFailure' })
}

function to({ attempts, crashes }: Job, state: JobState, ...effects: JobEffect[]): Transition {
  return { job: { state, attempts, crashes }, effects }
}
