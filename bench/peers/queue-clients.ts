// Odradek's queue and BullMQ behind one interface. A worker runs 10 jobs at once, and finished jobs are not kept.
import { createRequire } from 'node:module'
import { join } from 'node:path'
import type { Kafka } from '@odradek/queue'
import type { Order } from './orders.ts'
import type { Redis } from './redis.ts'

export interface AddOptions {
  readonly id?: string
  readonly delayMs?: number
  /** BullMQ's groups are a paid feature, so its priorities stand in for them. */
  readonly tenant?: number
}

export interface Queue {
  add(order: Order, options: AddOptions): Promise<unknown>
  /** A priority is from 1 to 9, and the highest runs first. */
  addMany(orders: Order[], pickPriority?: (index: number) => number): Promise<unknown>
  work(handle: (order: Order) => Promise<void>): unknown
  /** Also stops the workers. */
  close(): Promise<unknown>
}

interface Closable {
  close(): Promise<void>
}

interface BullMq {
  Queue: new (
    name: string,
    options: object
  ) => Closable & {
    add(name: string, data: Order, options: object): Promise<unknown>
    addBulk(jobs: object[]): Promise<unknown>
  }
  Worker: new (name: string, handle: (job: { data: Order }) => Promise<void>, options: object) => Closable
}

const concurrency = 10
const attempts = 12

export function openOdradek(name: string, kafka: Kafka): Queue {
  const queue = kafka.queue<Order>(name)
  const recommended = { backoff: { initialMs: 5000, maxMs: 3_600_000 }, timeoutMs: 20_000 }
  return {
    add: (order, { id, delayMs, tenant }) =>
      queue.add(order, { id, delayMs, group: tenant ? `tenant-${tenant}` : undefined }),
    addMany: (orders, pickPriority) =>
      queue.addMany(orders.map((value, at) => (pickPriority ? { value, priority: pickPriority(at) } : { value }))),
    work: (handle) => queue.work((job) => handle(job.value), { concurrency, attempts, ...recommended }),
    close: () => kafka.close()
  }
}

export function openBullMq(name: string, { port, clientFolder }: Redis): Queue {
  const { Queue, Worker }: BullMq = createRequire(join(clientFolder, 'package.json'))('bullmq')
  const connection = { host: '127.0.0.1', port }
  const queue = new Queue(name, { connection, defaultJobOptions: { removeOnComplete: true, attempts } })
  const opened: Closable[] = [queue]
  return {
    add: (order, { id, delayMs, tenant }) => queue.add('job', order, { jobId: id, delay: delayMs, priority: tenant }),
    addMany: (orders, pickPriority) =>
      queue.addBulk(
        orders.map((data, at) => ({ name: 'job', data, opts: pickPriority && { priority: 10 - pickPriority(at) } }))
      ),
    work: (handle) => opened.push(new Worker(name, (job) => handle(job.data), { connection, concurrency })),
    close: () => Promise.all(opened.map((each) => each.close()))
  }
}
