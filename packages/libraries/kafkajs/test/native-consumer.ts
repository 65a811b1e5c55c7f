// A consumer of kafkajs whose polls and rebalances a test decides. It gets the partitions 0 and 1 of the topic `a`.
import type { TestContext } from 'node:test'
import type { RebalanceListener, TopicPartition } from '@odradek/client'
import type { ConsumerConfig, ConsumerRunConfig } from '../src/index.ts'
import { type Code, failure, overNative } from './native-clients.ts'

export const ASSIGNED = [0, 1].map((partition) => ({ topic: 'a', partition }))
type Position = TopicPartition & { offset: number }

export async function subscribed(t: TestContext, config: Partial<ConsumerConfig> = {}, fromBeginning = true) {
  let listener: Required<RebalanceListener>
  let poll = Promise.withResolvers<object>()
  const paused = new Set<number>()
  const [commits, seeks, crashes]: string[][] = [[], [], []]
  const fixture = overNative(
    t,
    {
      subscribe(_: unknown, given: typeof listener) {
        listener = given
        void Promise.resolve(listener.onAssigned(ASSIGNED)).catch(() => {})
      },
      poll({ signal }: { signal: AbortSignal }) {
        poll = Promise.withResolvers()
        signal.onabort = poll.reject
        return poll.promise
      },
      consumedOffsets: () => [],
      pause: ([{ partition }]: TopicPartition[]) => paused.add(partition),
      resume: ([{ partition }]: TopicPartition[]) => paused.delete(partition),
      seek: ({ partition }: TopicPartition, to: number | { offset: number }) =>
        seeks.push(`${partition}@${typeof to === 'number' ? to : to.offset}`),
      seekToBeginning: (list: TopicPartition[]) => seeks.push(`${list.map(({ partition }) => partition)}@beginning`),
      seekToEnd: ([{ partition }]: TopicPartition[]) => seeks.push(`${partition}@end`),
      commitSync: async (list: Position[]) =>
        commits.push(list.map(({ partition, offset }) => `${partition}@${offset}`).join()),
      currentLag: () => 0,
      assignment: () => ASSIGNED,
      groupMetadata: () => ({ memberId: 'm', generationId: 1 }),
      metrics: () => [],
      close: () => listener?.onRevoked(ASSIGNED)
    },
    { retry: { retries: 1, initialRetryTime: 100, factor: 0 } }
  )
  const consumer = fixture.kafka.consumer({ groupId: 'g', ...config })
  consumer.on(consumer.events.CRASH, ({ payload }) => void crashes.push(`${payload.error.name} ${payload.restart}`))
  await consumer.subscribe({ topic: 'a', fromBeginning })
  return {
    ...fixture,
    consumer,
    paused,
    commits,
    seeks,
    crashes,
    notify: async (event: keyof RebalanceListener) => listener[event](ASSIGNED),
    /** Ends the waiting poll with these offsets, by partition. */
    deliver(offsets: Record<number, number[]>, skipped: object[] = []) {
      const partitions = ASSIGNED.filter(({ partition }) => partition in offsets)
      poll.resolve({
        partitions,
        skipped,
        records: ({ partition }: TopicPartition) => offsets[partition].map((offset) => ({ offset, headers: [] }))
      })
      return fixture.advance()
    },
    failPoll(code: Code) {
      poll.reject(failure(code))
      return fixture.advance()
    }
  }
}

/** Each call of eachMessage lasts until `finish`, which ends the oldest one. */
export async function running(t: TestContext, config: ConsumerRunConfig = {}, fromBeginning = true) {
  const fixture = await subscribed(t, {}, fromBeginning)
  const handled: string[] = []
  const ends: ((error: unknown) => void)[] = []
  await fixture.consumer.run({
    async eachMessage({ partition, message }) {
      handled.push(`${partition}@${message.offset}`)
      const error = await new Promise((resolve) => ends.push(resolve))
      if (error !== undefined) throw error
    },
    ...config
  })
  const finish = (error?: unknown) => {
    ends.shift()?.(error)
    return fixture.advance()
  }
  return { ...fixture, handled, finish }
}
