// The worker of the queues' rows.
import assert from 'node:assert/strict'
import { setImmediate } from 'node:timers/promises'
import { repeatCalls } from '../calls.ts'
import { pickOrder } from './orders.ts'
import { type AddOptions, openBullMq, openOdradek, type Queue } from './queue-clients.ts'
import { load, loadModule, type Outcome, serve } from './worker.ts'

type Steps = AsyncGenerator<Outcome | undefined, void>

const CALLERS = 50
const { redis, brokers, records } = load

function open(name: string): Queue {
  if (redis !== undefined) return openBullMq(name, redis)
  return openOdradek(name, new (loadModule<typeof import('odradek')>('odradek').Kafka)({ brokers }))
}

const OPTIONS: Record<string, (index: number) => AddOptions> = {
  'add-id': (index) => ({ id: `order-${index}` }),
  'add-group': (index) => ({ tenant: 1 + (index % 100) }),
  // No job becomes due, because BullMQ would leave that work to a worker.
  'add-delayed': (index) => ({ delayMs: 3_600_000 + index })
}
const queues = new Map<string, Queue>()
let addCount = 0

async function* addJobs(name: string): Steps {
  const queue = queues.getOrInsertComputed(name, open)
  const createOptions = OPTIONS[name] ?? (() => ({}))
  const add = () => queue.add(pickOrder(++addCount), createOptions(addCount))
  await add()
  if (name in OPTIONS) await repeatCalls({ callers: CALLERS, calls: 1000 }, add)
  yield
  yield await repeatCalls({ callers: name === 'add-concurrent' ? CALLERS : 1, ms: 250 }, add)
}

async function addBacklog(queue: Queue, pickPriority?: (index: number) => number): Promise<void> {
  for (let added = 0; added < records; added += 500) {
    const orders = Array.from({ length: Math.min(500, records - added) }, (_, at) => pickOrder(added + at))
    await queue.addMany(orders, pickPriority)
  }
}

/** Starts the workers, and returns a function that resolves when they have handled that many jobs. */
function startWork(queue: Queue, gate?: { readonly after: number; readonly opened: Promise<void> }) {
  let count = 0
  let goal = { count: 0, resolve: () => {} }
  queue.work(async (order) => {
    assert.ok(order.items.length > 0)
    await (gate !== undefined && count >= gate.after ? gate.opened : undefined)
    await setImmediate()
    if (++count === goal.count) goal.resolve()
  })
  return (wanted: number) =>
    new Promise<void>((resolve) => {
      goal = { count: wanted, resolve }
      if (count >= wanted) resolve()
    })
}

/** Leaves out the first sixth, in which the workers start, and the last, which they may have prefetched. */
async function* workOffBacklog(queue: Queue): Steps {
  const [first, last] = [Math.ceil(records / 6), Math.floor((records * 5) / 6)]
  const { promise: opened, resolve: openGate } = Promise.withResolvers<void>()
  await addBacklog(queue)
  const whenHandled = startWork(queue, { after: first, opened })
  await whenHandled(first)
  yield

  const startMs = performance.now()
  openGate()
  await whenHandled(last)
  yield { count: last - first, seconds: (performance.now() - startMs) / 1000 }
  await whenHandled(records)
}

await serve(async function* (name, id) {
  if (name.startsWith('add')) return yield* addJobs(name)

  const queue = open(id)
  if (name === 'work') yield* workOffBacklog(queue)
  else {
    yield
    await addBacklog(queue, name === 'priority' ? (index) => 1 + (index % 9) : undefined)
    await startWork(queue)(records)
    yield { count: records }
  }
  await queue.close()
})
