// Bugs that appear only in a cluster that someone else runs.
import type { Mutant } from './mutant.ts'

const REPARTITIONS = 'packages/streams/test/retention/repartitions.sim.ts'
const THREAD = 'packages/streams/src/thread/stream-thread.ts'
const breaks = 'the loss of unprocessed records of a repartition topic is reported'

export const restrictedMutants: readonly Mutant[] = [
  {
    name: 'restricted: a task starts silently after deleted records',
    breaks,
    file: 'packages/streams/src/thread/start-offsets.ts',
    edits: [['onDeleted?.(committed)', 'void onDeleted']],
    killedBy: { file: REPARTITIONS, title: 'records that expire from a repartition topic during a stop' }
  },
  {
    name: 'restricted: a running task skips deleted records silently',
    breaks,
    file: THREAD,
    edits: [['this.#reportDeleted(position)', '']],
    killedBy: { file: REPARTITIONS, title: 'records that expire from a repartition topic ahead of a running task' }
  },
  {
    name: 'restricted: a declared retention removes the sentinel of a compacted changelog',
    breaks: 'apply replaces a sentinel only with consent, or with a declaration that keeps every window',
    file: 'packages/operations/src/apply/plan/changelogs.ts',
    edits: [["topic.configs['cleanup.policy']", "after['cleanup.policy']"]],
    killedBy: { file: 'test/apply/changelogs.sim.ts', title: 'a changelog keeps its sentinel' }
  },
  {
    name: 'restricted: only the first name of a role is checked for *',
    breaks: 'a role refuses a name that its ACLs cannot match',
    file: 'packages/security/src/grants.ts',
    edits: [['names.includes(WILDCARD)', 'names[0] === WILDCARD']],
    killedBy: { file: 'packages/security/test/grants.test.ts', title: 'a grant is refused if a name is missing' }
  },
  {
    name: 'restricted: the narrow form of a role keeps its permission on the cluster',
    breaks: 'the narrow form of a role cannot administer the cluster',
    file: 'packages/security/src/grants.ts',
    edits: [['!isNarrow || whenOmitted === undefined', 'true']],
    killedBy: { file: 'packages/security/test/grants.test.ts', title: 'a role that can change the cluster reports it' }
  },
  {
    name: 'restricted: a revocation removes a shared ACL without asking',
    breaks: 'revoking a role does not silently break another',
    file: 'packages/operations/src/access/roles.ts',
    edits: [['(isShared || isPartial)', 'isPartial']],
    killedBy: { file: 'packages/operations/test/roles.test.ts', title: 'a revocation never breaks another role' }
  },
  {
    name: 'restricted: the ACLs for every user are ignored after a grant or revocation',
    breaks: 'a revocation reports the access that remains',
    file: 'packages/operations/src/access/decisions.ts',
    edits: [['[principal, EVERYONE]', '[principal]']],
    killedBy: {
      file: 'packages/operations/test/roles.test.ts',
      title: 'a revocation reports what other ACLs still allow'
    }
  },
  {
    name: 'restricted: rejected tombstones are reported after the owner has turned them off',
    breaks: 'a healthy application is quiet',
    file: 'packages/streams/src/retention/duties.ts',
    edits: [['!== undefined && duties.tombstonesAfterMs < NEVER', '!== undefined']],
    killedBy: { file: 'packages/streams/test/retention/duties.test.ts', title: 'the duties follow from the settings' }
  }
]
