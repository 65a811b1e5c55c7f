// Mutants of the journal in packages/node/storage.
import type { Mutant } from '../mutant.ts'

const TESTS = 'packages/node/storage/test/recovery'
const simulation = `${TESTS}/journal.sim.ts`
const MODEL = { killedBy: { file: simulation, title: 'a power cut loses no acknowledged record' }, simulation }
const step = (title: string) => ({ killedBy: { file: `${TESTS}/journal-steps.sim.ts`, title }, simulation })

const REPLAY = 'packages/node/storage/src/manager/journal-replay.ts'
const JOURNAL = 'packages/node/storage/src/directory/journal.ts'
const FILE = 'packages/node/storage/src/directory/journal-file.ts'
const FORMAT = 'packages/node/storage/src/directory/journal-format.ts'
const LOG = 'packages/node/storage/src/log/partition-log.ts'
const LOG_JOURNAL = 'packages/node/storage/src/log/log-journal.ts'

export const storageJournalMutants: readonly Mutant[] = [
  {
    name: 'journal: the replay does not sync the segments',
    breaks: 'D2',
    file: REPLAY,
    edits: [['  await file.sync()\n', '']],
    ...step('the replay syncs the segments')
  },
  {
    name: 'journal: the replay removes the journal first',
    breaks: 'D2',
    file: REPLAY,
    edits: [
      ['  const bySegment =', '  for (const { path } of files.splice(0)) await disk.unlink(path)\n  const bySegment =']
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
    ...step('the replay leaves no hole')
  },
  {
    name: 'journal: the replay ignores a missing marker',
    breaks: 'O1',
    file: REPLAY,
    edits: [[' && (await hasMarker(disk, folderPath))', '']],
    ...step('a journal that another program has outdated')
  },
  {
    name: 'journal: the replay runs after a clean stop',
    breaks: 'O1',
    file: REPLAY,
    edits: [['!found.wasClean && ', '']],
    ...step('a journal that a copy has kept')
  },
  {
    name: 'journal: the replay writes below a checkpoint',
    breaks: 'O1',
    file: REPLAY,
    edits: [[' && batch.nextOffset > durableOffset', '']],
    ...step('a journal that a copy has kept')
  },
  {
    name: 'journal: the replay mixes the entries of two topics with one name',
    breaks: 'O1',
    file: REPLAY,
    edits: [['{ topicId, folder }: JournalEntry', "{ folder }: JournalEntry, topicId = ''"]],
    killedBy: {
      file: 'packages/node/storage/test/recovery/journal-steps.sim.ts',
      title: 'does not affect its successor'
    }
  },
  {
    name: 'journal: an idle node keeps its journal',
    breaks: 'O1',
    file: 'packages/node/storage/src/manager/log-scheduler.ts',
    edits: [['directory.journal.drain().then(', 'Promise.resolve().then(']],
    killedBy: { file: 'packages/node/storage/test/recovery/journal-steps.sim.ts', title: 'an idle node removes' }
  },
  {
    name: 'journal: the replay ignores fences',
    breaks: 'O1',
    file: REPLAY,
    edits: [['byLog.delete(logKey(entry))', 'continue']],
    ...MODEL
  },
  {
    name: 'journal: the replay reads the newer file first',
    breaks: 'O1',
    file: REPLAY,
    edits: [['.sort((a, b) => a - b)', '.sort((a, b) => b - a)']],
    ...step('a task during a drain gets its fence')
  },
  {
    name: 'journal: the replay accepts a frame with a wrong checksum',
    breaks: 'O1',
    file: FORMAT,
    edits: [[' && file.readUInt32BE(at + 4) === crc32c(file, start, end, salt)', '']],
    ...step('the blocks of an earlier journal')
  },
  {
    name: 'journal: a damaged frame counts as torn',
    breaks: 'D2',
    file: FORMAT,
    edits: [['invalidPosition < acknowledgedSize', 'false']],
    ...step('is reported, and the file is kept')
  },
  {
    name: 'journal: a torn frame of an overlapping round counts as damaged',
    breaks: 'D2',
    file: FORMAT,
    edits: [["found[0].folder === '' ? found[0].position : at", 'at']],
    ...step('a torn frame before a complete one')
  },
  {
    name: 'journal: a drain does not sync the segments',
    breaks: 'D2',
    file: JOURNAL,
    edits: [['[...file.logs], (log)', '[], (log)']],
    ...MODEL
  },
  {
    name: 'journal: a fence does not wait for the sync of its segment',
    breaks: 'D2',
    file: JOURNAL,
    edits: [['    await this.#directory.maintenance.run(() => this.#syncSegment(latest))\n', '']],
    ...step('a truncation syncs only its own log')
  },
  {
    name: 'journal: a fence is written once',
    breaks: 'O1',
    file: JOURNAL,
    edits: [['count < 2', 'count < 1']],
    ...step('its fence survives a damaged frame')
  },
  {
    name: 'journal: a reused file keeps its salt',
    breaks: 'O1',
    file: JOURNAL,
    edits: [
      [
        'new JournalFile(this.#directory, this.#salt, old)',
        'new JournalFile(this.#directory, old?.salt ?? this.#salt, old)'
      ]
    ],
    ...step('two files are reused under new names')
  },
  {
    name: 'journal: a round is acknowledged before an earlier one',
    breaks: 'D2',
    file: JOURNAL,
    edits: [['    await earlierRound\n', '']],
    ...step('are acknowledged in order')
  },
  {
    name: 'journal: a failed round is acknowledged',
    breaks: 'D2',
    file: JOURNAL,
    edits: [["      file.state = 'broken'\n", '']],
    ...step('the segments are synced instead')
  },
  {
    name: 'journal: overlapping rounds share a descriptor',
    breaks: 'D2',
    file: FILE,
    edits: [['this.#idleHandles.pop() ??', 'this.#idleHandles.at(0) ??']],
    ...step('each running round has its own descriptor')
  },
  {
    name: 'journal: a round overlaps the zeros of a growing file',
    breaks: 'D2',
    file: FILE,
    edits: [[' && !isGrowing', '']],
    ...step('no round overlaps one that writes zeros')
  },
  {
    name: 'journal: the name of a new file is not synced',
    breaks: 'D2',
    file: FILE,
    edits: [['if (position === 0) await', 'if (false) await']],
    ...MODEL
  },
  {
    name: 'journal: the names of a log are not synced before its first entry',
    breaks: 'D2',
    file: LOG_JOURNAL,
    edits: [['    await syncFolder(log)\n', '']],
    ...MODEL
  },
  {
    name: 'journal: a truncation leaves its entries',
    breaks: 'O1',
    file: JOURNAL,
    edits: [['this.#fence(latest).then(', 'this.#syncSegment(latest).then(']],
    ...MODEL
  },
  {
    name: 'journal: a log adds entries during its task',
    breaks: 'O1',
    file: LOG,
    edits: [[' && this.#taskCount === 0', '']],
    ...step('a log adds no entry during its task')
  },
  {
    name: 'journal: a moved log adds entries to its old directory',
    breaks: 'D2',
    file: LOG,
    edits: [[' && journal === this.directory.journal', '']],
    ...step('a moved log adds no entry')
  },
  {
    name: 'journal: removed records stay in a reused file',
    breaks: 'O1',
    file: FILE,
    edits: [['old?.everyLog ?? new WeakSet()', 'new WeakSet()']],
    ...step('a record leaves ')
  },
  {
    name: 'journal: a write does not flush the cache on macOS',
    breaks: 'D2',
    file: 'packages/foundation/world/src/node/durable-file.ts',
    edits: [['syncsInWrite() ? written : written.then(() => this.sync())', 'written']],
    killedBy: { file: 'packages/foundation/world/test/node/disk-calls.test.ts', title: 'makes a durable write with' }
  }
]
