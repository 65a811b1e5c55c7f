// Bugs in single rules that the model-based tests rarely reach. Each has a test of its own.
import type { MutantsBySimulation } from './mutant.ts'

export const ruleMutants: MutantsBySimulation = {
  'test/backup/writing/pruning.sim.ts': [
    {
      name: 'rules: one later backup is enough to prune a backup',
      breaks: '--keep',
      file: 'packages/backup/src/backup/prune.ts',
      edits: [
        [
          'kept.filter((later) => replaces(later, manifest)).length >= count',
          'kept.some((later) => replaces(later, manifest))'
        ]
      ]
    }
  ],
  'test/backup/resume.sim.ts': [
    {
      name: 'rules: a restore resumes with a different time',
      breaks: '--as-of',
      file: 'packages/backup/src/restore/marks.ts',
      edits: [['manifest.timeMs, asOfMs, ', 'manifest.timeMs, ']]
    }
  ],
  'test/queue/reused-offsets.sim.ts': [
    {
      name: 'rules: a worker identifies a job by its offset alone',
      breaks: 'at-least-once delivery',
      file: 'packages/client/src/share/worker/worker.ts',
      edits: [['known?.record.timestamp === record.timestamp', 'known !== undefined']]
    }
  ],
  'test/apply/users.sim.ts': [
    {
      name: 'rules: apply removes a DENY before the ALLOW that it limits',
      breaks: 'the order of ACL changes',
      file: 'packages/operations/src/apply/plan/acls.ts',
      edits: [["of ['ALLOW', 'DENY']", "of ['DENY', 'ALLOW']"]]
    }
  ],
  'packages/connectors/test/iceberg/columns/evolution.test.ts': [
    {
      name: 'rules: a second retype forgets the first column',
      breaks: '--retype',
      file: 'packages/connectors/src/iceberg/columns/evolution.ts',
      edits: [['[old.id, ...earlierIds]', '[old.id]']]
    }
  ]
}
