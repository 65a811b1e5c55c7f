import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createMemoryDisk } from '@odradek/world/node'
import { RecoveredEpochs } from '../../../src/damage/detect/batch-epochs.ts'
import { EpochCache } from '../../../src/index.ts'
import { FilePool, LogFile } from '../../../src/segment/file-pool.ts'
import { Segment } from '../../../src/segment/segment.ts'

const segment = new Segment(0, new LogFile(new FilePool(createMemoryDisk()), '/0.log', false), 0)

// A digit is the epoch of a batch, and `-` is a batch of an old format.
for (const [batches, expected, corrected] of [
  ['--0123', '0@2 1@3 2@4 3@5', ''],
  ['01--', '0@0 1@1', ''],
  ['0900', '0@0', '0@1'],
  ['0911', '0@0 1@2', ''],
  ['0101', '0@0 1@1', ''],
  ['0110', '0@0 1@1', ''],
  ['01001', '0@0 1@4', '0@1']
])
  test(`recovery reads the epochs ${expected} from the batches ${batches}`, () => {
    const epochs = new EpochCache()
    const recovered = new RecoveredEpochs(epochs)
    for (const [position, digit] of [...batches].entries())
      recovered.pass({ epoch: digit === '-' ? -1 : Number(digit), startOffset: position }, { segment, position })
    assert.equal(epochs.entries.map(({ epoch, startOffset }) => `${epoch}@${startOffset}`).join(' '), expected)
    assert.equal(Array.from(recovered.corrections, ([at, epoch]) => `${epoch}@${at.position}`).join(' '), corrected)
  })
