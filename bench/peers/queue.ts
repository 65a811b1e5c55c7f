// The queue rows of bench/peers.ts. Neither party waits for the disk.
import assert from 'node:assert/strict'
import { setImmediate } from 'node:timers/promises'
import { load, loadModule, measureBacklog, measureCalls, measureWithServer } from './meter.ts'
import { pickOrder } from './orders.ts'
import { openBullMq, openOdradek } from './queue-clients.ts'

const { id, party, redis, brokers } = load
const queue =
  party.name === 'BullMQ' && redis !== undefined
    ? openBullMq(id, redis)
    : openOdradek(id, new (loadModule<typeof import('odradek')>('odradek').Kafka)({ brokers }))

async function addBacklog(records: number, pickPriority?: (index: number) => number): Promise<void> {
  for (let added = 0; added < records; added += 500) {
    const orders = Array.from({ length: Math.min(500, records - added) }, (_, at) => pickOrder(added + at))
    await queue.addMany(orders, pickPriority)
  }
}

if (load.row === 'priority') {
  let round = { left: 0, added: Promise.withResolvers<void>(), finished: Promise.withResolvers<void>() }
  void queue.work(async (order) => {
    assert.ok(order.items.length > 0)
    // The handlers wait until the backlog is complete, so that the server has to order all of it.
    await round.added.promise
    await setImmediate()
    if (--round.left === 0) round.finished.resolve()
  })
  await measureWithServer(Number(party.name === 'BullMQ' ? redis?.pid : load.brokerPid), async (records) => {
    round = { left: records, added: Promise.withResolvers(), finished: Promise.withResolvers() }
    await addBacklog(records, (index) => 1 + (index % 9))
    round.added.resolve()
    await round.finished.promise
  })
} else if (load.row === 'process') {
  await addBacklog(load.records)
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
