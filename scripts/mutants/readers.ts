// Bugs in the readers that keep a topic's contents.
import type { Mutant } from './mutant.ts'

const breaks = "A reader has every key's last value"
const guard = 'packages/client/src/consumer/resume/guarded-reader.ts'
const guardTest = 'packages/client/test/consumer/resume/guarded-reader.sim.ts'
const connectTest = 'packages/connect/test/distributed/topic-log.sim.ts'
const awaitedTest = 'test/cluster/readers/awaited-offsets.sim.ts'
const streamsTest = 'test/cluster/readers/streams.sim.ts'
const slowTest = 'test/cluster/readers/slow-readers.sim.ts'

export const readerMutants: readonly Mutant[] = [
  {
    name: 'readers: a gap within a batch goes unnoticed',
    breaks,
    file: 'packages/client/src/consumer/fetch/fetched-records.ts',
    edits: [[' || batch.count < batch.nextOffset - batch.baseOffset', '']],
    killedBy: { file: guardTest, title: 'a reader loses no record if the retention cannot be read' }
  },
  {
    name: 'readers: a leader may lack the epoch of the last record',
    breaks,
    file: 'packages/client/src/consumer/resume/decide-resume.ts',
    edits: [[' || evidence.isEpochAbsent', '']],
    killedBy: { file: guardTest, title: 'a reader notices an election that returns to an earlier history' }
  },
  {
    name: 'readers: Streams reuses a store whose reader has seen a truncation',
    breaks,
    file: 'packages/streams/src/restore/verify-state.ts',
    edits: [["isEpochAbsent: details.staleReason === 'truncated'", 'isEpochAbsent: false']],
    killedBy: { file: streamsTest, title: 'a global table rebuilds after an election that returns' }
  },
  {
    name: 'readers: a single missing offset is taken for a marker',
    breaks,
    file: 'packages/client/src/consumer/fetch/fetched-records.ts',
    edits: [['batch.baseOffset > nextOffset ||', 'batch.baseOffset > nextOffset + 1 ||']],
    killedBy: { file: guardTest, title: 'one missing offset between two batches is a gap' }
  },
  {
    name: 'readers: the records of a failed poll are skipped',
    breaks,
    file: guard,
    edits: [['if (!isAccepted) this.#rewind(observed)', '']],
    killedBy: { file: guardTest, title: 'a reader loses no record if the retention cannot be read' }
  },
  {
    name: 'readers: tombstones last forever without DescribeConfigs',
    breaks,
    file: 'packages/client/src/consumer/resume/evidence.ts',
    edits: [['{ tombstoneRetentionMs: DELETE_RETENTION_MS }', '{ tombstoneRetentionMs: Infinity }']],
    killedBy: { file: guardTest, title: 'without DescribeConfigs, a reader assumes' }
  },
  {
    name: 'readers: a long pause of a load goes unnoticed',
    breaks,
    file: guard,
    edits: [[' || isLoadResuming', '']],
    killedBy: { file: guardTest, title: 'a reader that is behind the end is not up to date' }
  },
  {
    name: 'readers: a loaded partition has no age while another one loads',
    breaks,
    file: guard,
    edits: [
      ['ageMs: freshness.isLoading &&', 'ageMs: this.#followed.values().some((it) => it.freshness.isLoading) &&']
    ],
    killedBy: { file: guardTest, title: 'a loaded partition that misses a tombstone' }
  },
  {
    name: 'readers: a lagging reader counts as up to date',
    breaks,
    file: guard,
    edits: [[' || position.offset < followed.target', '']],
    killedBy: { file: guardTest, title: 'a reader that is behind the end is not up to date' }
  },
  {
    name: 'readers: a reset goes unnoticed',
    breaks,
    file: guard,
    edits: [['isReset: version !== followed.version', 'isReset: false']],
    killedBy: { file: connectTest, title: 'a worker forgets the entries of a topic that was recreated' }
  },
  {
    name: 'readers: a queue worker keeps its outdated index',
    breaks,
    file: 'packages/client/src/share/worker/apache/parking-log.ts',
    edits: [['if (!isResumed)', 'if (false)']],
    killedBy: { file: guardTest, title: 'a queue worker forgets a parked job' }
  },
  {
    name: 'readers: a worker starts work before it has caught up',
    breaks,
    file: 'packages/connect/src/distributed/herder.ts',
    edits: [[' || !this.#configs.isCurrent', '']],
    killedBy: { file: connectTest, title: 'a deleted connector never runs on a worker' }
  },
  {
    name: 'readers: a standby resumes after a gap',
    breaks,
    file: 'packages/streams/src/restore/verify-state.ts',
    edits: [["if (staleReason === 'too-old') return Number.MAX_SAFE_INTEGER", '']],
    killedBy: { file: streamsTest, title: 'a standby rebuilds after missed tombstones' }
  },
  {
    name: 'readers: a task saves no leader epoch',
    breaks,
    file: 'packages/streams/src/state/checkpoint.ts',
    edits: [['leaderEpoch < 0 ? [] :', 'true ? [] :']],
    killedBy: { file: streamsTest, title: 'store on disk is rebuilt after an unclean election' }
  },
  {
    name: 'readers: tasks read a global store while it is rebuilt',
    breaks,
    file: 'packages/streams/src/thread/task-executor.ts',
    edits: [['if (this.#parts.global.isRebuilding) return false', '']],
    killedBy: { file: streamsTest, title: 'no record is joined with a global table while it is rebuilt' }
  },
  {
    name: 'readers: a worker swaps in an incomplete state',
    breaks,
    file: 'packages/connect/src/distributed/topic-log.ts',
    edits: [['if (!this.#hasReached(this.#rebuild)) return', '']],
    killedBy: { file: connectTest, title: 'a worker keeps its state until a rebuild that takes several polls' }
  },
  {
    name: 'readers: a deferred rebuild never starts',
    breaks,
    file: guard,
    edits: [['followed.freshness.isSuspect = true', '']],
    killedBy: { file: slowTest, title: 'a global table that stays behind the cleaner' }
  },
  {
    name: 'readers: a task starts with the suspect store of a standby',
    breaks,
    file: 'packages/streams/src/restore/restorer.ts',
    edits: [['if (details.isSuspect)', 'if (false)']],
    killedBy: { file: slowTest, title: 'a standby that has deferred its rebuild' }
  },
  {
    name: "readers: a checkpoint keeps the producer's outdated epoch",
    breaks: 'A clean election causes no rebuild',
    file: 'packages/streams/src/thread/thread-tasks.ts',
    edits: [['.isEpochConfirmed = isSource', '.isEpochConfirmed = true']],
    killedBy: { file: streamsTest, title: 'a store on disk is reused after reassignments and crashes' }
  },
  {
    name: 'readers: a reader waits for a truncated end offset',
    breaks: 'X2',
    file: guard,
    edits: [['else if (this.#isTooShort(followed))', 'else if (false)']],
    killedBy: { file: guardTest, title: 'a reader stops waiting for an end offset' }
  },
  {
    name: 'readers: a restoration waits for a truncated end offset',
    breaks: 'X2',
    file: 'packages/streams/src/restore/restorer.ts',
    edits: [['reading.reader.expect(changelog, changelog.upTo)', '']],
    killedBy: { file: awaitedTest, title: 'a task finishes its restoration' }
  },
  {
    name: 'readers: a global table waits for a truncated end offset',
    breaks: 'X2',
    file: 'packages/streams/src/restore/global-stores.ts',
    edits: [['reader.expect(topicPartition, endOffset(topicPartition))', '']],
    killedBy: { file: awaitedTest, title: 'a global table finishes loading' }
  },
  {
    name: 'readers: a worker waits for a truncated end offset',
    breaks: 'X2',
    file: 'packages/connect/src/distributed/topic-log.ts',
    edits: [['this.#reader.expect({ topic, partition }, end)', 'void 0']],
    killedBy: { file: awaitedTest, title: 'a Connect worker finishes reading' }
  }
]
