// Builds catalogs for table tests.
import type { LeftOut, Manifest, SavedPartition } from '../../src/archive/manifest.ts'
import { type Backup, Catalog } from '../../src/catalog/catalog.ts'

export interface Sketch extends Partial<Omit<Manifest, 'topics' | 'leftOut'>> {
  /** The only partition of each topic. Default: the topics `orders` and `logs`. */
  readonly topics?: Record<string, Partial<SavedPartition>>
  readonly leftOut?: Partial<LeftOut>
  readonly state?: Partial<Backup>
}

const PARTITION = { series: 0, startOffset: 0, cutOffset: 10, endOffset: 10, leaderEpoch: 0, provenSince: 1 }
export const UNREADABLE = { failure: { reason: 'no leader' } }
export const ONLY_ORDERS: Sketch = {
  topics: { orders: {} },
  leftOut: { selection: ['orders'], topics: [{ name: 'logs', reason: 'notSelected' }] }
}

/** Backup N is taken at second N. By default it is complete, and continues backup 1. */
export function sketchCatalog(sketches: readonly Sketch[]): Catalog {
  const backups = sketches.map(({ topics = { orders: {}, logs: {} }, leftOut, state, ...fields }, index) => {
    const number = index + 1
    const manifest: Manifest = {
      version: 2,
      number,
      clusterId: 'cluster',
      timeMs: number * 1000,
      markMs: number * 1000,
      continuesSince: 1,
      topics: Object.entries(topics).map(([name, partition]) => ({
        name,
        topicId: name,
        replicationFactor: 1,
        configs: {},
        partitions: [{ ...PARTITION, ...partition }]
      })),
      sharePositions: [],
      settings: { configs: [], acls: [], quotas: [], secrets: [] },
      leftOut: { exclusions: [], topics: [], hiddenTopics: 'none', groups: [], ...leftOut },
      ...fields
    }
    return { number, sha256: '', manifest, lostTopics: [], ...state }
  })
  return new Catalog(backups)
}
