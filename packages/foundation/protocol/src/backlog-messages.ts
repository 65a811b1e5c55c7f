// The contents of the tagged field BACKLOG (extensions.ts), in Kafka's encoding of flexible messages.
import { extensionCodec } from './codec.ts'

/** The most records of each kind that a query may ask for. */
export const BACKLOG_LIMIT_MAX = 10_000

export interface BacklogQuery {
  /** Empty to ask only for delayed records. */
  groupId: string
  /** The most records to list of each kind. */
  limit: number
  /** Counts as a queue's worker reads, whatever the group's settings: from the log start, only what is committed. */
  isQueue: boolean
  /** Only `waiting` and `acquired` are needed. */
  isLagOnly?: boolean
  /**
   * Asks only for this id. `delayedRecords` has its pending job, and `unfinishedRecords` its released job or else its
   * first kept retry. `runningJobs` is 1 if there is either of the last two.
   */
  jobId?: string
  /** Asks only for the schedules, as `delayedRecords`. `runningJobs` is 0. */
  listsSchedules?: boolean
  /** With `listsSchedules`, asks only for this one. */
  scheduleId?: string
  /** With `listsSchedules`, asks for those after `afterId`, in the order of their ids. */
  sortsById?: boolean
  afterId?: string
  /**
   * Asks only for `startOffset` and the records of `tickets`, as `unfinishedRecords` with the ticket as the key
   * (docs/internals/queue.md).
   */
  findsTickets?: boolean
  tickets?: readonly string[]
  /** With `findsTickets`, omits the records before this offset. */
  fromOffset?: number
  /** Asks only for `commandEffects`. Each offset is the one that the write of the command has returned. */
  commands?: readonly { id: string; offset: number }[]
  /** Asks only for a queue's jobs by priority and by group. */
  breaksDown?: boolean
  /** With `breaksDown` or `view`, reports only this group. */
  jobGroup?: string
  /** Asks only for the counts, and for at most one list. */
  view?: '' | 'counts' | 'waiting' | 'delayed'
  /** With `view`, reports only the jobs of this batch of `jobGroup`, and those with this id. */
  jobBatch?: string
  customId?: string
  /** With `view`, continues the list of each of these partitions. */
  after?: readonly ListPosition[]
  /** With one element, asks only for `failedPages`, and for up to `limit` of their dead letters as `unfinishedRecords`. */
  failedQueries?: readonly FailedQuery[]
}

/** Selects failed jobs. An empty string or list matches every job. */
export interface FailedQuery {
  group: string
  batch: string
  customId: string
  ids: readonly string[]
  /** The page has up to `length` of the matching jobs, after the first `skip`. */
  skip: number
  length: number
  isNewestFirst: boolean
}

export interface FailedPage {
  /** The number of matching jobs. */
  count: number
  ids: readonly string[]
  /** The page reflects the records before this offset. An open transaction keeps it below `highWatermark`. */
  stableOffset: number
  highWatermark: number
}

/** The last listed record of the log, and the last listed held record. The fields of either are -1 for none. */
export interface ListPosition {
  partition: number
  offset: number
  dueMs: number
  heldOffset: number
  heldIndex: number
}

export interface BacklogRecord {
  /** -1 for a delayed record, which gets its offset at its delivery. A held job with an id has the offset of HELD. */
  offset: number
  timestamp: number
  /** -1 unless the record is delayed. */
  deliverAt: number
  deliveryCount: number
  isAcquired: boolean
  key: Buffer | null
  value: Buffer | null
  headers: readonly { key: string; value: Buffer | null }[]
  /** For a held record: the offset of its HELD, and its index there. Otherwise -1. */
  heldOffset?: number
  heldIndex?: number
}

export interface JobGroupCounts {
  group: string
  waiting: number
  acquired: number
  delayed: number
}

export interface BacklogReport {
  logStartOffset: number
  /** The group has finished all records before this offset. */
  startOffset: number
  delayed: number
  waiting: number
  acquired: number
  delayedRecords: BacklogRecord[]
  unfinishedRecords: BacklogRecord[]
  /** These equal the query's limit, unless the room in the response has ended their list before it. */
  delayedLimit: number
  unfinishedLimit: number
  // The remaining fields are -1 if the leader does not report them.
  /** 1 if the group has finished a record after `startOffset`, otherwise 0. */
  finishedLater: number
  /** The size of the log before `startOffset`. Reported for a queue, if `bytesToMove` is positive. */
  bytesBeforeStart: number
  /** The size of the delayed records before `startOffset`, which a deletion has to copy. */
  bytesToMove: number
  /** Reported for the failed-jobs topic of a queue. */
  failedJobs: number
  /** Reported for a query with `jobId` or `listsSchedules`. */
  runningJobs: number
  /** Reported if the partition has schedules, which do not count as delayed, and for a query with `sortsById`. */
  schedules: number
  /** Reported if the leader has searched for `tickets`: the end of the committed records at the start of the search. */
  ticketsEnd?: number
  /** One for each of `commands`. `removed` is 0 or 1. It is -1 and `keptTicket` is empty if they are unknown or do not apply. */
  commandEffects?: readonly { removed: number; keptTicket: string }[]
  /** Empty without `breaksDown`. The due held jobs, with their priority as the index. */
  waitingByPriority?: readonly number[]
  /** The largest groups of jobs, largest first. */
  jobGroups?: readonly JobGroupCounts[]
  jobGroupCount?: number
  /** The retries among the delayed records. -1 from a leader that ignores `view` and the fields that go with it. */
  retrying?: number
  /** Empty unless the leader has answered `failedQueries`. */
  failedPages?: readonly FailedPage[]
}

const field = (name: string, type: string) => ({ name, type, versions: '0+' })
const tagged = (tag: number, name: string, type: string) => ({ ...field(name, type), tag, taggedVersions: '0+' })
const optionalCount = (tag: number, name: string) => ({ ...tagged(tag, name, 'int64'), default: '-1' })
const nullableBytes = (name: string) => ({ ...field(name, 'bytes'), nullableVersions: '0+' })

const recordFields = [
  field('offset', 'int64'),
  field('timestamp', 'int64'),
  field('deliverAt', 'int64'),
  field('deliveryCount', 'int16'),
  field('isAcquired', 'bool'),
  nullableBytes('key'),
  nullableBytes('value'),
  { ...field('headers', '[]Header'), fields: [field('key', 'string'), nullableBytes('value')] },
  optionalCount(0, 'heldOffset'),
  optionalCount(1, 'heldIndex')
]

export const BacklogQuery = extensionCodec<BacklogQuery>('BacklogQuery', [
  field('groupId', 'string'),
  field('limit', 'int32'),
  field('isQueue', 'bool'),
  tagged(0, 'isLagOnly', 'bool'),
  tagged(1, 'jobId', 'string'),
  tagged(2, 'listsSchedules', 'bool'),
  tagged(3, 'scheduleId', 'string'),
  tagged(4, 'sortsById', 'bool'),
  tagged(5, 'afterId', 'string'),
  tagged(6, 'findsTickets', 'bool'),
  tagged(7, 'tickets', '[]string'),
  tagged(8, 'fromOffset', 'int64'),
  { ...tagged(9, 'commands', '[]Command'), fields: [field('id', 'string'), field('offset', 'int64')] },
  tagged(16, 'breaksDown', 'bool'),
  tagged(17, 'jobGroup', 'string'),
  tagged(18, 'view', 'string'),
  tagged(19, 'jobBatch', 'string'),
  tagged(20, 'customId', 'string'),
  {
    ...tagged(21, 'after', '[]ListPosition'),
    fields: ['partition', 'offset', 'dueMs', 'heldOffset', 'heldIndex'].map((name) => field(name, 'int64'))
  },
  {
    ...tagged(40, 'failedQueries', '[]FailedQuery'),
    fields: [
      ...['group', 'batch', 'customId'].map((name) => field(name, 'string')),
      field('ids', '[]string'),
      field('skip', 'int64'),
      field('length', 'int64'),
      field('isNewestFirst', 'bool')
    ]
  }
])

export const BacklogReport = extensionCodec<BacklogReport>('BacklogReport', [
  field('logStartOffset', 'int64'),
  field('startOffset', 'int64'),
  field('delayed', 'int64'),
  field('waiting', 'int64'),
  field('acquired', 'int64'),
  { ...field('delayedRecords', '[]DelayedRecord'), fields: recordFields },
  { ...field('unfinishedRecords', '[]UnfinishedRecord'), fields: recordFields },
  field('delayedLimit', 'int32'),
  field('unfinishedLimit', 'int32'),
  optionalCount(0, 'finishedLater'),
  optionalCount(1, 'bytesBeforeStart'),
  optionalCount(2, 'bytesToMove'),
  optionalCount(3, 'failedJobs'),
  optionalCount(4, 'runningJobs'),
  optionalCount(5, 'schedules'),
  optionalCount(6, 'ticketsEnd'),
  { ...tagged(7, 'commandEffects', '[]Effect'), fields: [field('removed', 'int8'), field('keptTicket', 'string')] },
  tagged(16, 'waitingByPriority', '[]int64'),
  {
    ...tagged(17, 'jobGroups', '[]JobGroup'),
    fields: [field('group', 'string'), ...['waiting', 'acquired', 'delayed'].map((name) => field(name, 'int64'))]
  },
  optionalCount(18, 'jobGroupCount'),
  optionalCount(19, 'retrying'),
  {
    ...tagged(40, 'failedPages', '[]FailedPage'),
    fields: [
      field('count', 'int64'),
      field('ids', '[]string'),
      field('stableOffset', 'int64'),
      field('highWatermark', 'int64')
    ]
  }
])
