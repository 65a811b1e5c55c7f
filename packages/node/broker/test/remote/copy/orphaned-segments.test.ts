import assert from 'node:assert/strict'
import { MetadataDelta, MetadataImage } from '@odradek/metadata'
import { ExtensionValue } from '@odradek/protocol'
import { OrphanedSegments } from '../../../src/remote/copy/orphaned-segments.ts'
import { replicaTest } from '../replica.ts'

replicaTest(
  'remote segments of an unknown topic are kept if they predate a quorum recovery',
  'a|b',
  async (replica) => {
    const countAfterSweeps = async (metadataOffset: number): Promise<number> => {
      const image = new MetadataDelta(MetadataImage.EMPTY).apply({ offset: metadataOffset, epoch: 1, timestampMs: 0 })
      const cluster = { image, whenCaughtUp: async () => true }
      const orphans = new OrphanedSegments(replica.services, cluster, { mayDelete: async () => true })
      await orphans.sweep(0)
      await replica.sleep(60_000)
      await orphans.sweep(0)
      return replica.store.segments.size
    }
    await replica.copier.copyAll()

    assert.equal(await countAfterSweeps(ExtensionValue.IDS_PER_GENERATION), 1)
    assert.equal(await countAfterSweeps(100), 0, 'without a recovery, an unknown topic is a deleted topic')
  }
)
