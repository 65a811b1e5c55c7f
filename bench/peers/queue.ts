// The queue rows of bench/peers.ts. Neither party waits for the disk.
import assert from 'node:assert/strict'
import { setImmediate } from 'node:timers/promises'
import { load, loadModule, measureBacklog, measureCalls } from './meter.ts'
import { pickOrder } from './orders.ts'
import { openBullMq, openOdradek } from './queue-clients.ts'

const { id, party, redis, brokers } = load
const queue =
  party.name === 'BullMQ' && redis !== undefined
    ? openBullMq(id, redis)
    : openOdradek(id, new (loadModule<typeof import('odradek')>('odradek').Kafka)({ brokers }))

if (load.row === 'process') {
  for (let added = 0; added < load.records; added += 500) {
    await queue.addMany(Array.from({ length: 500 }, (_, at) => pickOrder(added + at)))
  }
  const count = measureBacklog()
  await queue.work(async (order) => {
    assert.ok(order.items.length > 0)
    await setImmediate()
    count()
  })
} else {
  const callers = load.row === 'add-concurrent' ? 50 : 1
  const isDelayed = load.row === 'add-delayed'
  await measureCalls({ callers, recordsPerCall: 1 }, (index) =>
    queue.add(pickOrder(index), isDelayed ? 500 + ((index * 7919) % 1000) : undefined)
  )
}
