import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { type Disk, type DiskFile, sleep, type Timers, WRITTEN } from '@odradek/world'
import { LogWriter } from '../../src/log/log-writer.ts'
import { FilePool, LogFile } from '../../src/segment/file-pool.ts'
import type { Segment } from '../../src/segment/segment.ts'

/** A letter is one byte and one offset, and a write takes 10 ms. */
function openWriter() {
  const world = new VirtualWorld()
  const events: unknown[] = []
  const write = (position: number, buffers: Buffer[]) => {
    events.push(`${buffers.join('')} at ${position}`)
    return sleep(world, 10)
  }
  const segment = partial<Segment>({ file: { isCreated: true, write } })
  const owner = {
    beforeFirstWrite: () => undefined,
    onChunkWritten: (end: number) => events.push(end),
    onWriteFailed() {}
  }
  const writer = new LogWriter(world.timers, owner, 0)
  const add = (letter: string, offset: number) => {
    writer.enqueue(segment, offset, Buffer.from(letter), offset + 1)
    return world.advance(1)
  }
  return { world, events, writer, add }
}

test('work between two writes waits for the first, and the second follows even its failure', async () => {
  const { world, events, writer, add } = openWriter()
  await add('a', 0)
  const work = async () => {
    events.push('begins')
    await sleep(world, 30)
    events.push('ends')
    throw new Error('refused')
  }
  const failing = assert.rejects(writer.between(work), /refused/)
  await add('b', 1)
  await world.advance(20)
  await add('c', 2)
  await world.advance(100)
  await failing
  assert.deepEqual(events, ['a at 0', 1, 'begins', 'ends', 'bc at 1', 3])
})

test('a stop waits for the write in flight, whose records count, and drops the later ones for good', async () => {
  const { world, events, writer, add } = openWriter()
  await add('a', 0)
  await add('b', 1)
  const waits = Promise.allSettled([1, 2].map((offset) => writer.whenWritten(offset)))
  void writer.stop(new Error('stopped')).then(() => events.push('stopped'))
  await world.advance(100)
  assert.deepEqual(
    (await waits).map(({ status }) => status),
    ['fulfilled', 'rejected']
  )
  writer.restart(0)
  void writer.whenWritten(1).then(() => events.push('written'))
  await add('c', 0)
  await world.advance(100)
  assert.deepEqual(events, ['a at 0', 1, 'stopped', 'c at 0', 1, 'written'])
})

test('a write that completes within its call is reported in the same step, and before that of the next segment', async () => {
  const pool = new FilePool(partial<Disk>({ open: async () => partial<DiskFile>({ write: () => WRITTEN }) }))
  const files = ['/log/0', '/log/2'].map((path) => new LogFile(pool, path, true))
  for (const file of files) await file.create()
  const [first, second] = files.map((file) => partial<Segment>({ file }))

  const steps: (() => void)[] = []
  const reported: number[] = []
  const owner = {
    beforeFirstWrite: () => undefined,
    onChunkWritten: (end: number) => reported.push(end),
    onWriteFailed: assert.ifError
  }
  const writer = new LogWriter(partial<Timers>({ defer: (step: () => void) => void steps.push(step) }), owner, 0)
  writer.enqueue(first, 0, Buffer.from('a'), 1)
  writer.enqueue(first, 1, Buffer.from('b'), 2)
  writer.enqueue(second, 0, Buffer.from('c'), 3)
  assert.equal(steps.length, 1)

  steps[0]()
  assert.deepEqual(reported, [2])
  assert.equal(files[0].isBusy, false)
  await writer.whenWritten(3)
  assert.deepEqual(reported, [2, 3])
})
