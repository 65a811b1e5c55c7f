// A queue's worker, and a plain share consumer.
import type { Dice } from '../dice.ts'
import { DAY, HOUR, SECOND } from '../scenario.ts'
import { type CommonPlan, GROUP_ID, type Member } from './member.ts'

export interface QueuePlan extends CommonPlan {
  readonly kind: 'queue'
  readonly concurrency?: number
  readonly timeoutMs?: number
  readonly hasSchedule?: boolean
  /** If it is set, jobs have ids. */
  readonly ifPending?: 'keep' | 'replace'
  /** The delay of half of the jobs. */
  readonly delayMs?: number
  /** The first three jobs of each write get tickets. */
  readonly hasResults?: boolean
}

export interface SharePlan extends CommonPlan {
  readonly kind: 'share'
  readonly concurrency?: number
}

export function chooseQueue(dice: Dice): Partial<QueuePlan> {
  return {
    ...dice.maybe(0.4, { failure: 'once' }, { failure: 'always' }, { failure: 'hangs', timeoutMs: 5 * SECOND }),
    ...dice.some(0.5, { ifPending: ['keep', 'replace'] }),
    ...dice.some(0.3, {
      concurrency: [10],
      settings: [{ keepRetries: true }],
      hasSchedule: [true],
      delayMs: [5 * SECOND, HOUR],
      hasResults: [true]
    })
  }
}

export const chooseShare = (dice: Dice): Partial<SharePlan> =>
  dice.some(0.4, { concurrency: [10], failure: ['once', 'always'] })

export const openResultQueue = (kafka: Member['kafka']) =>
  kafka.queue<string>('jobs', { results: { retentionMs: 365 * DAY } })

export async function runQueue(plan: QueuePlan, member: Member): Promise<void> {
  const { kafka, signal, handle, recorder, ledger, controls } = member
  const { concurrency, timeoutMs } = plan
  const queue = plan.hasResults ? openResultQueue(kafka) : kafka.queue<string>('jobs')
  controls.inspect = async () => {
    const { waiting, active, delayed, failed } = await queue.counts()
    for (const [name, count] of Object.entries({ delayed, failed })) recorder.raise(`result: ${name} jobs`, count)
    // A faster worker leaves fewer waiting jobs, which is worse only if the others have not run.
    recorder.raise('lag in jobs', waiting)
    recorder.raise('missing from the counts', ledger.listUnhandled().length - waiting - active - delayed - failed)
    for (const [id, ticket] of ledger.tickets) {
      const { state } = await openResultQueue(kafka).status(ticket)
      // The workers are still running, so a handled job may not have stored its result yet.
      const wrongStates = ledger.handledCounts.has(id) ? ['removed', 'expired', 'unknown'] : ['completed']
      if (wrongStates.includes(state)) recorder.add('wrong states of tickets')
    }
  }

  if (plan.hasSchedule) await queue.schedule('hourly', 'tick', { everyMs: HOUR })
  await queue.work(
    ({ value }, attempt) => (value === 'tick' ? recorder.add('result: scheduled runs') : handle(value, attempt.signal)),
    { signal, concurrency, timeoutMs, attempts: 3, ...plan.runOptions, ...plan.settings }
  )
}

export async function runShare(plan: SharePlan, { kafka, signal, handle, release }: Member): Promise<void> {
  const { concurrency, settings } = plan
  const options = { signal, concurrency, retry: release.client().backoff(2), deadLetter: 'dead' }
  await kafka.shareConsumer({ groupId: GROUP_ID, ...settings }).run(['a', 'b'], ({ value }) => handle(value), options)
}
