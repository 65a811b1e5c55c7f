// Mutants of packages/services/operations.
import type { Mutant } from '../mutant.ts'

export const operationsMutants: readonly Mutant[] = [
  {
    name: 'follower: a new read gets deleted records from the cache',
    breaks: 'deleted records are not served',
    file: 'packages/services/operations/src/live/subscription.ts',
    edits: [['if (isResumed) await', 'if (false) await']],
    killedBy: { file: 'packages/services/rest-server/test/following.sim.ts', title: 'the cache serves no record' }
  },
  {
    name: 'restricted: the ACLs for every user are ignored after a grant or revocation',
    breaks: 'a revocation reports the access that remains',
    file: 'packages/services/operations/src/access/decisions.ts',
    edits: [['[principal, EVERYONE]', '[principal]']],
    killedBy: {
      file: 'packages/services/operations/test/roles.test.ts',
      title: 'a revocation reports what other ACLs still allow'
    }
  },
  {
    name: 'restricted: a revocation removes a shared ACL without asking',
    breaks: 'revoking a role does not silently break another',
    file: 'packages/services/operations/src/access/roles.ts',
    edits: [['(isShared || isPartial)', 'isPartial']],
    killedBy: {
      file: 'packages/services/operations/test/roles.test.ts',
      title: 'a revocation never breaks another role'
    }
  },
  {
    name: 'access: a revocation keeps ACLs for a role that nobody granted',
    breaks: 'revoking a role removes its access',
    file: 'packages/services/operations/src/access/roles.ts',
    edits: [['isHeld(acl) && !isExplained(acl)', 'isHeld(acl)']],
    killedBy: { file: 'packages/services/operations/test/roles.test.ts', title: 'a revocation invents no role' }
  },
  {
    name: 'deployed pauses: a file may declare a pause',
    breaks: "a deployment never ends an operator's pause",
    file: 'packages/services/operations/src/apply/declarations.ts',
    edits: [['Object.hasOwn(topic.configs, setting)', 'false']],
    killedBy: { file: 'test/apply/queue-limits.sim.ts', title: 'a pause is not exported' }
  },
  {
    name: 'rules: an applied deletion is applied again',
    breaks: 'AP2',
    file: 'packages/services/operations/src/apply/last-applied/changes.ts',
    edits: [[' && !before.isDeleted', '']],
    killedBy: {
      file: 'packages/services/operations/test/last-applied-changes.test.ts',
      title: 'recreated by hand survives'
    }
  },
  {
    name: 'rules: apply removes a DENY before the ALLOW that it limits',
    breaks: 'the order of ACL changes',
    file: 'packages/services/operations/src/apply/plan/acls.ts',
    edits: [["of ['ALLOW', 'DENY']", "of ['DENY', 'ALLOW']"]],
    killedBy: { file: 'test/apply/users.sim.ts', title: 'apply removes an ALLOW before the DENY that limits it' }
  },
  {
    name: 'restricted: a declared retention removes the sentinel of a compacted changelog',
    breaks: 'apply replaces a sentinel only with consent, or with a declaration that keeps every window',
    file: 'packages/services/operations/src/apply/plan/changelogs.ts',
    edits: [["topic.configs['cleanup.policy']", "after['cleanup.policy']"]],
    killedBy: { file: 'test/apply/changelogs.sim.ts', title: 'a changelog keeps its sentinel' }
  },
  {
    name: 'apply restores the retention of a windowed changelog',
    breaks: "Streams state survives a changelog's owner",
    file: 'packages/services/operations/src/apply/plan/changelogs.ts',
    edits: [['kept.length === 0', 'true']],
    killedBy: { file: 'test/apply/changelogs.sim.ts', title: 'a changelog keeps its sentinel' }
  },
  {
    name: 'deployed pauses: --complete resets a pause',
    breaks: "a deployment never ends an operator's pause",
    file: 'packages/services/operations/src/apply/plan/complete.ts',
    edits: [['PAUSE_SETTINGS.includes(setting)', 'false']],
    killedBy: { file: 'test/apply/queue-limits.sim.ts', title: 'a pause is not exported' }
  },
  {
    name: 'apply: --complete resets the retention of a dead letter topic',
    breaks: 'dead letters do not expire',
    file: 'packages/services/operations/src/apply/plan/complete.ts',
    edits: [['recorded.hasDeadLetters &&', 'false &&']],
    killedBy: { file: 'test/apply/program-values.sim.ts', title: '--complete keeps dead letters from expiring' }
  },
  {
    name: 'apply: a retention is judged without its policy',
    breaks: 'AP2',
    file: 'packages/services/operations/src/apply/plan/topic-losses.ts',
    edits: [["retention['cleanup.policy'].includes('delete') ?", "before['cleanup.policy'].includes('delete') ?"]],
    killedBy: { file: 'test/apply/rules.sim.ts', title: 'a loss is counted, and needs consent' },
    simulation: 'test/apply/model/model.sim.ts'
  },
  {
    name: 'apply: a topic that cannot be read counts as unchanged',
    breaks: 'AP1',
    file: 'packages/services/operations/src/apply/plan/topic-state.ts',
    edits: [
      ["error?.code === 'TOPIC_AUTHORIZATION_FAILED') {", "error?.code === 'TOPIC_AUTHORIZATION_FAILED') {\ncontinue"]
    ],
    killedBy: { file: 'test/apply/rules.sim.ts', title: 'a topic that may not be read is not planned' },
    simulation: 'test/apply/model/model.sim.ts'
  },
  {
    name: 'apply: settings are not validated before the first write',
    breaks: 'AP1',
    file: 'packages/services/operations/src/apply/plan/topic-steps.ts',
    edits: [['  await validateSettings(draft, changes)\n', '']],
    killedBy: { file: 'test/apply/rules.sim.ts', title: 'everything is checked before the first write' },
    simulation: 'test/apply/model/model.sim.ts'
  },
  {
    name: 'apply: an ACL that leaves the file stays',
    breaks: 'AP1',
    file: 'packages/services/operations/src/apply/plan/users.ts',
    edits: [['findLackingAcls(state.acls, wanted)', 'isDeleted ? state.acls : []']],
    killedBy: { file: 'test/apply/users.sim.ts', title: 'a declared user is complete, and other principals stay' },
    simulation: 'test/apply/model/model.sim.ts'
  },
  {
    name: 'doctor: a broker that has just stopped counts as running',
    breaks: "the doctor's advice works",
    file: 'packages/services/operations/src/checkup/fenced-brokers.ts',
    edits: [['id, startMs + FETCH_MS)', 'id, startMs - 4 * FETCH_MS)']],
    killedBy: {
      file: 'packages/services/operations/test/checkup/fenced-brokers.sim.ts',
      title: 'the remedy for a broker that has only just stopped'
    }
  },
  {
    name: 'console state: a skipped job is not stored as failed',
    breaks: 'a skipped job can be retried',
    file: 'packages/services/operations/src/cluster/dead-letters.ts',
    edits: [['failedTopic ?? deadLetterTopic', 'deadLetterTopic']],
    killedBy: { file: 'packages/services/operations/test/console/unchecked.sim.ts', title: 'a skipped job is either' }
  },
  {
    name: 'console state: a skipped job that is not stored as failed cannot be sent back',
    breaks: 'a skipped job can be retried',
    file: 'packages/services/operations/src/cluster/dead-letters.ts',
    edits: [['if (!isUnlistedJob) await', 'await']],
    killedBy: { file: 'packages/services/operations/test/console/unchecked.sim.ts', title: 'a skipped job is either' }
  },
  {
    name: 'routes: a replay sends before it can save its progress',
    breaks: 'a refused request changes nothing',
    file: 'packages/services/operations/src/cluster/dead-letters.ts',
    edits: [['if (letters === 0) {', 'if (false) {']],
    killedBy: {
      file: 'test/security/restricted/routes/refused-actions.sim.ts',
      title: 'a refused replay of all dead letters sends none'
    }
  },
  {
    name: 'routes: a replay of all dead letters stops halfway',
    breaks: 'a refused request changes nothing',
    file: 'packages/services/operations/src/cluster/dead-letters.ts',
    edits: [['if (!isDryRun) await requireReplayPermissions', 'if (false) await requireReplayPermissions']],
    killedBy: {
      file: 'test/security/restricted/routes/refused-actions.sim.ts',
      title: 'a refused replay of all dead letters sends none'
    }
  },
  {
    name: 'routes: a skip copies its record before the refusal',
    breaks: 'a refused request changes nothing',
    file: 'packages/services/operations/src/cluster/dead-letters.ts',
    edits: [["await requireGroupPermission(clients.admin, 'READ', [groupId], type)", '']],
    killedBy: {
      file: 'test/security/restricted/routes/refused-actions.sim.ts',
      title: 'a refused skip copies no record'
    }
  },
  {
    name: "services: a deleted user's stream continues",
    breaks: "a deleted user's streams end within a minute",
    file: 'packages/services/operations/src/cluster/logins.ts',
    edits: [['(credentials, {}, STREAM_TRUST_MS)', '(credentials, {})']],
    killedBy: {
      file: 'packages/programs/server/test/service-logins.test.ts',
      title: 'the password of an open stream is checked again within half a minute'
    }
  },
  {
    name: 'access: a change relies on a cached login',
    breaks: 'an old password changes nothing through the console',
    file: 'packages/services/console/src/index.ts',
    edits: [['isChange ? changeTrustMs : undefined', 'undefined']],
    killedBy: {
      file: 'packages/services/console/test/removed-access.slow.test.ts',
      title: 'a change in the console never relies on a cached login'
    }
  },
  {
    name: 'access: a session accepts any password of its user',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/operations/src/cluster/logins.ts',
    edits: [['JSON.stringify(credentials)', 'credentials.username']],
    killedBy: {
      file: 'packages/programs/server/test/service-logins.test.ts',
      title: 'the users of the client listener log in, but not those of the inter-broker listener'
    }
  },
  {
    name: 'access: a rejected password logs in',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/operations/src/cluster/logins.ts',
    edits: [['if (refusal === undefined) {', 'if (true) {']],
    killedBy: {
      file: 'packages/programs/server/test/service-logins.test.ts',
      title: 'the users of the client listener log in, but not those of the inter-broker listener'
    }
  },
  {
    name: 'access: an old password keeps its session',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/operations/src/cluster/logins.ts',
    edits: [['else await this.#closeSession(key)', '']],
    killedBy: {
      file: 'packages/programs/server/test/service-logins.test.ts',
      title: 'the password of an open stream is checked again within half a minute'
    }
  },
  {
    name: 'evidence: a transaction that has ended counts as hanging',
    breaks: 'only a transaction that is proven to hang is aborted',
    file: 'packages/services/operations/src/cluster/transactions.ts',
    edits: [["!== startOffset) return 'ended'", "=== -2) return 'ended'"]],
    killedBy: {
      file: 'packages/services/operations/test/checkup/evidence.sim.ts',
      title: 'a transaction that ends while the coordinators are asked does not hang'
    }
  },
  {
    name: 'evidence: ACLs cannot hide a transaction',
    breaks: 'only a transaction that is proven to hang is aborted',
    file: 'packages/services/operations/src/cluster/transactions.ts',
    edits: [['await seesAllTransactions(admin)', 'true']],
    killedBy: {
      file: 'packages/services/operations/test/checkup/evidence.sim.ts',
      title: 'a live transaction is not aborted, even if ACLs hide it or its coordinator moves'
    }
  },
  {
    name: 'evidence: every producer is visible',
    breaks: 'only a transaction that is proven to hang is aborted',
    file: 'packages/services/operations/src/cluster/transactions.ts',
    edits: [['visible.has(producerId)', 'true']],
    killedBy: {
      file: 'packages/services/operations/test/checkup/evidence.sim.ts',
      title: 'a live transaction is not aborted, even if ACLs hide it or its coordinator moves'
    }
  },
  {
    name: 'evidence: a coordinator cannot move during a listing',
    breaks: 'only a transaction that is proven to hang is aborted',
    file: 'packages/services/operations/src/cluster/transactions.ts',
    edits: [[' && epochs === (await readCoordinatorEpochs(admin))', '']],
    killedBy: {
      file: 'packages/services/operations/test/checkup/evidence.sim.ts',
      title: 'a live transaction is not aborted, even if ACLs hide it or its coordinator moves'
    }
  },
  {
    name: 'evidence: a young transaction is aborted',
    breaks: 'only a transaction that is proven to hang is aborted',
    file: 'packages/services/operations/src/cluster/transactions.ts',
    edits: [['unread.isTransactionLate && ', '']],
    killedBy: {
      file: 'packages/services/operations/test/checkup/evidence.sim.ts',
      title: 'a live transaction is not aborted, even if ACLs hide it or its coordinator moves'
    }
  },
  {
    name: 'evidence: a young transaction is as late as the oldest in its partition',
    breaks: 'only a transaction that is proven to hang is aborted',
    file: 'packages/services/operations/src/cluster/transactions.ts',
    edits: [[' && startOffset <= offset', '']],
    killedBy: {
      file: 'packages/services/operations/test/checkup/evidence.sim.ts',
      title: 'with incomplete lists, only the oldest transaction is late'
    }
  },
  {
    name: 'console state: the events need no permission',
    breaks: 'only a user who may read the metadata log sees its events',
    file: 'packages/services/operations/src/events.ts',
    edits: [["includes('CLUSTER_ACTION')", "includes('DESCRIBE')"]],
    killedBy: { file: 'packages/services/console/test/state-pages.slow.test.ts', title: 'a user without ClusterAction' }
  },
  {
    name: 'console state: an aborted record is a current value',
    breaks: 'a current value is committed',
    file: 'packages/services/operations/src/keys/current-values.ts',
    edits: [["'read_committed'", "'read_uncommitted'"]],
    killedBy: {
      file: 'packages/services/console/test/state-pages.slow.test.ts',
      title: 'a key shows its last committed value'
    }
  },
  {
    name: 'console state: a dropped key returns with an older value',
    breaks: 'a listed key has been compared with all of its records',
    file: 'packages/services/operations/src/keys/latest-records.ts',
    edits: [['id > this.#ceiling', 'false']],
    killedBy: {
      file: 'packages/services/operations/test/latest-records.test.ts',
      title: 'paging through a small memory'
    }
  },
  {
    name: 'the cursor after a lost end has no leader epoch',
    breaks: 'R2',
    file: 'packages/services/operations/src/live/replays.ts',
    edits: [['{ offset: divergentOffset, epoch }', '{ offset: divergentOffset, epoch: -1 }']],
    killedBy: {
      file: 'packages/services/rest-server/test/following.sim.ts',
      title: 'the cursor after a truncation gets the new records from an instance that still caches the lost ones'
    },
    simulation: 'packages/services/rest-server/test/lost-end.sim.ts'
  },
  {
    name: 'a cursor is taken for one of the recreated topic',
    breaks: 'R2',
    file: 'packages/services/operations/src/live/resume.ts',
    edits: [['const isRecreated = !isSameTopic(cursor, topic)', 'const isRecreated = false']],
    killedBy: {
      file: 'packages/services/rest-server/test/following.sim.ts',
      title: 'deleted records and a recreated topic are gaps, for a cursor and for an open stream'
    },
    simulation: 'packages/services/rest-server/test/topic-model.sim.ts'
  },
  {
    name: 'a position of a later leader gets cached records of a lost end',
    breaks: 'R2',
    file: 'packages/services/operations/src/live/shared-partition.ts',
    edits: [['!isOfLaterLeader && ', '']],
    killedBy: {
      file: 'packages/services/rest-server/test/following.sim.ts',
      title: 'the cursor after a truncation gets the new records from an instance that still caches the lost ones'
    },
    simulation: 'packages/services/rest-server/test/lost-end.sim.ts'
  },
  {
    name: 'a follower passes deleted records without a gap',
    breaks: 'R2',
    file: 'packages/services/operations/src/live/subscription.ts',
    edits: [['if (gap === undefined) return', "if (gap === undefined || gap.reason === 'deleted') return"]],
    killedBy: {
      file: 'packages/services/rest-server/test/following.sim.ts',
      title: 'deleted records and a recreated topic are gaps, for a cursor and for an open stream'
    },
    simulation: 'packages/services/rest-server/test/topic-model.sim.ts'
  },
  {
    name: 'a follower that is behind jumps to its newest record',
    breaks: 'R2',
    file: 'packages/services/operations/src/live/subscription.ts',
    edits: [
      [
        'if (!this.#positions.has(partition)) this.#positions.set(partition, position)',
        'this.#positions.set(partition, position)'
      ]
    ],
    killedBy: {
      file: 'packages/services/rest-server/test/following.sim.ts',
      title: 'a slow reader delays nobody, and gets all its records after they have left the cache'
    },
    simulation: 'packages/services/rest-server/test/topic-model.sim.ts'
  },
  {
    name: 'pauses: a cursor from the future is trusted',
    breaks: 'O3',
    file: 'packages/services/operations/src/live/subscription.ts',
    edits: [['unlessFuture(from.syncedAtMs, syncedAtMs)', 'from.syncedAtMs']],
    killedBy: {
      file: 'packages/services/rest-server/test/pauses.sim.ts',
      title: 'a cursor from a clock that was ahead does not hide an old tombstone'
    }
  },
  {
    name: 'routes: a task starts for a user who may not move replicas',
    breaks: 'a refused request changes nothing',
    file: 'packages/services/operations/src/permissions.ts',
    edits: [['if (moves.length === 0 ||', 'if (moves.length >= 0 ||']],
    killedBy: {
      file: 'test/security/restricted/routes/refused-actions.sim.ts',
      title: 'a task that moves replicas does not start'
    }
  },
  {
    name: 'error groups: a group includes jobs that failed later',
    breaks: 'a group affects only the jobs that were shown',
    file: 'packages/services/operations/src/queues/error-groups.ts',
    edits: [['offset < (endOffsets[partition] ?? 0)', 'true']],
    killedBy: { file: 'packages/services/operations/test/error-groups.test.ts', title: 'the id of a group selects' }
  },
  {
    name: "error groups: an id from one tenant's list applies to all tenants",
    breaks: 'a group affects only the jobs that were shown',
    file: 'packages/services/operations/src/queues/failed-jobs.ts',
    edits: [['return isFiltered(filter) ? JSON', 'return false ? JSON']],
    killedBy: { file: 'test/operations/shop/queue-tenants.sim.ts', title: 'a missing or empty name never selects' }
  },
  {
    name: "failed jobs: a tenant's button discards the jobs of all tenants",
    breaks: 'a button for a group or a batch changes no job outside it',
    file: 'packages/services/operations/src/queues/failed-jobs.ts',
    edits: [['ids.push(job.id)), options, filter)', 'ids.push(job.id)), options)']],
    killedBy: { file: 'test/operations/shop/queue-tenants.sim.ts', title: 'every way in counts, cancels' }
  },
  {
    name: 'error groups: an id applies to a queue that was created again',
    breaks: 'a group affects only the jobs that were shown',
    file: 'packages/services/operations/src/queues/error-groups.ts',
    edits: [['{topicId} ', '{0} ']],
    killedBy: { file: 'packages/services/operations/test/error-groups.test.ts', title: 'the id of a group selects' }
  },
  {
    name: 'apply: records above the high watermark do not count',
    breaks: 'AP2',
    file: 'packages/services/operations/src/records/extents.ts',
    edits: [['includeUnreplicated: true', 'includeUnreplicated: false']],
    killedBy: {
      file: 'packages/services/operations/test/extents.sim.ts',
      title: 'the extent of a partition includes the records above its high watermark'
    },
    simulation: 'test/apply/model/model.sim.ts'
  },
  {
    name: 'missing answers: a search overlooks an escaped field name',
    breaks: 'the precheck only rejects records that do not match',
    file: 'packages/services/operations/src/records/field-precheck.ts',
    edits: [['escapeInName.test(text)', 'false']],
    killedBy: {
      file: 'packages/services/operations/test/field-precheck.test.ts',
      title: 'the precheck changes no result'
    }
  },
  {
    name: 'missing answers: a search omits undecoded records silently',
    breaks: 'a search reports what it could not check',
    file: 'packages/services/operations/src/records/finder.ts',
    edits: [['if (reason !== undefined) onUndecoded(', 'if (false) onUndecoded(']],
    killedBy: {
      file: 'packages/services/operations/test/console/searches.sim.ts',
      title: 'a record counts as undecoded only if the result depends on it'
    }
  },
  {
    name: 'console state: a failed import omits the lines that it has not tried',
    breaks: 'every line of an import is stored or reported',
    file: 'packages/services/operations/src/records/import.ts',
    edits: [['...untried]', '...untried.slice(0, 0)]']],
    killedBy: { file: 'packages/services/console/test/large-records.slow.test.ts', title: 'importing the unsent lines' }
  },
  {
    name: 'missing answers: a search omits a topic silently',
    breaks: 'a search reports what it could not check',
    file: 'packages/services/operations/src/records/topics-search.ts',
    edits: [['unsearched.push(...gaps.map((reason) => ({ topic, reason })))', '']],
    killedBy: {
      file: 'packages/services/operations/test/console/searches.sim.ts',
      title: 'a search of several topics reports what it could not search'
    }
  },
  {
    name: 'missing answers: an export ends normally during a registry outage',
    breaks: 'an export is complete, or reports what it could not check',
    file: 'packages/services/operations/src/records/transfer.ts',
    edits: [['if (!hasReport && postponed !== undefined)', 'if (false)']],
    killedBy: {
      file: 'packages/services/operations/test/console/searches.sim.ts',
      title: 'an export during a registry outage'
    }
  },
  {
    name: 'console state: an import accepts expired records',
    breaks: 'an import stores no record that retention would delete at once, unless asked to',
    file: 'packages/services/operations/src/records/import-input.ts',
    edits: [['if (timestamp >= oldestMs) return line', 'if (true) return line']],
    killedBy: {
      file: 'packages/services/console/test/import.slow.test.ts',
      title: 'records that retention would delete'
    }
  },
  {
    name: 'routes: an export begins before its first read',
    breaks: 'a refusal precedes the response',
    file: 'packages/services/operations/src/records/transfer.ts',
    edits: [['if (!signal.aborted) throw error', '']],
    killedBy: {
      file: 'test/security/restricted/routes/console.sim.ts',
      title: 'no route of the console serves a stranger'
    }
  },
  {
    name: 'growth: the doctor counts a replica that is still being copied',
    breaks: 'a cluster without findings survives the loss of a disk',
    file: 'packages/services/operations/src/checkup/partitions.ts',
    edits: [['copied.difference(single).union(growing)', 'growing.keys()']],
    killedBy: {
      file: 'packages/services/operations/test/tasks/growth.sim.ts',
      title: 'growth is throttled, and the doctor reports it until it is complete'
    },
    simulation: 'test/cluster/healing/growth.sim.ts'
  }
]
