import type { Mutant } from './mutant.ts'

export const roleMutants: readonly Mutant[] = [
  {
    name: 'roles: a prefix widens the fixed names of a role',
    breaks: 'a role grants only its table',
    file: 'packages/security/src/grants.ts',
    edits: [["template.includes('{') && ", '']],
    killedBy: { file: 'packages/security/test/grants.test.ts', title: 'a prefix applies to the given names' }
  },
  {
    name: 'roles: a missing topic counts as existing if its creation is denied',
    breaks: 'ifNotExists succeeds only for a topic that exists',
    file: 'packages/client/src/admin/topics.ts',
    edits: [['[...existing, ...values.keys()]', '[...existing, ...denied]']],
    killedBy: { file: 'test/restricted/programs.sim.ts', title: 'ifNotExists accepts a topic that exists' }
  }
]
