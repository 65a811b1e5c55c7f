// A stalled disk: producers are stopped before the memory is full, whether they wait for a response or not.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ProduceRequest, ProduceResponse } from '@odradek/protocol'
import { createMemoryDisk } from '@odradek/world/node'
import { batchOf, createTopic, produce, startBroker } from '../support/test-broker.ts'

const MIB = 1024 * 1024
const BUDGET_BYTES = 8 * MIB
const SENT = 64

/** A disk on which the log of `topic` is written only after `letGo`. */
function stallableDisk(topic: string) {
  const disk = createMemoryDisk()
  let letGo!: () => void
  const gate = new Promise<void>((resolve) => {
    letGo = resolve
  })
  const open = disk.open.bind(disk)
  disk.open = async (path, mode) => {
    const file = await open(path, mode)
    if (!path.includes(`/${topic}-0/`) || !path.endsWith('.log')) return file
    const write = file.write.bind(file)
    file.write = async (position, buffers) => {
      await gate
      return write(position, buffers)
    }
    return file
  }
  return { disk, letGo }
}

for (const { label, acks, timeoutMs } of [
  { label: 'acks 0', acks: 0, timeoutMs: 0 },
  { label: 'acks 1 and no time', acks: 1, timeoutMs: 1 }
]) {
  test(`a stalled disk stops a producer with ${label}, which continues where it was, and no other client`, async () => {
    const { disk, letGo } = stallableDisk('stalled')
    const overrides = { 'queued.max.request.bytes': String(BUDGET_BYTES), 'socket.request.max.bytes': String(2 * MIB) }
    await using broker = await startBroker({ disk, overrides })
    const admin = await broker.connect()
    await createTopic(admin, 'stalled')
    const producer = await broker.connect()
    const records = batchOf('x'.repeat(MIB - 100))
    const topicData = [{ name: 'stalled', partitionData: [{ index: 0, records }] }]
    let responses = 0
    const sending = (async () => {
      for (let i = 0; i < SENT; i++) {
        producer.request(ProduceRequest, 12, { acks, timeoutMs, topicData })
        if (acks !== 0) {
          await producer.response(ProduceResponse, 12)
          responses++
        }
      }
    })()
    sending.catch(() => undefined)
    const log = broker.server.replicas.get('stalled', 0)?.log
    assert.ok(log !== undefined)
    let [before, quietTurns] = [-1, 0]
    // A request times out after a second, so that much time may pass without a record.
    while (quietTurns < 300) {
      await new Promise((resolve) => setTimeout(resolve, 5))
      quietTurns = log.logEndOffset === before ? quietTurns + 1 : 0
      before = log.logEndOffset
    }
    // Clients that do not produce are served meanwhile, also by the controller.
    try {
      for (const name of ['first', 'second', 'third']) await createTopic(admin, name)
    } finally {
      letGo()
    }
    assert.ok(
      before >= 4 && before <= 2 + (2 * BUDGET_BYTES) / MIB,
      `${before} MiB were taken, ${responses} answers given`
    )
    await sending
    while (log.logEndOffset < SENT) await new Promise((resolve) => setTimeout(resolve, 5))
    assert.equal((await produce(admin, 'stalled', batchOf('last'))).baseOffset, SENT)
  })
}
