// Planted bugs of MirrorMaker, which the quick tests of its package must find.
import type { Mutant } from './mutant.ts'

const bug =
  (file: string, test: string, breaks: string) =>
  (name: string, find: string, replace: string): Mutant => ({
    name,
    breaks,
    file: `packages/mirror/src/${file}.ts`,
    edits: [[find, replace]],
    tests: [`packages/mirror/test/${test}.test.ts`]
  })
const syncs = bug('offset-syncs', 'offset-syncs', 'R2')
const checkpoints = bug('checkpoints', 'checkpoints', 'G2')
const topics = bug('topics', 'topics', 'R2')
const pair = bug('pair', 'topics', 'X2')
const liveness = (file: string) => bug(file, 'failures', 'X2')

export const mirrorMutants: readonly Mutant[] = [
  {
    name: 'MirrorMaker: a restart skips one record',
    breaks: 'R2',
    file: 'packages/mirror/src/source.ts',
    edits: [['const position = offset + 1', 'const position = offset + 2']],
    tests: ['packages/mirror/test/source.test.ts']
  },
  {
    name: 'MirrorMaker: tombstones are copied as empty values',
    breaks: 'R2',
    file: 'packages/mirror/src/source.ts',
    edits: [['value: rawValue,', 'value: rawValue ?? Buffer.alloc(0),']],
    tests: ['packages/mirror/test/source.test.ts']
  },
  {
    name: 'MirrorMaker: headers are not copied',
    breaks: 'R2',
    file: 'packages/mirror/src/source.ts',
    edits: [['headers: headers.map(({ key, value }) => ({ name: key, schema: null, value })),', 'headers: [],']],
    tests: ['packages/mirror/test/source.test.ts']
  },
  {
    name: 'MirrorMaker: a topic that was created again is copied from the old position',
    breaks: 'R2',
    file: 'packages/mirror/src/source.ts',
    edits: [['if (isOtherTopic(earlierId, topicId)) this.#seekToNewTopic(topicPartition)\n      else if', 'if']],
    tests: ['packages/mirror/test/source.test.ts']
  },
  {
    name: 'MirrorMaker: exactly once is claimed without read_committed',
    breaks: 'R2',
    file: 'packages/mirror/src/source.ts',
    edits: [["?.trim() === 'read_committed'", "?.trim() !== ''"]],
    tests: ['packages/mirror/test/source.test.ts']
  },
  syncs(
    'offsets are translated by their distance (KAFKA-12468)',
    'sync.downstreamOffset : sync.downstreamOffset + 1',
    'sync.downstreamOffset : sync.downstreamOffset + upstream - sync.upstreamOffset'
  ),
  syncs('a group at an offset sync skips its record', '? sync.downstreamOffset :', '? sync.downstreamOffset + 1 :'),
  syncs('the offset syncs of a deleted copy are kept', ' && old.downstreamOffset < sync.downstreamOffset', ''),
  syncs(
    'the offset syncs of a deleted topic translate its successor',
    'isOtherTopic(syncs[0]?.topicId, topicId) ? [] : syncs',
    'syncs'
  ),
  syncs('a new copy gets no offset sync for its first record', ' || downstream <= last.downstream', ''),
  syncs('offset.lag.max has no effect', 'Math.max(this.#lagMax, 1)', '1000'),
  checkpoints(
    'synced group offsets move a group of the target back',
    '?.offset ?? -1) < downstreamOffset',
    '?.offset ?? -1) !== downstreamOffset'
  ),
  checkpoints('a group with members in the target is moved', 'inUse.has(group) || ', ''),
  checkpoints('a group whose offsets cannot be read is moved', ' || failure !== undefined) continue', ') continue'),
  checkpoints(
    'a checkpoint does not follow a group that was rewound',
    'checkpoint.upstreamOffset >= last.upstreamOffset &&',
    ''
  ),
  checkpoints('a group is moved beyond the end of a new copy', '(endOffset(checkpoint) ?? -1)', 'Infinity'),
  checkpoints('the checkpoint of a deleted copy hides those of the new one', 'this.#known.delete(name)', 'continue'),
  checkpoints('excluded groups are translated', 'names.filter(this.#pair.groupFilter())', 'names'),
  topics(
    'an ACL ALLOW ALL is copied as ALL',
    "acl.permission === 'ALLOW' && acl.operation === 'ALL' ? ('READ' as const) : acl.operation",
    'acl.operation'
  ),
  topics('an ACL that allows writing is copied', " && !(permission === 'ALLOW' && operation === 'WRITE')", ''),
  topics('an ACL DENY ALL is copied as DENY READ', "acl.permission === 'ALLOW' && acl.operation", 'acl.operation'),
  topics(
    'a temporary error of one topic stops the search for all',
    'if (error.retriable) this.isIncomplete = true',
    'if (error.retriable) throw error'
  ),
  topics('a topic is dropped after a temporary error', 'new Map(kept)', 'new Map()'),
  topics(
    'a copy is created before the settings of its topic are known',
    'unread.get(topic)?.retriable === true',
    'false'
  ),
  topics(
    'a copy keeps too few partitions',
    'if (short.length === 0) return ready',
    'if (short.length >= 0) return ready'
  ),
  topics('excluded settings of topics are copied', '!isExcluded(name) && ', ''),
  pair('records are copied back to their cluster', ' && !this.#comesFromTarget(topic)', ''),
  pair('internal topics are copied', ' && !policy.isInternal(topic)', ''),
  pair(
    'the second process to create an internal topic fails',
    "if (error.code !== 'TOPIC_ALREADY_EXISTS') throw error",
    'throw error'
  ),
  liveness('poller')(
    'one unreadable topic ends the task',
    'if (!(error instanceof KafkaError)) throw error',
    'throw error'
  ),
  liveness('deliveries')('records for a deleted copy wait unnoticed', 'stalled.add(progress.topic)', ''),
  liveness('task-restarts')(
    'a task that has failed for good is restarted for ever',
    'restarts: restarts + 1',
    'restarts'
  ),
  liveness('schedule')(
    'a failed search for topics waits for its whole interval',
    'delayMs = Math.min(delayMs, RETRY_MS)',
    'delayMs += 0'
  )
]
