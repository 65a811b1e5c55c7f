// The fields of a polling source's checkpoint that an idle database leaves empty: the transactions that were running,
// those that ended during a poll, and those that have rewritten the table. lookbacks.ts continues from the others.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import {
  type Checkpoint,
  formatCheckpoint,
  NO_SERIAL,
  parseCheckpoint
} from '../../../../packages/plugins/connect-postgres/src/polling/lookback.ts'
import { readJson, type StoredFormat, writeJson } from '../format.ts'

const FILE = 'busy-checkpoints.json'
const CHECKPOINT: Checkpoint = {
  next: '4294967310',
  running: ['4294967290', '4294967305'],
  seen: ['4294967306', '4294967307'],
  seenFloor: { timeUs: 4n, serial: 2n ** 60n + 1n },
  floor: { timeUs: 3n, serial: 30n },
  endUs: 1_800_000_000_000_001n,
  delivered: [],
  sweep: {
    next: '4294967300',
    running: ['4294967280', '4294967290'],
    seen: ['4294967291'],
    seenFloor: { timeUs: 2n, serial: 20n },
    floor: { timeUs: -1n, serial: NO_SERIAL },
    files: '0cc175b9c0f1b6a831c399e269772661',
    relations: ['20000', '20005'],
    rewrites: ['4294967301', '4294967302']
  }
}

export const busyCheckpoints: StoredFormat = {
  name: 'busy-checkpoints',
  title: 'a polling source still knows the transactions that were open, and those that have rewritten its table',

  async record(folder) {
    writeJson(join(folder, FILE), formatCheckpoint(CHECKPOINT))
  },

  async verify(folder) {
    assert.partialDeepStrictEqual(parseCheckpoint(readJson(join(folder, FILE))), CHECKPOINT)
  }
}
