// A queue's worker, and a plain share consumer.
import type { Dice } from '../dice.ts'
import { HOUR, SECOND } from '../scenario.ts'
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
      delayMs: [5 * SECOND, HOUR]
    })
  }
}

export const chooseShare = (dice: Dice): Partial<SharePlan> =>
  dice.some(0.4, { concurrency: [10], failure: ['once', 'always'] })

export async function runQueue(plan: QueuePlan, { kafka, signal, handle, recorder, controls }: Member): Promise<void> {
  const { concurrency, timeoutMs } = plan
  const queue = kafka.queue<string>('jobs')
  controls.inspect = async () => {
    const { waiting, delayed, failed } = await queue.counts()
    for (const [name, count] of Object.entries({ waiting, delayed, failed }))
      recorder.raise(`result: ${name} jobs`, count ?? 0)
  }

  if (plan.hasSchedule) await queue.schedule('hourly', 'tick', { everyMs: HOUR })
  await queue.work(
    ({ value }, attempt) => (value === 'tick' ? recorder.add('result: scheduled runs') : handle(value, attempt.signal)),
    { signal, concurrency, timeoutMs, attempts: 3, ...plan.runOptions, ...plan.settings }
  )
}

export async function runShare({ concurrency }: SharePlan, { kafka, signal, handle, release }: Member): Promise<void> {
  const options = { signal, concurrency, retry: release.client().backoff(2), deadLetter: 'dead' }
  await kafka.shareConsumer({ groupId: GROUP_ID }).run(['a', 'b'], ({ value }) => handle(value), options)
}
