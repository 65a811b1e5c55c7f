// Bugs in the permissions of the services' routes, and in actions that must be refused before their first effect.
import type { GateTest, Mutant } from './mutant.ts'

const inRoutes = (file: string, title: string): GateTest => ({ file: `test/restricted/routes/${file}.sim.ts`, title })
const REGISTRY_WALK = inRoutes('registry', 'no route of the registry serves a stranger')
const REPLAY_ALL = inRoutes('refused-actions', 'a refused replay of all dead letters sends none')

export const routeMutants: readonly Mutant[] = [
  {
    name: 'routes: the registry ignores the declared permission',
    breaks: 'a route checks its permission',
    file: 'packages/registry-server/src/registry.ts',
    edits: [['await authorize(call)', '']],
    killedBy: REGISTRY_WALK
  },
  {
    name: "routes: a refusal names an alias's target",
    breaks: 'no response has a hidden name',
    file: 'packages/registry-server/src/rights.ts',
    edits: [['resource = isAlias ?', 'resource = false ?']],
    killedBy: REGISTRY_WALK
  },
  {
    name: 'routes: the registry lists every context',
    breaks: 'no response has a hidden name',
    file: 'packages/registry-server/src/routes.ts',
    edits: [["if (rights('DESCRIBE')) return", 'return']],
    killedBy: REGISTRY_WALK
  },
  {
    name: 'routes: a refused deletion names a hidden referrer',
    breaks: 'no response has a hidden name',
    file: 'packages/registry-server/src/administration.ts',
    edits: [['referrers.find(({ subject }) => mayDescribe(rights, subject))', 'referrers[0]']],
    killedBy: inRoutes('registry', 'only the referrers that it may describe')
  },
  {
    name: 'routes: a refused send registers its schema',
    breaks: 'a refused request changes nothing',
    file: 'packages/rest-server/src/confluent/schemas.ts',
    edits: [["'WRITE', [choice.topic])", "'WRITE', [])"]],
    killedBy: inRoutes('http', 'no route of the HTTP service serves a stranger')
  },
  {
    name: 'routes: an export begins before its first read',
    breaks: 'a refusal precedes the response',
    file: 'packages/operations/src/records/transfer.ts',
    edits: [['if (!signal.aborted) throw error', '']],
    killedBy: inRoutes('console', 'no route of the console serves a stranger')
  },
  {
    name: 'routes: a replay sends before it can save its progress',
    breaks: 'a refused request changes nothing',
    file: 'packages/operations/src/cluster/dead-letters.ts',
    edits: [['if (letters === 0) {', 'if (false) {']],
    killedBy: REPLAY_ALL
  },
  {
    name: 'routes: a replay of all dead letters stops halfway',
    breaks: 'a refused request changes nothing',
    file: 'packages/operations/src/cluster/dead-letters.ts',
    edits: [['if (!isDryRun) await requireReplayPermissions', 'if (false) await requireReplayPermissions']],
    killedBy: REPLAY_ALL
  },
  {
    name: 'routes: replayDeadLetters sends to the replay topics that allow it',
    breaks: 'a refused request changes nothing',
    file: 'packages/client/src/failures/replay.ts',
    edits: [['[...replayTopics]', '[]']],
    killedBy: inRoutes('refused-actions', 'replayDeadLetters sends nothing without Write')
  },
  {
    name: 'routes: a skip copies its record before the refusal',
    breaks: 'a refused request changes nothing',
    file: 'packages/operations/src/cluster/dead-letters.ts',
    edits: [["await requireGroupPermission(clients.admin, 'READ', [groupId], type)", '']],
    killedBy: inRoutes('refused-actions', 'a refused skip copies no record')
  },
  {
    name: 'routes: a changed password does not report the other credential',
    breaks: 'an old password is reported',
    file: 'packages/cli/src/commands/kafka-configs-quotas.ts',
    edits: [['add.size === 0 ? undefined', 'true ? undefined']],
    killedBy: { file: 'test/operations/shop/exposure.sim.ts', title: 'kafka-configs reports the credential' }
  },
  {
    name: 'routes: a task starts for a user who may not move replicas',
    breaks: 'a refused request changes nothing',
    file: 'packages/operations/src/permissions.ts',
    edits: [['if (moves.length === 0 ||', 'if (moves.length >= 0 ||']],
    killedBy: inRoutes('refused-actions', 'a task that moves replicas does not start')
  },
  {
    name: 'routes: JSON passes control characters to a terminal',
    breaks: "users' text stays text",
    file: 'packages/odradek/src/commands/consume.ts',
    edits: [['shown(toJson(record, mark))', 'toJson(record, mark)']],
    killedBy: { file: 'test/operations/shop/exposure.sim.ts', title: 'escape sequences in records and names' }
  }
]
