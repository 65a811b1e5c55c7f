import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { encodeBatch } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { checkChunk, chunkExtent, divide } from '../../../packages/node/broker/src/remote/read/chunk-layout.ts'
import { restoreReplica } from '../../../packages/node/broker/src/remote/read/restore-replica.ts'
import { resumeLeader } from '../../../packages/node/broker/src/remote/read/resume-leader.ts'
import type { SegmentChunks } from '../../../packages/node/broker/src/remote/read/segment-chunks.ts'
import { createSegment } from '../../../packages/node/remote/test/support.ts'

const segment = createSegment(createPrng(1), { state: 'COPY_SEGMENT_FINISHED', sizeInBytes: 1_000 })
/** Version 1, its checksum, and no producers. */
const NO_PRODUCERS = Buffer.from('000148674bc700000000', 'hex')
const usual = {
  leaderEpoch: Buffer.from('0\n1\n0 100\n'),
  producerSnapshot: NO_PRODUCERS,
  leaderEnd: { epoch: 0, endOffset: 200 },
  meanwhile: {}
}

function prepare(changes: Partial<typeof usual> = {}) {
  const given = { ...usual, ...changes }
  const starts: number[] = []
  const partition = {
    leaderEpoch: 0,
    log: { config: { tier: {} }, logEndOffset: 0, localLogStartOffset: 0 },
    truncateFullyAndStartAt: (offset: number) => starts.push(offset)
  }
  const services = {
    metadata: { catchUp: async () => ({ segments: () => [segment], newest: segment }) },
    config: new Map(),
    world: { clock: { monotonicMs: () => 0 }, logger: { log() {} }, disk: { exists: async () => false } }
  }
  const chunks = {
    async fetchIndex(_: unknown, type: 'leaderEpoch' | 'producerSnapshot') {
      Object.assign(partition, given.meanwhile)
      return given[type]
    }
  }
  const leader = { logStartOffset: 0, listOffset: async () => 200, endOffsetForEpoch: async () => given.leaderEnd }
  type Given = Parameters<typeof resumeLeader>
  return {
    starts,
    services: partial<Given[0]>(services),
    chunks: partial<SegmentChunks>(chunks),
    partition: partial<Given[2]>(partition),
    leader
  }
}

test("a follower gives up its log only for an intact segment of its leader's history, in the same epoch", async () => {
  const rows: [Partial<typeof usual>, RegExp][] = [
    [{}, /^200$/],
    [{ meanwhile: { leaderEpoch: 1 } }, /^$/],
    [{ meanwhile: { isLeader: true } }, /^$/],
    [{ producerSnapshot: Buffer.alloc(10) }, /producer snapshot .* is damaged/],
    [{ leaderEpoch: Buffer.from('0\n1\n1 100\n') }, /differ from its metadata/],
    [{ leaderEnd: { epoch: 0, endOffset: 199 } }, /no remote segment/],
    [{ leaderEnd: { epoch: -1, endOffset: 200 } }, /no remote segment/]
  ]
  for (const [changes, expected] of rows) {
    const { starts, services, chunks, ...replicas } = prepare(changes)
    assert.match(
      await restoreReplica(services, chunks, replicas, async () => {}).then(() => starts.join(), String),
      expected
    )
  }
})

test('an empty leader does not continue after the segments of its own or a later epoch', async () => {
  const { services, chunks, partition } = prepare()
  await assert.rejects(resumeLeader(services, chunks, partition, new AbortController().signal), /a later leader/)
})

test('an offset index that contradicts its segment is corrupt', () => {
  const batch = encodeBatch({ baseOffset: 150, records: [{ value: 'v' }], timestamp: 1 })
  const read = (offset: number, position = 1_000 - batch.length) => {
    const layout = divide(segment, Buffer.from(Int32Array.of(offset, position).buffer).swap32(), 100)
    return checkChunk(segment, layout, chunkExtent(layout, 1, 0), batch)
  }
  assert.equal(read(50).chunk.baseOffset, 150)
  for (const [offset, position] of [[0], [49], [100], [50, 1_000]])
    assert.throws(() => read(offset, position), { code: 'REMOTE_CORRUPT', message: /its offset index/ })
})
