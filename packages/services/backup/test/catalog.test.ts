import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { SavedPartition } from '../src/archive/manifest.ts'
import type { Lineage } from '../src/catalog/catalog.ts'
import { type ClusterHistory, type LogEvidence, NextBackup } from '../src/catalog/history.ts'
import { sketchCatalog } from './support/manifests.ts'

const ORDERS = { topicId: 'orders', partition: 0 }

/** Between the last two of these copies. */
function findLineage(...copies: Partial<SavedPartition>[]): Lineage {
  const catalog = sketchCatalog(copies.map((orders) => ({ topics: { orders } })))
  const [earlier, later] = catalog.backups.slice(-2)
  return catalog.lineage(ORDERS, earlier.manifest, later.manifest)
}

const STORED: [string, Partial<SavedPartition>[], Lineage][] = [
  ['version 1 with the same series', [{}, { provenSince: undefined }], 'continues'],
  ['version 1 with a new series', [{}, { provenSince: undefined, series: 1 }], 'unknown'],
  ['a shorter log', [{}, { provenSince: 2, endOffset: 9 }], 'diverged'],
  ['a log that was empty', [{ endOffset: 0 }, { provenSince: 2 }], 'continues'],
  ['a divergence before both backups', [{}, {}, { provenSince: 2, divergedAt: 2 }], 'continues']
]

for (const [title, copies, expected] of STORED) {
  test(`the lineage of ${title} is "${expected}"`, () => assert.equal(findLineage(...copies), expected))
}

const ROLLED_BACK = { backupTimestamps: [] }
const ELECTED = { leaderEpoch: 1, epochEndOffset: 10 }
const OBSERVED: [string, Partial<ClusterHistory & LogEvidence>, Lineage][] = [
  ['a rollback that kept the last saved batch', { ...ROLLED_BACK, records: 'continues' }, 'continues'],
  ['different records', { records: 'diverged' }, 'diverged'],
  ['retention under one leader', { logStartOffset: 20 }, 'continues'],
  ['a rollback that reused the epoch', ROLLED_BACK, 'unknown'],
  ['a rollback and an election', { ...ROLLED_BACK, ...ELECTED }, 'unknown'],
  ['compaction and a clean election', ELECTED, 'continues'],
  ['compaction and a lossless recovery', { ...ELECTED, generation: 1 }, 'continues'],
  ['an unclean election', { ...ELECTED, epochEndOffset: 9 }, 'diverged'],
  ['an election whose offset is deleted', { ...ELECTED, logStartOffset: 10 }, 'unknown'],
  ['an election during the copy', { hasLeaderChangedDuringCopy: true }, 'unknown']
]

for (const [title, observed, expected] of OBSERVED) {
  test(`a backup after ${title} records "${expected}"`, () => {
    const catalog = sketchCatalog([{ topics: { orders: { listedEpoch: 0 } } }])
    const next = new NextBackup(catalog, { generation: 0, backupTimestamps: [1000], ...observed })
    const usual = { logStartOffset: 0, leaderEpoch: 0, hasLeaderChangedDuringCopy: false, epochEndOffset: -1 }
    const fields = next.partitionFields(next.findBase(ORDERS), { records: 'unknown', ...usual, ...observed })
    assert.equal(findLineage({}, fields), expected)
  })
}
