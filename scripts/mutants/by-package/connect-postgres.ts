// Mutants of packages/plugins/connect-postgres.
import type { Mutant } from '../mutant.ts'

export const connectPostgresMutants: readonly Mutant[] = [
  {
    name: 'postgres repeats: rows that were never published are marked',
    breaks: 'a sink skips only the repeated rows that it has received before',
    file: 'packages/plugins/connect-postgres/src/tables/transitions.ts',
    edits: [['mayHaveUnloggedRows({ from, to }) ? owe : oweRepeat', 'oweRepeat']],
    killedBy: { file: 'packages/plugins/connect-postgres/test/tables.test.ts', title: 'marked as a repeat' }
  },
  {
    name: 'postgres repeats: the rows of a partition that was unlogged are marked',
    breaks: 'a sink skips only the repeated rows that it has received before',
    file: 'packages/plugins/connect-postgres/src/tables/logged-writes.ts',
    edits: [['fileWriters?.every((writer) => isLogged(writer))', 'fileWriters']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/logged-writes.test.ts',
      title: 'has only logged rows'
    }
  },
  {
    name: 'postgres source: a new table without a replica identity is omitted',
    breaks: 'a copy equals its source, or the task stops',
    file: 'packages/plugins/connect-postgres/src/tables/omissions.ts',
    edits: [['if (!stopsForOmissions) return position', 'return position']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/source-publication.sim.ts',
      title: 'a source that keeps copies stops for a table that it omits, but not during a migration'
    }
  },
  {
    name: 'postgres sink: an upsert keeps a cleared field',
    breaks: 'a copy equals its source, or the task stops',
    file: 'packages/plugins/connect-postgres/src/sink/sink-statements.ts',
    edits: [["typeof index === 'string'", 'false']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/sink.test.ts',
      title: 'a record that omits a column with a value stops the sink, even if it tolerates errors'
    }
  },
  {
    name: 'sink: an upsert sink ignores deletes by default',
    breaks: 'a copy equals its source, or the task stops',
    file: 'packages/plugins/connect-postgres/src/sink/sink-rows.ts',
    edits: [['if (!stopsAt[event]) return', 'return']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/sink.test.ts',
      title: 'an upsert sink stops at a delete or truncate'
    }
  },
  {
    name: 'the polling source reads past an open transaction',
    breaks: 'polling misses no committed row',
    file: 'packages/plugins/connect-postgres/src/polling/poller.ts',
    edits: [['if (awaited.length === 0) return { end }', 'return { end }']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/polling-task.test.ts',
      title: 'rows wait for the transactions that were open when they were seen, and for no later one'
    }
  },
  {
    name: 'the polling source never sweeps a table',
    breaks: 'polling misses no committed row',
    file: 'packages/plugins/connect-postgres/src/polling/order.ts',
    edits: [['if (range.sweepsTo !== undefined) {', 'if (false) {']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/integration/late-rows.e2e.ts',
      title: 'every insert and update of a table is sent once, whatever its timestamp'
    }
  },
  {
    name: 'the polling source forgets the transactions that were open for long',
    breaks: 'polling misses no committed row',
    file: 'packages/plugins/connect-postgres/src/polling/lookback.ts',
    edits: [['const searched = lowest(floors)', 'const searched = this.#recent']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/integration/late-rows.e2e.ts',
      title: 'a table that is polled by timestamp waits for no transaction, and gets each late row once'
    }
  },
  {
    name: 'the polling source forgets its delivered rows at a restart',
    breaks: 'without a sweep, a row is sent once for each timestamp',
    file: 'packages/plugins/connect-postgres/src/polling/poller.ts',
    edits: [['lookback.recall(checkpoint, plan.recent.serial)', '']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/integration/late-rows.e2e.ts',
      title: 'without a sweep, a row is sent once for each of its timestamps'
    }
  },
  {
    name: 'the polling source takes a late row without a key for an equal one that it has sent',
    breaks: 'polling misses no committed row',
    file: 'packages/plugins/connect-postgres/src/polling/poller.ts',
    edits: [['if (key.length === 0 && !isSwept) return () => undefined', '']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/integration/late-rows.e2e.ts',
      title: 'without a key, a late row is sent even if it could be an update of another row'
    }
  },
  {
    name: 'a misspelled exclusion hides nothing and stops nothing',
    breaks: 'an excluded column is never published',
    file: 'packages/plugins/connect-postgres/src/exclusions.ts',
    edits: [['if (unmatched === undefined) continue', 'if (unmatched === undefined || names.length > 0) continue']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/polling-task.test.ts',
      title: 'an exclusion that has never matched stops a source, and a dropped table does not'
    }
  },
  {
    name: 'handovers: a snapshot replaces the events of an outbox',
    breaks: 'a paused table loses no event',
    file: 'packages/plugins/connect-postgres/src/changes.ts',
    edits: [['settings.resnapshots && settings.hasSnapshots &&', 'settings.hasSnapshots &&']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/unreadable.test.ts',
      title: 'a change that no snapshot may replace fails the task, and arrives after the grant'
    }
  },
  {
    name: 'handovers: a withheld change is never repaired',
    breaks: 'a paused table loses no row',
    file: 'packages/plugins/connect-postgres/src/changes.ts',
    edits: [['this.position = withRepair(this.position, id)', '']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/unreadable.test.ts',
      title: 'a change whose large value cannot be read is withheld, and a snapshot replaces it'
    }
  },
  {
    name: "pipelines: a PostgreSQL connector's settings outlast their transaction",
    breaks: 'a connector leaves no state in a pooled session',
    file: 'packages/plugins/connect-postgres/src/database.ts',
    edits: [
      ["'' : settingsStatement(this.settings, 'transaction')", "'' : settingsStatement(this.settings, 'session')"]
    ],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/sink.test.ts',
      title: 'each transaction of the sink is durable and has its search path, and the session is unchanged'
    }
  },
  {
    name: 'handovers: a repair continues behind a withheld change',
    breaks: 'a paused table loses no row',
    file: 'packages/plugins/connect-postgres/src/position.ts',
    edits: [['request.tableId !== tableId || !request.isRepair', 'true']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/unreadable.test.ts',
      title: 'another withheld change makes the repair start over'
    }
  },
  {
    name: 'pipelines: the replication slot passes changes that are not stored',
    breaks: 'CN1',
    file: 'packages/plugins/connect-postgres/src/replication.ts',
    edits: [['this.#sendStatus(this.#options.storedLsn())', 'this.#sendStatus(this.#receivedLsn)']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/source.sim.ts',
      title: 'the slot follows the stored offsets, which advance without changes too'
    }
  },
  {
    name: 'pipelines: a requested snapshot keeps stale rows silently',
    breaks: 'stale rows are reported',
    file: 'packages/plugins/connect-postgres/src/sink/generations/transitions.ts',
    edits: [[' || !isRequested(record) ||', ' || true ||']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/kept-rows.test.ts',
      title: 'a requested snapshot that is written in place warns of stale rows, and other snapshots do not'
    }
  },
  {
    name: 'pipelines: the PostgreSQL sink commits asynchronously',
    breaks: 'an offset is committed only for a durable write',
    file: 'packages/plugins/connect-postgres/src/sink/sink-tables.ts',
    edits: [["set_config('synchronous_commit', 'local', true)", 'true']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/sink.test.ts',
      title: 'each transaction of the sink is durable and has its search path, and the session is unchanged'
    }
  },
  {
    name: 'handovers: any slot on another server counts as upgraded',
    breaks: 'a gap in the changes is reported',
    file: 'packages/plugins/connect-postgres/src/slot.ts',
    edits: [['isPossible && isStated', 'isPossible']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/upgrade.test.ts',
      title: 'the source continues on another server only from the slot position that the user states'
    }
  },
  {
    name: 'handovers: a blocking snapshot completes ahead of its rows',
    breaks: 'a complete generation has all its rows',
    file: 'packages/plugins/connect-postgres/src/snapshots/blocking.ts',
    edits: [['position: tail.position, isBarrier: true', 'position: tail.position']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/snapshots.test.ts',
      title: 'a generation completes only after its loading records are acknowledged'
    }
  },
  {
    name: 'handovers: an unreadable table counts as copied',
    breaks: 'a paused table loses no row',
    file: 'packages/plugins/connect-postgres/src/snapshots/blocking.ts',
    edits: [['isUncopied && findReload(position, id) === undefined', 'false']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/unreadable.test.ts',
      title: 'a table that the initial snapshot cannot read is copied later, even after a restart'
    }
  },
  {
    name: 'handovers: a chunk is read without the lock guard',
    breaks: 'a snapshot yields its locks',
    file: 'packages/plugins/connect-postgres/src/snapshots/chunk.ts',
    edits: [['await guard.arm()', '']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/snapshots.test.ts',
      title: 'a snapshot releases its locks only when another statement waits'
    }
  },
  {
    name: 'handovers: an incremental snapshot completes ahead of its rows',
    breaks: 'a complete generation has all its rows',
    file: 'packages/plugins/connect-postgres/src/snapshots/incremental.ts',
    edits: [['position: beforeLast, isBarrier: true', 'position: beforeLast']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/snapshots.test.ts',
      title: 'a generation completes only after its loading records are acknowledged'
    }
  },
  {
    name: 'handovers: a snapshot ignores statements that wait for it',
    breaks: 'a snapshot yields its locks',
    file: 'packages/plugins/connect-postgres/src/snapshots/lock-guard.ts',
    edits: [['waiters.length === 0 || !this.#isArmed', 'true']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/snapshots.test.ts',
      title: 'a snapshot releases its locks only when another statement waits'
    }
  },
  {
    name: 'pipelines: a snapshot counts a running transaction as visible',
    breaks: "a snapshot row has its value at the stream's position",
    file: 'packages/plugins/connect-postgres/src/snapshots/watermark.ts',
    edits: [[' && !hidden.has(id)', '']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/tables.test.ts',
      title: 'visibility follows the 32-bit transaction ids of the log across a wraparound'
    }
  },
  {
    name: 'pipelines: a new shape is published before its offset is stored',
    breaks: 'a shape is stored before its records',
    file: 'packages/plugins/connect-postgres/src/source.ts',
    edits: [['isBarrier || position.registry !== reached?.registry', 'isBarrier']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/source.sim.ts',
      title: 'a batch that changes the known tables has its offset stored before the next batch'
    }
  },
  {
    name: 'pipelines: a recreated publication goes unnoticed',
    breaks: 'every row of a captured table reaches its topic',
    file: 'packages/plugins/connect-postgres/src/tables/shape.ts',
    edits: [[' || hasLeftPublication(interval)', '']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/tables.test.ts',
      title: 'a table needs a snapshot if its publication or a partition was interrupted'
    }
  },
  {
    name: 'pipelines: omitted operations go unnoticed',
    breaks: 'every row of a captured table reaches its topic',
    file: 'packages/plugins/connect-postgres/src/tables/shape.ts',
    edits: [['restored.length > 0', 'false']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/tables.test.ts',
      title: 'a table needs a snapshot if its publication or a partition was interrupted'
    }
  },
  {
    name: 'pipelines: a reattached partition goes unnoticed',
    breaks: 'every row of a captured table reaches its topic',
    file: 'packages/plugins/connect-postgres/src/tables/shape.ts',
    edits: [['attachedBy !== (old?.attachedBy ?? attachedBy)', 'false']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/tables.test.ts',
      title: 'a table needs a snapshot if its publication or a partition was interrupted'
    }
  },
  {
    name: 'pipelines: a stream keeps the former name of a partitioned table',
    breaks: 'every row of a captured table reaches its topic',
    file: 'packages/plugins/connect-postgres/src/tables/stream-cache.ts',
    edits: [['partitions.length > 0 || ', '']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/stream-cache.test.ts',
      title: 'a stream is replaced only if its server has missed a change'
    }
  },
  {
    name: 'pipelines: the stream of an old server omits an attached table',
    breaks: 'every row of a captured table reaches its topic',
    file: 'packages/plugins/connect-postgres/src/tables/stream-cache.ts',
    edits: [['if (!isReliable && ', 'if (false && ']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/stream-cache.test.ts',
      title: 'a stream is replaced only if its server has missed a change'
    }
  },
  {
    name: 'pipelines: a changed table keeps its shape version',
    breaks: 'the shape version grows with each change',
    file: 'packages/plugins/connect-postgres/src/tables/transitions.ts',
    edits: [['state.version + 1', 'state.version']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/tables.test.ts',
      title: 'the shape version grows with each change of the columns, and only then'
    }
  },
  {
    name: 'pipelines: one logged row explains all rows of its transaction',
    breaks: 'every row of a captured table reaches its topic',
    file: 'packages/plugins/connect-postgres/src/tables/logged-writes.ts',
    edits: [[' && logged.rowCount >= rowCount', '']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/logged-writes.test.ts',
      title: 'rows have bypassed the log unless it has delivered as many of their transaction'
    }
  },
  {
    name: 'pipelines: a table that was emptied while unlogged keeps its rows in the topic',
    breaks: 'a topic has no rows that its table has lost',
    file: 'packages/plugins/connect-postgres/src/tables/logged-writes.ts',
    edits: [[' || lacksTruncate', '']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/logged-writes.test.ts',
      title: 'only a truncate since the last poll explains an emptied table'
    }
  },
  {
    name: 'pipelines: a renamed column loses its exclusion',
    breaks: 'only the settings lift an exclusion',
    file: 'packages/plugins/connect-postgres/src/tables/transitions.ts',
    edits: [[', ...restrictedNames(position, id, number)', '']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/tables.test.ts',
      title: 'an excluded column stays excluded under a new name'
    }
  },
  {
    name: 'handovers: a restored database loses the exclusions of renamed columns',
    breaks: 'an excluded column is never published',
    file: 'packages/plugins/connect-postgres/src/upgrade.ts',
    edits: [['registry: { ...registry, restricted }', 'registry']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/upgrade.test.ts',
      title: 'a renamed excluded column stays excluded in a database that was restored from a dump'
    }
  },
  {
    name: 'PostgreSQL sink: the first source table of a topic gets all its rows',
    breaks: 'a row is written to the table that its record names',
    file: 'packages/plugins/connect-postgres/src/sink/sink-dialect.ts',
    edits: [['!dependsOnRecord && ', '']],
    killedBy: {
      file: 'packages/plugins/connect-postgres/test/sink.test.ts',
      title: 'records of one topic go to the tables of their own source'
    }
  }
]
