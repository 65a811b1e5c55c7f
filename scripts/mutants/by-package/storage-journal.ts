// Mutants of the journal in packages/node/storage.
import type { Mutant } from '../mutant.ts'

const file = 'packages/node/storage/test/recovery/journal.sim.ts'
const MODEL = { killedBy: { file, title: 'a power cut loses no acknowledged record' }, simulation: file }
const REPLAY = 'packages/node/storage/src/manager/journal-replay.ts'
const JOURNAL = 'packages/node/storage/src/directory/journal.ts'
const LOG = 'packages/node/storage/src/log/partition-log.ts'

export const storageJournalMutants: readonly Mutant[] = [
  {
    name: 'journal: the replay does not sync the segments',
    breaks: 'D2',
    file: REPLAY,
    edits: [['  await file.sync()\n', '']],
    ...MODEL,
    killedBy: { ...MODEL.killedBy, title: 'the replay syncs the segments' }
  },
  {
    name: 'journal: the replay removes the journal first',
    breaks: 'D2',
    file: REPLAY,
    edits: [
      ['  const bySegment =', '  for (const path of paths.splice(0)) await disk.unlink(path)\n  const bySegment =']
    ],
    ...MODEL
  },
  {
    name: 'journal: the replay trusts a segment that is long enough',
    breaks: 'D2',
    file: REPLAY,
    edits: [['    await file.write(run.position,', '    if (run.endPosition > size) await file.write(run.position,']],
    ...MODEL
  },
  {
    name: 'journal: the replay writes after a hole',
    breaks: 'O2',
    file: REPLAY,
    edits: [['run.position > size', 'false']],
    killedBy: { file, title: 'the replay leaves no hole' }
  },
  {
    name: 'journal: the replay ignores a missing marker',
    breaks: 'O1',
    file: REPLAY,
    edits: [['isCurrent ? await', 'true ? await']],
    killedBy: { file, title: 'a journal that another program has outdated' }
  },
  {
    name: 'journal: the replay accepts a frame with a wrong checksum',
    breaks: 'O1',
    file: 'packages/node/storage/src/directory/journal-format.ts',
    edits: [[' || file.readUInt32BE(at + 4) !== crc32c(file, start, end, salt)', '']],
    killedBy: { file, title: 'the blocks of an earlier journal' }
  },
  {
    name: 'journal: a drain does not sync the segments',
    breaks: 'D2',
    file: JOURNAL,
    edits: [['if (!directory.isOffline) await atMost', 'if (false) await atMost']],
    ...MODEL
  },
  {
    name: 'journal: the name of a new file is not synced',
    breaks: 'D2',
    file: JOURNAL,
    edits: [['position === 0 &&', 'false &&']],
    ...MODEL
  },
  {
    name: 'journal: a truncation leaves its entries',
    breaks: 'O1',
    file: LOG,
    edits: [['(checked, this.directory.journal.release(this))', '(checked)']],
    ...MODEL
  },
  {
    name: 'journal: a task does not wait for a running drain',
    breaks: 'O1',
    file: JOURNAL,
    edits: [['this.hasEntries(log) ? this.#drained : undefined', 'undefined']],
    killedBy: { file, title: 'a task waits for a drain that is already running' }
  },
  {
    name: 'journal: a log adds entries during its task',
    breaks: 'O1',
    file: LOG,
    edits: [[' || this.#taskCount > 0', '']],
    killedBy: { file, title: 'a log adds no entry during its task' }
  },
  {
    name: 'journal: a deleted log leaves its entries',
    breaks: 'O1',
    file: LOG,
    edits: [['    await this.directory.journal.release(this)\n', '']],
    killedBy: { file, title: 'a record leaves the journal with' }
  }
]
