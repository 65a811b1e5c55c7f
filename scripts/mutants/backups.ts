// Bugs in the rules that decide what a restore writes, and which gaps it reports.
import type { Mutant } from './mutant.ts'

export const backupMutants: readonly Mutant[] = [
  {
    name: 'backups: a restore commits aborted records',
    breaks: 'T1',
    file: 'packages/backup/src/restore/plan/selection.ts',
    edits: [["if (record?.type !== 'COMMIT')", 'if (record === undefined)']],
    killedBy: { file: 'packages/backup/test/selection.test.ts', title: 'no time and no cut tears a transaction' }
  },
  {
    name: 'backups: a restore splits a transaction at the cut',
    breaks: 'T1',
    file: 'packages/backup/src/restore/plan/transactions.ts',
    edits: [['part.epoch <= lastEpoch', 'part.isEarly']],
    killedBy: { file: 'packages/backup/test/selection.test.ts', title: 'no time and no cut tears a transaction' }
  },
  {
    name: 'backups: a restored group starts beyond an incomplete log',
    breaks: 'no restored group skips a record',
    file: 'packages/backup/src/restore/plan/groups.ts',
    edits: [['log.endsEarly ? log.endOffset : Infinity', 'Infinity']],
    killedBy: {
      file: 'packages/backup/test/restore-plan.test.ts',
      title: 'a plan writes the offsets, settings and group state of its situation'
    }
  },
  {
    name: 'backups: records that were deleted between two backups are not reported',
    breaks: 'every missing range has a finding',
    file: 'packages/backup/src/restore/plan/roll-forward.ts',
    edits: [["else findings.push({ ...describeMissing(copies), ...unsaved, cause: 'deleted' })", '']],
    killedBy: {
      file: 'packages/backup/test/restore-plan.test.ts',
      title: 'rolling forward needs an option only for what retention and queue cleanup do not explain'
    }
  },
  {
    name: 'backups: records that were compacted between two backups are not reported',
    breaks: 'every missing range has a finding',
    file: 'packages/backup/src/restore/plan/roll-forward.ts',
    edits: [['if (added.hole !== undefined &&', 'if (false &&']],
    killedBy: {
      file: 'packages/backup/test/restore-plan.test.ts',
      title: 'rolling forward needs an option only for what retention and queue cleanup do not explain'
    }
  },
  {
    name: 'backups: an unreadable partition is restored as complete',
    breaks: 'every missing range has a finding',
    file: 'packages/backup/src/restore/plan/roll-forward.ts',
    edits: [['if (failure === undefined)', 'if (true)']],
    killedBy: {
      file: 'packages/backup/test/restore-plan.test.ts',
      title: 'a plan has exactly the findings of its situation'
    }
  },
  {
    name: 'backups: a restored schema id changes its meaning',
    breaks: 'every schema id keeps its meaning',
    file: 'packages/backup/src/restore/plan/schemas.ts',
    edits: [['if (merge.add(version, registry.state))', 'if (merge.add(version, registry.state) || true)']],
    killedBy: {
      file: 'test/backup/schemas.sim.ts',
      title: 'a conflicting id or reference stops only the topics that use it'
    }
  },
  {
    name: 'backups: a backup continues that of another cluster',
    breaks: 'a location has the backups of one cluster',
    file: 'packages/backup/src/backup/backup.ts',
    edits: [['if (ownerId !== clusterId)', 'if (false)']],
    killedBy: {
      file: 'packages/backup/test/backup/omissions.sim.ts',
      title: 'a location with the backups of another cluster is refused'
    }
  },
  {
    name: 'backups: a restore writes into an existing topic',
    breaks: 'a restore overwrites nothing',
    file: 'packages/backup/src/restore/plan/targets.ts',
    edits: [['if (isResumed) {', 'if (true) {']],
    killedBy: {
      file: 'packages/backup/test/restore-plan.test.ts',
      title: 'a plan has exactly the findings of its situation'
    }
  },
  {
    name: 'backups: the last copy of a lost log gets no hold',
    breaks: 'the last copy of lost records is kept',
    file: 'packages/backup/src/backup/plan.ts',
    edits: [['if (topics.length > 0) holds.push({ backup, topics })', '']],
    killedBy: { file: 'packages/backup/test/backup-plan.test.ts', title: 'a diverged log is lost' }
  },
  {
    name: 'backups: a hold is reported but not stored',
    breaks: 'the last copy of lost records is kept',
    file: 'packages/backup/src/backup/backup.ts',
    edits: [['await archive.hold(backup, topics)', 'void 0']],
    killedBy: { file: 'packages/backup/test/backup/holds.sim.ts', title: 'a lost topic is held' }
  },
  {
    name: 'backups: pruning ignores a hold',
    breaks: 'the last copy of lost records is kept',
    file: 'packages/backup/src/prune/plan.ts',
    edits: [["if (backup.isHeld) reasons.push('held')", '']],
    killedBy: { file: 'packages/backup/test/prune-plan.test.ts', title: 'every held backup is kept' }
  },
  {
    name: 'backups: a partition without the marker of a commit counts as complete',
    breaks: 'T1',
    file: 'packages/backup/src/backup/cut.ts',
    edits: [[' || producer?.currentTransactionStartOffset !== undefined', '']],
    killedBy: { file: 'packages/backup/test/backup/cut.test.ts', title: 'the marker of a commit never arrives' }
  },
  {
    name: 'backups: a partition with unknown producers counts as having its marker',
    breaks: 'T1',
    file: 'packages/backup/src/backup/cut.ts',
    edits: [['producers === undefined || ', '']],
    killedBy: { file: 'packages/backup/test/backup/cut.test.ts', title: 'the marker of a commit never arrives' }
  }
]
