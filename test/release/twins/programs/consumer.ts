// The native consumer, in each documented style.
import type { Consumer, ConsumerRecord, RebalanceListener, TopicPartition } from '@odradek/client'
import type { Dice } from '../dice.ts'
import { MINUTE, SECOND } from '../scenario.ts'
import { chooseConsumerSettings } from '../settings.ts'
import { type CommonPlan, GROUP_ID, type Member, whenAborted } from './member.ts'

export interface ConsumerPlan extends CommonPlan {
  readonly kind: 'consumer'
  readonly style?: keyof typeof STYLES
  /** Default: automatic commits. */
  readonly commit?: 'sync' | 'async' | 'explicit' | 'seldom' | 'never'
  readonly seek?: 'beginning' | 'end' | 'stored' | 'time'
  readonly retry?: 'backoff' | 'topics'
  readonly timeoutMs?: number
  /** Pauses its partitions while it works. In a loop, it can also poll meanwhile, to stay in the group. */
  readonly whileWorking?: 'pause' | 'poll'
  readonly isConcurrent?: boolean
  readonly isStatic?: boolean
  readonly usesPattern?: boolean
  readonly acksManually?: boolean
  readonly commitsOnRevoke?: boolean
  readonly startsPaused?: boolean
  /** The second member reads another topic. */
  readonly sharesGroup?: boolean
  readonly exitsAfter?: number
}

export function chooseConsumer(dice: Dice): Partial<ConsumerPlan> {
  return {
    style: dice.pick('run', 'run', 'runBatch', 'stream', 'stream', 'poll', 'poll', 'assign', 'assign', 'transaction'),
    commit: dice.maybe(0.5, 'sync', 'async', 'explicit', 'explicit', 'seldom', 'never'),
    ...dice.maybe(
      0.25,
      { failure: 'once' },
      { failure: dice.pick('once', 'always'), retry: 'backoff' },
      { failure: dice.pick('once', 'always'), retry: 'topics' },
      { failure: 'hangs', retry: 'backoff', timeoutMs: 5 * SECOND }
    ),
    ...dice.some(0.25, { whileWorking: ['pause', 'poll'] }),
    ...dice.some(0.15, {
      seek: ['beginning', 'end', 'stored', 'stored', 'time'],
      isConcurrent: [true],
      isStatic: [true],
      usesPattern: [true],
      acksManually: [true],
      commitsOnRevoke: [true]
    }),
    ...dice.some(0.08, { startsPaused: [true], sharesGroup: [true], exitsAfter: [1, 25] }),
    settings: chooseConsumerSettings(dice)
  }
}

type Input = ConsumerRecord<unknown, unknown>

const partitionKey = ({ topic, partition }: TopicPartition) => `${topic}-${partition}`

/** The parts that the styles share. */
class Application {
  readonly plan: ConsumerPlan
  readonly member: Member
  readonly consumer: Consumer
  readonly signal: AbortSignal
  readonly listener: RebalanceListener
  readonly #exit = new AbortController()
  #recordCount = 0
  #commitCount = 0

  constructor(plan: ConsumerPlan, member: Member) {
    this.plan = plan
    this.member = member
    this.signal = AbortSignal.any([member.signal, this.#exit.signal])
    this.consumer = member.kafka.consumer({
      groupId: GROUP_ID,
      enableAutoCommit: plan.commit === undefined && plan.style !== 'transaction',
      ...(plan.isStatic && plan.style !== 'assign' && { groupInstanceId: `member${member.slot}` }),
      ...plan.settings
    })
    const onRevoked = () => this.#commitSync()
    this.listener = {
      onAssigned: (partitions) => this.onAssigned(partitions),
      ...(plan.commitsOnRevoke && plan.commit && { onRevoked, onLost() {} })
    }
  }

  toSubscription(reads = this.plan.reads ?? 'a'): RegExp | string[] {
    if (this.plan.usesPattern) return new RegExp(`^[${reads}]$`)
    return this.plan.sharesGroup && this.member.slot > 0 ? ['b'] : [...reads]
  }

  async onAssigned(partitions: readonly TopicPartition[]): Promise<void> {
    const { consumer, member, plan } = this
    if (partitions.length === 0) return
    if (plan.startsPaused) {
      consumer.pause(partitions)
      member
        .sleep(20 * SECOND)
        .then(member.controls.resume)
        .catch(member.recorder.countError('resume'))
    }

    if (plan.seek === 'beginning') consumer.seekToBeginning(partitions)
    if (plan.seek === 'end') consumer.seekToEnd(partitions)
    const timestamp = member.node.wallMs - 10 * MINUTE
    const found =
      plan.seek === 'time'
        ? await consumer.offsetsForTimes(partitions.map((each) => ({ ...each, timestamp })))
        : undefined
    for (const partition of partitions) {
      const key = partitionKey(partition)
      const offset = plan.seek === 'stored' ? member.ledger.storedOffsets.get(key) : found?.get(key)?.offset
      if (offset !== undefined) consumer.seek(partition, offset)
    }
  }

  async handle(records: readonly Input[], signal?: AbortSignal): Promise<void> {
    const { consumer, member, plan } = this
    const pauses = plan.whileWorking !== undefined && records.length > 0 && consumer.paused().length === 0
    const paused = pauses ? consumer.assignment() : []
    consumer.pause(paused)
    try {
      const ownsLoop = plan.style === 'stream' || plan.style === 'poll' || plan.style === 'assign'
      const polled = pauses && ownsLoop && plan.whileWorking === 'poll' ? (await consumer.poll(0)).toArray() : []
      // A rebalance during that poll can assign partitions that are not paused.
      for (const record of [...records, ...polled]) {
        await member.handle(record.value, signal)
        member.ledger.storedOffsets.set(partitionKey(record), record.offset + 1)
        if (++this.#recordCount === plan.exitsAfter) this.#exit.abort()
      }
    } finally {
      const keys = paused.map(partitionKey)
      if (pauses) consumer.resume(consumer.assignment().filter((each) => keys.includes(partitionKey(each))))
    }
  }

  async commit(records: readonly Input[]): Promise<void> {
    const { commit } = this.plan
    if (records.length === 0) return
    if (commit === 'async') this.consumer.commitAsync()
    if (commit === 'sync' || (commit === 'seldom' && ++this.#commitCount % 10 === 0)) await this.#commitSync()
    if (commit !== 'explicit') return

    const lastRecords = new Map(records.map((record) => [partitionKey(record), record])).values()
    await this.#commitSync(
      [...lastRecords].map(({ topic, partition, offset }) => ({ topic, partition, offset: offset + 1 }))
    )
  }

  async #commitSync(offsets?: (TopicPartition & { offset: number })[]): Promise<void> {
    const committing = offsets === undefined ? this.consumer.commitSync() : this.consumer.commitSync(offsets)
    await committing.catch(this.member.recorder.countError('commit'))
  }
}

function toRunOptions({ plan, member, signal, listener }: Application) {
  const { backoff, retryTopics } = member.release.client()
  const retry = plan.retry === 'topics' ? retryTopics({ delaysMs: [2 * SECOND], create: true }) : backoff(2)
  return {
    signal,
    listener,
    timeoutMs: plan.timeoutMs,
    ...(plan.retry && { retry, deadLetter: 'dead' }),
    ...(plan.isConcurrent && { concurrency: { by: 'key', max: 8 } as const }),
    ...plan.runOptions
  }
}

async function handleAndCommit(app: Application, records: readonly Input[], signal?: AbortSignal): Promise<void> {
  await app.handle(records, signal)
  await app.commit(records)
}

async function pollInLoop(app: Application): Promise<void> {
  while (!app.signal.aborted) {
    const records = await app.consumer.poll({ timeoutMs: SECOND })
    await handleAndCommit(app, records.toArray())
    // No poll follows, so an iteration finishes the records. Otherwise the repeats would depend on which poll is last.
    if (app.signal.aborted) Array.from(records)
  }
}

function subscribe(app: Application): void {
  app.member.controls.resubscribe = (reads) => app.consumer.subscribe(app.toSubscription(reads), app.listener)
  app.consumer.subscribe(app.toSubscription(), app.listener)
}

const STYLES = {
  run: (app: Application): Promise<void> =>
    app.consumer.run(
      app.toSubscription(),
      (record, { signal }) => handleAndCommit(app, [record], signal),
      toRunOptions(app)
    ),

  runBatch: (app: Application): Promise<void> =>
    app.consumer.runBatch(
      app.toSubscription(),
      (records, { signal }) => handleAndCommit(app, records, signal),
      toRunOptions(app)
    ),

  async stream(app: Application): Promise<void> {
    const { consumer, plan, signal, listener } = app
    const options = { signal, listener, ...(plan.acksManually && { ack: 'manual' as const }) }
    for await (const record of consumer.stream(app.toSubscription(), options)) {
      await app.handle([record])
      if (plan.acksManually || plan.commit) record.ack()
      await app.commit([record])
    }
  },

  poll(app: Application): Promise<void> {
    subscribe(app)
    return pollInLoop(app)
  },

  async assign(app: Application): Promise<void> {
    if (app.member.slot > 0) return whenAborted(app.signal)
    const partitions: TopicPartition[] = []
    for (const topic of app.plan.reads ?? 'a')
      for (const { partition } of await app.consumer.partitionsFor(topic)) partitions.push({ topic, partition })
    app.consumer.assign(partitions)
    await app.onAssigned(partitions)
    await pollInLoop(app)
  },

  async transaction(app: Application): Promise<void> {
    const { kafka, handle, slot } = app.member
    subscribe(app)
    while (!app.signal.aborted)
      await kafka.transaction(
        app.consumer,
        async (tx) => {
          for (const { value } of tx.records) {
            await handle(value)
            // A failed send also fails the transaction.
            tx.send('out', { value }).catch(() => {})
          }
        },
        { transactionalId: `member${slot}` }
      )
  }
}

export async function runConsumer(plan: ConsumerPlan, member: Member): Promise<void> {
  const app = new Application(plan, member)
  const { consumer } = app
  member.controls.pause = () => consumer.pause(consumer.assignment().filter((_, index) => index % 3 !== 1))
  member.controls.resume = () => consumer.resume(consumer.paused())
  member.controls.rewind = () => consumer.seekToBeginning()
  await STYLES[plan.style ?? 'run'](app)
}
