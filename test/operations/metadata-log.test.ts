// `odradek cluster events` replays a metadata log without gaps, or fails.
// Runs alone, because it replaces imports.
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { ErrorCode, encodeBatch, type RecordBatch } from '@odradek/protocol'
import { importWith } from './fake/imports.ts'

/** An event is the content of the snapshot, and the offset of a batch after it. */
class ClusterHistory {
  readonly #base: string
  nextOffset: number
  constructor(snapshot?: { id: { offset: number }; bytes: Buffer }) {
    this.#base = String(snapshot?.bytes ?? '')
    this.nextOffset = snapshot?.id.offset ?? 0
  }
  replay({ lastOffset }: RecordBatch): string[] {
    if (lastOffset < this.nextOffset) return []
    this.nextOffset = lastOffset + 1
    return [this.#base + lastOffset]
  }
}

let controller: object
const { eventsAtController, eventsInDirectory } = await importWith('odradek/src/commands/support/metadata-log.ts', {
  '@odradek/metadata': { ClusterHistory },
  '@odradek/client/admin': { openCluster: () => controller }
})

/** Each batch has an epoch of its own, which is its next offset. */
const batches = (...offsets: number[]) =>
  Buffer.concat(
    offsets.map((baseOffset) =>
      encodeBatch({
        baseOffset,
        partitionLeaderEpoch: baseOffset + 1,
        timestamp: 0,
        records: [{ value: Buffer.of(0) }]
      })
    )
  )

interface Asked {
  currentLeaderEpoch: number
  fetchOffset: number
  lastFetchedEpoch: number
  position: number
  snapshotId?: { endOffset: number; epoch: number }
}

/** The newest snapshot is at 4, and the high watermark at 5. A response has two batches, or two bytes of a snapshot. */
async function read(logStartOffset: number, snapshots: Record<number, string>, fault = { at: -1, top: {}, inner: {} }) {
  let [calls, isClosed] = [0, false]
  const respond = ({ fetchOffset, lastFetchedEpoch, snapshotId, position, currentLeaderEpoch }: Asked) => {
    assert.deepEqual([currentLeaderEpoch, lastFetchedEpoch, calls < 20], [9, fetchOffset, true])
    if (fetchOffset < logStartOffset) return { snapshotId: { endOffset: 4, epoch: 4 }, logStartOffset }
    if (snapshotId === undefined)
      return { snapshotId: { endOffset: -1 }, records: batches(fetchOffset, fetchOffset + 1) }
    const text = snapshotId.epoch === snapshotId.endOffset ? snapshots[snapshotId.endOffset] : undefined
    if (text === undefined) return { errorCode: ErrorCode.SNAPSHOT_NOT_FOUND }
    return { size: text.length, unalignedRecords: Buffer.from(text.slice(position, position + 2)) }
  }
  controller = {
    close: () => (isClosed = true),
    async call(_target: unknown, _request: unknown, _response: unknown, body: { topics: { partitions: Asked[] }[] }) {
      const isFaulty = calls++ === fault.at
      const topics = [
        { partitions: [{ errorCode: 0, ...respond(body.topics[0].partitions[0]), ...(isFaulty && fault.inner) }] }
      ]
      return { errorCode: 0, topics, responses: topics, ...(isFaulty && fault.top) }
    }
  }
  const events = eventsAtController({ quorum: { leaderEpoch: 9, highWatermark: 5 } })
  return String(await Array.fromAsync(events).finally(() => assert.ok(isClosed)))
}

test('a controller is read from its oldest snapshot up to the high watermark', async () => {
  assert.equal(await read(0, { 4: 'new' }), '0,1,2,3,4')
  assert.equal(await read(2, { 2: 'old', 4: 'new' }), 'old2,old3,old4')
  assert.equal(await read(2, { 4: 'new' }), 'new4')
  await assert.rejects(read(2, {}), /snapshot at offset 4 is gone/)
})

test('an error in any response, or a response without new records, ends the reading', async () => {
  const error = { errorCode: ErrorCode.FENCED_LEADER_EPOCH }
  for (const at of [0, 1, 2, 3])
    for (const [top, inner] of [
      [error, {}],
      [{}, error]
    ])
      await assert.rejects(read(4, { 4: 'new' }, { at, top, inner }), {
        code: 'METADATA_LOG_UNREADABLE',
        message: /FENCED_LEADER_EPOCH/
      })
  for (const records of [null, batches(1)])
    await assert.rejects(read(0, {}, { at: 1, top: {}, inner: { records } }), /no records at offset 2/)
})

test('a directory is read from offset 0, or from the first snapshot that its log goes on from', () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'odradek-metadata-log-'))
  const folder = join(directory.path, '__cluster_metadata-0')
  mkdirSync(folder)
  const add = (offset: number, content: string | Buffer) => {
    const ending = typeof content === 'string' ? '-0000000001.checkpoint' : '.log'
    writeFileSync(join(folder, String(offset).padStart(20, '0') + ending), content)
    return String([...eventsInDirectory(directory.path)])
  }
  assert.throws(() => add(1, 'stale'), /has no metadata log/)
  assert.throws(() => add(2, batches(2, 3)), /has no snapshot/)
  assert.deepEqual([add(3, 'new'), add(2, 'old'), add(0, batches(0, 1))], ['new3', 'old2,old3', '0,1,2,3'])
})
