// Mutants of packages/libraries/streams/src/retention.
import type { Mutant } from '../mutant.ts'

export const streamsRetentionMutants: readonly Mutant[] = [
  {
    name: 'expired windows get no tombstones',
    breaks: 'Streams state survives a pause',
    file: 'packages/libraries/streams/src/retention/changelog-cleaner.ts',
    edits: [['this.#keys.add(key)', '']],
    killedBy: {
      file: 'packages/libraries/streams/test/retention/changelogs.sim.ts',
      title: 'every expired window gets one tombstone'
    },
    simulation: 'packages/libraries/streams/test/retention/pauses.sim.ts'
  },
  {
    name: 'the cleaner of a changelog starts again after a restart',
    breaks: 'Streams state survives a pause',
    file: 'packages/libraries/streams/src/retention/changelog-cleaner.ts',
    edits: [['changelog.task.metadata.get(marker) ?? 0', '0']],
    killedBy: {
      file: 'packages/libraries/streams/test/retention/changelogs.sim.ts',
      title: 'every expired window gets one tombstone'
    },
    simulation: 'packages/libraries/streams/test/retention/pauses.sim.ts'
  },
  {
    name: 'an entry that the store can read gets a tombstone',
    breaks: "Streams state survives a changelog's owner",
    file: 'packages/libraries/streams/src/retention/changelog-cleaner.ts',
    edits: [['* stepMs, removedBefore)', '* stepMs)']],
    killedBy: {
      file: 'packages/libraries/streams/test/retention/owners.sim.ts',
      title: 'an entry that the store can still read gets no tombstone'
    }
  },
  {
    name: 'uncommitted stream time deletes windows',
    breaks: 'Streams state survives a pause',
    file: 'packages/libraries/streams/src/retention/changelog-maintenance.ts',
    edits: [
      [
        '      shared.refreshIfOld()',
        '      shared.refreshIfOld()\n      cleaner.onCommitted()\n      isRewriteDue ||= cleaner.keyCount > 0'
      ]
    ],
    killedBy: {
      file: 'packages/libraries/streams/test/retention/changelogs.sim.ts',
      title: 'stream time that is not committed deletes nothing'
    },
    simulation: 'packages/libraries/streams/test/retention/pauses.sim.ts'
  },
  {
    name: 'the only copy of a store is not written to its changelog',
    breaks: 'Streams state survives a pause',
    file: 'packages/libraries/streams/src/retention/changelog-maintenance.ts',
    edits: [['restored.task.onlyCopies.get(store.name) ?? -1', '-1']],
    killedBy: {
      file: 'packages/libraries/streams/test/retention/changelogs.sim.ts',
      title: 'a store on disk outlives its changelog'
    },
    simulation: 'packages/libraries/streams/test/retention/pauses.sim.ts'
  },
  {
    name: 'a pass of tombstones uses outdated settings',
    breaks: "Streams state survives a changelog's owner",
    file: 'packages/libraries/streams/src/retention/changelog-maintenance.ts',
    edits: [['        shared.refresh()\n', '']],
    killedBy: {
      file: 'packages/libraries/streams/test/retention/owners.sim.ts',
      title: 'a running application keeps its windows as soon as the topic has'
    }
  },
  {
    name: 'a window changelog refuses DeleteRecords',
    breaks: 'a program of 0.8 can empty a changelog',
    file: 'packages/libraries/streams/src/retention/changelog-policy.ts',
    edits: [["'cleanup.policy': 'compact,delete'", "'cleanup.policy': 'compact'"]],
    killedBy: {
      file: 'packages/libraries/streams/test/retention/changelogs.sim.ts',
      title: 'a program can empty a changelog'
    },
    simulation: 'packages/libraries/streams/test/retention/pauses.sim.ts'
  },
  {
    name: 'a customized changelog is migrated',
    breaks: 'Streams state survives a pause',
    file: 'packages/libraries/streams/src/retention/changelog-policy.ts',
    edits: [['overrides[name] === original[name]', 'true']],
    killedBy: {
      file: 'packages/libraries/streams/test/retention/changelogs.sim.ts',
      title: 'only a changelog with its original configuration is migrated'
    },
    simulation: 'packages/libraries/streams/test/retention/pauses.sim.ts'
  },
  {
    name: 'applications: a size limit ends the protection of open windows',
    breaks: 'a changelog keeps open windows',
    file: 'packages/libraries/streams/src/retention/changelog-policy.ts',
    edits: [
      [
        "|| explicit['retention.ms'] !== undefined",
        "|| (explicit['retention.ms'] ?? explicit['retention.bytes']) !== undefined"
      ]
    ],
    killedBy: {
      file: 'packages/libraries/streams/test/retention/owners.sim.ts',
      title: 'a size limit in topicConfigs leaves the protection from long stops on'
    }
  },
  {
    name: 'an idle application does not rewrite an exposed changelog',
    breaks: 'Streams state survives a pause',
    file: 'packages/libraries/streams/src/retention/changelog-rewriter.ts',
    edits: [['rewrites === undefined || state.time() < 0', 'true']],
    killedBy: {
      file: 'packages/libraries/streams/test/retention/changelogs.sim.ts',
      title: 'a running application protects a changelog'
    },
    simulation: 'packages/libraries/streams/test/retention/pauses.sim.ts'
  },
  {
    name: 'a restored retention goes unnoticed',
    breaks: "Streams state survives a changelog's owner",
    file: 'packages/libraries/streams/src/retention/changelog-topic.ts',
    edits: [['const REFRESH_MS = 60_000', 'const REFRESH_MS = 1e12']],
    killedBy: {
      file: 'packages/libraries/streams/test/retention/owners.sim.ts',
      title: 'a retention that was restored stays'
    }
  },
  {
    name: 'tombstones ignore the retention of the changelog',
    breaks: 'Streams state survives a pause',
    file: 'packages/libraries/streams/src/retention/duties.ts',
    edits: [['keptForMs(known ?? {})', '0']],
    killedBy: {
      file: 'packages/libraries/streams/test/retention/changelogs.sim.ts',
      title: 'a changelog keeps its windows for a retention'
    },
    simulation: 'packages/libraries/streams/test/retention/pauses.sim.ts'
  },
  {
    name: 'restricted: rejected tombstones are reported after the owner has turned them off',
    breaks: 'a healthy application is quiet',
    file: 'packages/libraries/streams/src/retention/duties.ts',
    edits: [['!== undefined && duties.tombstonesAfterMs < NEVER', '!== undefined']],
    killedBy: {
      file: 'packages/libraries/streams/test/retention/duties.test.ts',
      title: 'the duties follow from the settings'
    }
  },
  {
    name: 'windows are deleted from a topic with unknown settings',
    breaks: "Streams state survives a changelog's owner",
    file: 'packages/libraries/streams/src/retention/duties.ts',
    edits: [["current === 'denied' && hadSentinel", 'true']],
    killedBy: {
      file: 'packages/libraries/streams/test/retention/duties.test.ts',
      title: 'the duties follow from the settings'
    }
  },
  {
    name: 'a rejected rewrite is not reported',
    breaks: "Streams state survives a changelog's owner",
    file: 'packages/libraries/streams/src/retention/duties.ts',
    edits: [['refused.rewrites !== undefined', 'false']],
    killedBy: {
      file: 'packages/libraries/streams/test/retention/duties.test.ts',
      title: 'the duties follow from the settings'
    }
  },
  {
    name: 'lost windows are not reported',
    breaks: 'Streams state survives a pause',
    file: 'packages/libraries/streams/src/retention/expired-state.ts',
    edits: [['if (gap === undefined) return undefined', 'return undefined']],
    killedBy: {
      file: 'packages/libraries/streams/test/retention/changelogs.sim.ts',
      title: 'an accepted loss of windows'
    },
    simulation: 'packages/libraries/streams/test/retention/pauses.sim.ts'
  },
  {
    name: 'the deletion of expired windows is reported',
    breaks: 'Streams state survives a pause',
    file: 'packages/libraries/streams/src/retention/expired-state.ts',
    edits: [['state.keyTime(nextKey) < state.time() - state.retentionMs', 'false']],
    killedBy: {
      file: 'packages/libraries/streams/test/retention/changelogs.sim.ts',
      title: 'the deletion of expired windows by the brokers is not reported'
    },
    simulation: 'packages/libraries/streams/test/retention/pauses.sim.ts'
  },
  {
    name: 'a rewrite with the current time loses the timestamps of its entries',
    breaks: "Streams state survives a changelog's owner",
    file: 'packages/libraries/streams/src/retention/maintenance-records.ts',
    edits: [['last?.key !== TIMESTAMP_HEADER', 'true']],
    killedBy: {
      file: 'packages/libraries/streams/test/retention/owners.sim.ts',
      title: 'windows and their timestamps survive a limit on timestamps'
    }
  },
  {
    name: 'a changelog that was created protected is reported',
    breaks: 'Streams state survives a pause',
    file: 'packages/libraries/streams/src/retention/migrate-changelogs.ts',
    edits: [
      [
        "if (hasChangelogSentinel(accepted)) return 'created-protected'",
        'if (hasChangelogSentinel(accepted)) return undefined'
      ]
    ],
    killedBy: {
      file: 'packages/libraries/streams/test/retention/changelogs.sim.ts',
      title: 'a new application keeps its windows without permissions'
    },
    simulation: 'packages/libraries/streams/test/retention/pauses.sim.ts'
  },
  {
    name: 'an existing changelog is not migrated',
    breaks: 'Streams state survives a pause',
    file: 'packages/libraries/streams/src/retention/migrate-changelogs.ts',
    edits: [['!isOriginal(overrides, original)', 'true']],
    killedBy: {
      file: 'packages/libraries/streams/test/retention/changelogs.sim.ts',
      title: 'only a changelog with its original configuration is migrated'
    },
    simulation: 'packages/libraries/streams/test/retention/pauses.sim.ts'
  },
  {
    name: 'a restart replaces the retention of the owner',
    breaks: "Streams state survives a changelog's owner",
    file: 'packages/libraries/streams/src/retention/migrate-changelogs.ts',
    edits: [["note === 'created-protected' || note === 'changed'", 'false']],
    killedBy: {
      file: 'packages/libraries/streams/test/retention/owners.sim.ts',
      title: 'a restart does not replace a retention'
    }
  }
]
