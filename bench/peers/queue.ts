// The queue rows of bench/peers.ts. Neither party waits for the disk.
import assert from 'node:assert/strict'
import { setImmediate } from 'node:timers/promises'
import { load, loadModule, measureBacklog, measureCalls, measureCallsWithServer, measureWithServer } from './meter.ts'
import { pickOrder } from './orders.ts'
import { openBullMq, openOdradek } from './queue-clients.ts'

const { id, party, redis, brokers } = load
const queue =
  party.name === 'BullMQ' && redis !== undefined
    ? openBullMq(id, redis)
    : openOdradek(id, new (loadModule<typeof import('odradek')>('odradek').Kafka)({ brokers }))

async function addBacklog(records: number): Promise<void> {
  const pickPriority = load.row === 'priority' ? (index: number) => 1 + (index % 9) : undefined
  for (let added = 0; added < records; added += 500) {
    const orders = Array.from({ length: Math.min(500, records - added) }, (_, at) => pickOrder(added + at))
    await queue.addMany(orders, pickPriority)
  }
}

async function processBacklog(count: () => void): Promise<void> {
  await queue.work(async (order) => {
    assert.ok(order.items.length > 0)
    await setImmediate()
    count()
  })
}

if (load.serverPid !== undefined && load.row.startsWith('add')) {
  // No job becomes due, because BullMQ would leave that work to a worker.
  const delayMs = load.row === 'add-delayed' ? 3_600_000 : undefined
  await measureCallsWithServer(load.serverPid, (index) => queue.add(pickOrder(index), delayMs && delayMs + index))
} else if (load.serverPid !== undefined) {
  await processBacklog(await measureWithServer(load.serverPid, addBacklog))
} else if (load.row === 'process') {
  await addBacklog(load.records)
  await processBacklog(measureBacklog())
} else {
  await measureCalls({ callers: 50, recordsPerCall: 1 }, (index) => queue.add(pickOrder(index)))
}
