// Mutants of packages/plugins/iceberg.
import type { Mutant } from '../mutant.ts'

export const icebergMutants: readonly Mutant[] = [
  {
    name: 'iceberg: a tombstone without a route is skipped',
    breaks: 'a copy equals its source, or the task stops',
    file: 'packages/plugins/iceberg/src/changes.ts',
    edits: [['isEnvelopeField || changeTopics.has(record.topic)', 'true']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/settings.test.ts',
      title: 'a tombstone without a route is rejected, unless it repeats a change event'
    }
  },
  {
    name: 'iceberg: a field without a column vanishes',
    breaks: 'a copy equals its source, or the task stops',
    file: 'packages/plugins/iceberg/src/columns/features.ts',
    edits: [['given.evolves === undefined &&', 'false &&']],
    killedBy: { file: 'packages/plugins/iceberg/test/integration/task.sim.ts', title: 'an older table keeps its types' }
  },
  {
    name: 'iceberg: a commit publishes its equality deletes',
    breaks: 'I3',
    file: 'packages/plugins/iceberg/src/batch.ts',
    edits: [[' || isMaintained(this.#environment, this.table)', '']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/integration/publication.sim.ts',
      title: 'a commit that loses a race converts its deletes again, together with those of the other writer'
    },
    simulation: 'packages/plugins/iceberg/test/integration/publication.sim.ts'
  },
  {
    name: 'rules: a second retype forgets the first column',
    breaks: '--retype',
    file: 'packages/plugins/iceberg/src/columns/evolution.ts',
    edits: [['[old.id, ...earlierIds]', '[old.id]']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/columns/evolution.test.ts',
      title: 'after two retypes, a value of the first type goes into the first column'
    }
  },
  {
    name: 'pipelines: a negative time is garbled in an Iceberg table',
    breaks: 'CN1',
    file: 'packages/plugins/iceberg/src/columns/times.ts',
    edits: [['if (nanos < 0n) return `-', 'if (false) return `-']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/columns/times.test.ts',
      title: 'a negative time, as MySQL has, keeps its sign and its digits'
    }
  },
  {
    name: 'iceberg: the command uses a cached partition count after a failed lookup',
    breaks: 'a truncate is applied only in its order',
    file: 'packages/services/connect/src/keyed/table-reader.ts',
    edits: [['await this.findPartial(whole)', 'await this.findPartial(whole).catch(() => new Set<string>())']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/integration/grown-topic.sim.ts',
      title: 'the command does not take a failed lookup'
    }
  },
  {
    name: 'iceberg: the command trusts the loss note of a deleted topic',
    breaks: 'a table resumes only at an intact snapshot',
    file: 'packages/plugins/iceberg/src/command/table-store.ts',
    edits: [['(note?.topicId ?? topicId) === topicId ? note : undefined', 'note']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/integration/readers.sim.ts',
      title: 'the end offsets of a deleted topic'
    }
  },
  {
    name: 'iceberg: a foreign record within a snapshot hides the rows before it',
    breaks: 'a table resumes only at the start of a snapshot',
    file: 'packages/services/connect/src/keyed/generations/recovery.ts',
    edits: [['count < FOREIGN_RECORDS_MAX', 'count < 0']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/integration/readers.sim.ts',
      title: 'a bad record in the snapshot'
    }
  },
  {
    name: 'iceberg: staged rows are committed to the visible branch',
    breaks: 'I3',
    file: 'packages/plugins/iceberg/src/generations/staging.ts',
    edits: [['[name === undefined ? update : {', '[update, name === undefined ? update : {']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/integration/generations.sim.ts',
      title: 'an abandoned generation loses its branch and files'
    }
  },
  {
    name: 'iceberg: a swap keeps the rows of the old generation',
    breaks: 'I1',
    file: 'packages/plugins/iceberg/src/generations/swap.ts',
    edits: [['truncates: true', 'truncates: false']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/integration/generations.sim.ts',
      title: 'a complete generation is swapped in after a restart, even if no record arrives'
    },
    simulation: 'packages/plugins/iceberg/test/integration/generations.sim.ts'
  },
  {
    name: 'iceberg: rows from before a backfill are committed after it',
    breaks: 'I1',
    file: 'packages/plugins/iceberg/src/generations/tracker.ts',
    edits: [['hasOtherColumns || ', '']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/integration/generations.sim.ts',
      title: 'before another task swapped or backfilled'
    }
  },
  {
    name: 'iceberg: expiry removes files that are in use',
    breaks: 'I2',
    file: 'packages/plugins/iceberg/src/maintenance/expiry.ts',
    edits: [['files.size > 0', 'false']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/integration/maintenance.sim.ts',
      title: "expiry keeps a file that has moved to another manifest, and another writer's file that no snapshot uses"
    },
    simulation: 'packages/plugins/iceberg/test/integration/exactly-once.sim.ts'
  },
  {
    name: 'iceberg: two tasks merge the same files',
    breaks: 'I1',
    file: 'packages/plugins/iceberg/src/maintenance/merge.ts',
    edits: [['!hasAll || ', '']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/integration/maintenance.sim.ts',
      title: 'a merge that another has overtaken duplicates no row, leaves no file, and begins again'
    },
    simulation: 'packages/plugins/iceberg/test/integration/exactly-once.sim.ts'
  },
  {
    name: 'iceberg: new position deletes replace the earlier ones',
    breaks: 'I1',
    file: 'packages/plugins/iceberg/src/maintenance/merge.ts',
    edits: [['await rows.readPositions(file)', 'await rows.readPositions({ ...file, file_path: "" })']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/integration/maintenance.sim.ts',
      title: 'a file gets one file of position deletes, and is written again only when 30 percent of it are deleted'
    },
    simulation: 'packages/plugins/iceberg/test/integration/exactly-once.sim.ts'
  },
  {
    name: 'iceberg: a late task is not fenced',
    breaks: 'I1',
    file: 'packages/plugins/iceberg/src/offsets.ts',
    edits: [['(topic.offsets[source.partition] ?? 0) !== range.stored', 'false']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/integration/catalogs.test.ts',
      title: "a commit reads its offsets again, since the catalog's requirements do not cover properties"
    },
    simulation: 'packages/plugins/iceberg/test/integration/exactly-once.sim.ts'
  },
  {
    name: 'iceberg: offsets ignore the id of their topic',
    breaks: 'I1',
    file: 'packages/plugins/iceberg/src/offsets.ts',
    edits: [[' && id === topicId', '']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/integration/task.sim.ts',
      title: 'each partition, topic and topic id of one delivery has its own offsets'
    },
    simulation: 'packages/plugins/iceberg/test/integration/exactly-once.sim.ts'
  },
  {
    name: 'iceberg: a stale task publishes its draft',
    breaks: 'I1',
    file: 'packages/plugins/iceberg/src/reload.ts',
    edits: [['!isDeepStrictEqual(describe(table.metadata), describe(this.#base))', 'false']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/integration/publication.sim.ts',
      title: 'a stale task cannot publish its reload'
    }
  },
  {
    name: 'iceberg: a published draft keeps the truncated rows',
    breaks: 'I1',
    file: 'packages/plugins/iceberg/src/reload.ts',
    edits: [['truncates: true', 'truncates: false']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/integration/publication.sim.ts',
      title: 'a lone truncate is published after three seconds'
    }
  },
  {
    name: 'iceberg: dropped rows are not read again',
    breaks: 'I1',
    file: 'packages/plugins/iceberg/src/sink.ts',
    edits: [['this.environment.context.rewind?.()', '']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/integration/task.sim.ts',
      title: 'a lost partition with held records drops all uncommitted ones, even in the middle of a write'
    },
    simulation: 'packages/plugins/iceberg/test/integration/exactly-once.sim.ts'
  },
  {
    name: "iceberg: the group's offsets pass uncommitted rows",
    breaks: 'I1',
    file: 'packages/plugins/iceberg/src/sink.ts',
    edits: [['position.heldFrom ??= position.openDelete ?? offset', '']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/integration/task.sim.ts',
      title: 'offsets are held from the first record until its commit, whose interval later records do not prolong'
    },
    simulation: 'packages/plugins/iceberg/test/integration/exactly-once.sim.ts'
  },
  {
    name: 'iceberg: a truncate is published without the rest of its transaction',
    breaks: 'I3',
    file: 'packages/plugins/iceberg/src/sink.ts',
    edits: [['!table.isDraft && findTransactionId(record) !== undefined', 'false']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/integration/publication.sim.ts',
      title: 'a task that stops during a reload keeps the old rows'
    }
  },
  {
    name: 'iceberg: a new column is not backfilled',
    breaks: 'I1',
    file: 'packages/plugins/iceberg/src/table-changes.ts',
    edits: [['plan.backfill !== undefined', 'false']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/integration/generations.sim.ts',
      title: 'a new column with a default is backfilled'
    }
  },
  {
    name: 'iceberg: a commit is not conditional on its branch',
    breaks: 'I1',
    file: 'packages/plugins/iceberg/src/table/rest-catalog.ts',
    edits: [["found.push(ref(update['ref-name']))", 'continue']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/integration/catalogs.test.ts',
      title: 'each change requires the table and the part of it that the change was made for'
    },
    simulation: 'packages/plugins/iceberg/test/integration/exactly-once.sim.ts'
  },
  {
    name: 'iceberg: a commit is conditional on only one head',
    breaks: 'I1',
    file: 'packages/plugins/iceberg/src/table/rest-catalog.ts',
    edits: [['found.push(...generationBranches(base, updates).map(ref))', '']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/integration/generations.sim.ts',
      title: 'is conditional on the head of the staging branch too'
    }
  },
  {
    name: 'iceberg: a merged file escapes later deletes',
    breaks: 'I1',
    file: 'packages/plugins/iceberg/src/table/snapshots.ts',
    edits: [['replaces?.sequence ?? sequence', 'sequence']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/integration/maintenance.sim.ts',
      title: 'an update that is committed during a merge still replaces its row'
    },
    simulation: 'packages/plugins/iceberg/test/integration/exactly-once.sim.ts'
  },
  {
    name: 'iceberg: files of a commit with an unknown result are discarded',
    breaks: 'I2',
    file: 'packages/plugins/iceberg/src/table/snapshots.ts',
    edits: [['attempts.every(isLost)', 'true']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/integration/catalogs.test.ts',
      title: 'a commit that the catalog applies after the task has given up still has its files'
    },
    simulation: 'packages/plugins/iceberg/test/integration/exactly-once.sim.ts'
  },
  {
    name: 'missing answers: a lagging broker hides the control topic',
    breaks: 'I1',
    file: 'packages/plugins/iceberg/src/takeover.ts',
    edits: [['if (!wasUsed) return []', 'return []']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/integration/takeover.test.ts',
      title: 'a control topic that a lagging broker does not know'
    }
  },
  {
    name: 'iceberg: dynamic routing skips a row without the route field',
    breaks: 'dynamic routing stores or rejects every row',
    file: 'packages/plugins/iceberg/src/changes.ts',
    edits: [["'write' || routes.length === 0", "'write'"]],
    killedBy: {
      file: 'packages/plugins/iceberg/test/integration/task.sim.ts',
      title: 'a missing table of dynamic routing rejects its rows until it exists, and a row or delete needs a route'
    }
  },
  {
    name: "iceberg: another writer's position deletes apply to every data file",
    breaks: 'a rewrite keeps every row that a reader sees',
    file: 'packages/plugins/iceberg/src/table/table-rows.ts',
    edits: [['if (path === data.file_path) positions', 'positions']],
    killedBy: {
      file: 'packages/plugins/iceberg/test/integration/live-rows.test.ts',
      title: "another writer's position deletes remove only the rows of the files that they name"
    }
  }
]
