import type { MutantsBySimulation } from './mutant.ts'

export const applyMutants: MutantsBySimulation = {
  'test/apply/model/model.sim.ts': [
    {
      name: 'apply: a retention is judged without its policy',
      breaks: 'AP2',
      file: 'packages/operations/src/apply/plan/topic-losses.ts',
      edits: [["retention['cleanup.policy'].includes('delete') &&", "before['cleanup.policy'].includes('delete') &&"]],
      killedBy: { file: 'test/apply/rules.sim.ts', title: 'a loss is counted, and needs consent' }
    },
    {
      name: 'apply: records above the high watermark do not count',
      breaks: 'AP2',
      file: 'packages/operations/src/records/extents.ts',
      edits: [['includeUnreplicated: true', 'includeUnreplicated: false']],
      killedBy: {
        file: 'packages/operations/test/extents.sim.ts',
        title: 'the extent of a partition includes the records above its high watermark'
      }
    },
    {
      name: 'apply: longs are compared as doubles',
      breaks: 'AP1',
      file: 'packages/client/src/admin/differences.ts',
      edits: [['String(BigInt(plain))', 'String(Number(plain))']],
      killedBy: { file: 'test/apply/rules.sim.ts', title: 'numbers keep their digits, and a wrong name gets its line' }
    },
    {
      name: 'apply: an ACL that leaves the file stays',
      breaks: 'AP1',
      file: 'packages/operations/src/apply/plan/users.ts',
      edits: [['findLackingAcls(state.acls, wanted)', 'isDeleted ? state.acls : []']],
      killedBy: { file: 'test/apply/users.sim.ts', title: 'a declared user is complete, and other principals stay' }
    },
    {
      name: 'apply: a topic that cannot be read counts as unchanged',
      breaks: 'AP1',
      file: 'packages/operations/src/apply/plan/topic-state.ts',
      edits: [
        ["error?.code === 'TOPIC_AUTHORIZATION_FAILED') {", "error?.code === 'TOPIC_AUTHORIZATION_FAILED') {\ncontinue"]
      ],
      killedBy: { file: 'test/apply/rules.sim.ts', title: 'a topic that may not be read is not planned' }
    },
    {
      name: 'apply: settings are not validated before the first write',
      breaks: 'AP1',
      file: 'packages/operations/src/apply/plan/topic-steps.ts',
      edits: [['  await validateSettings(draft, changes)\n', '']],
      killedBy: { file: 'test/apply/rules.sim.ts', title: 'everything is checked before the first write' }
    }
  ]
}
