import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeEndTransactionMarker } from '@odradek/protocol'
import { RemoteLogMetadataCache, type RemoteSegment } from '@odradek/remote'
import { fetchRemoteIndex } from '../../packages/node/broker/src/remote/read/fetch-index.ts'
import { WatchedStorage } from '../../packages/node/broker/src/remote/verify/watched-storage.ts'
import {
  createSegmentData,
  createWorld,
  openStorage,
  signal,
  topicIdPartition
} from '../../packages/node/remote/test/support.ts'
import { formatProducerSnapshot } from '../../packages/node/storage/src/producers/producer-snapshot.ts'

const LOCAL = 'org.apache.kafka.server.log.remote.storage.LocalTieredStorage'
const LOST = 'REMOTE_NOT_FOUND'
const EPOCHS = { producerEpoch: 0, coordinatorEpoch: 0 }
const snapshot = (producerId: number, currentTxnFirstOffset: number): Buffer =>
  formatProducerSnapshot([{ ...EPOCHS, producerId, currentTxnFirstOffset, lastTimestamp: 1, batches: [] }], 1)

test('a segment of Kafka 3 needs no transaction index for the abort of an empty transaction', async () => {
  const abort = encodeEndTransactionMarker({ ...EPOCHS, producerId: 1, timestamp: 1, type: 'ABORT', baseOffset: 100 })
  const rows: [what: string, expected: string, before?: [endOffset: number, snapshot: Buffer]][] = [
    ['the oldest segment', ''],
    ['no open transaction', '', [99, snapshot(1, -1)]],
    ["another producer's transaction", '', [99, snapshot(2, 50)]],
    ['an open transaction', LOST, [99, snapshot(1, 50)]],
    ['a damaged snapshot', LOST, [99, Buffer.alloc(10)]],
    ['a gap', LOST, [90, snapshot(1, -1)]],
    ['an overlapping copy', LOST, [150, snapshot(1, -1)]]
  ]
  for (const [what, expected, before] of rows) {
    const world = createWorld()
    const storage = new WatchedStorage(world, await openStorage(world, LOCAL, { dir: '/tier' }))
    const segments = new RemoteLogMetadataCache(topicIdPartition)
    const add = async (startOffset: number, endOffset: number, producerSnapshot: Buffer) => {
      const { segment: base, data, log } = createSegmentData(endOffset, abort.length, { hasTxnIndex: false })
      const leaderEpochs = [{ leaderEpoch: 0, startOffset }]
      const segment: RemoteSegment = {
        ...base,
        startOffset,
        endOffset,
        leaderEpochs,
        isTxnIndexEmpty: false,
        state: 'COPY_SEGMENT_FINISHED'
      }
      abort.copy(log)
      await storage.copySegment(segment, { ...data, indexes: { ...data.indexes, producerSnapshot } }, signal)
      segments.restore(segment)
      return segment
    }
    if (before !== undefined) await add(0, ...before)
    const segment = await add(100, 199, snapshot(1, -1))

    const index = fetchRemoteIndex(
      { storage, closing: signal, metadata: { segments: () => segments } },
      segment,
      'transaction'
    )
    assert.equal(await index.then(String, ({ code }) => code), expected, what)
  }
})
