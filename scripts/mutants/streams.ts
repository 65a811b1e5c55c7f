import type { MutantsBySimulation } from './mutant.ts'

const file = 'packages/streams/test/retention/changelogs.sim.ts'

export const streamsMutants: MutantsBySimulation = {
  'packages/streams/test/retention/pauses.sim.ts': [
    {
      name: 'a window changelog expires by the wall clock',
      breaks: 'Streams state survives a pause',
      file: 'packages/streams/src/runtime/internal-topics.ts',
      edits: [['{ ...configs, ...STREAM_TIME_CONFIGS }', 'configs']],
      killedBy: { file, title: 'a new application keeps its windows without permissions' }
    },
    {
      name: 'a window changelog refuses DeleteRecords',
      breaks: 'a program of 0.8 can empty a changelog',
      file: 'packages/streams/src/retention/changelog-policy.ts',
      edits: [["'cleanup.policy': 'compact,delete'", "'cleanup.policy': 'compact'"]],
      killedBy: { file, title: 'a program can empty a changelog' }
    },
    {
      name: 'the coordinator of a streams group creates window changelogs',
      breaks: 'Streams state survives a pause',
      file: 'packages/streams/src/runtime/internal-topics.ts',
      edits: [['followsStreamTime === true && !counts.has(name)', 'false']],
      killedBy: { file, title: 'a new application keeps its windows without permissions' }
    },
    {
      name: 'a changelog that was created protected is reported',
      breaks: 'Streams state survives a pause',
      file: 'packages/streams/src/retention/migrate-changelogs.ts',
      edits: [["if (denied.has(topic)) notes[name] = 'created-protected'", '']],
      killedBy: { file, title: 'a new application keeps its windows without permissions' }
    },
    {
      name: 'an existing changelog is not migrated',
      breaks: 'Streams state survives a pause',
      file: 'packages/streams/src/retention/migrate-changelogs.ts',
      edits: [['!(await migrate(host, topic))', 'true']],
      killedBy: { file, title: 'only a changelog with its original configuration is migrated' }
    },
    {
      name: 'a customized changelog is migrated',
      breaks: 'Streams state survives a pause',
      file: 'packages/streams/src/retention/changelog-policy.ts',
      edits: [['overrides[name] === original[name]', 'true']],
      killedBy: { file, title: 'only a changelog with its original configuration is migrated' }
    },
    {
      name: 'an idle application does not rewrite an exposed changelog',
      breaks: 'Streams state survives a pause',
      file: 'packages/streams/src/retention/changelog-cleaner.ts',
      edits: [['if (!needsRewrites || state.time() < 0) return false', 'return false']],
      killedBy: { file, title: 'a running application protects a changelog' }
    },
    {
      name: 'expired windows get no tombstones',
      breaks: 'Streams state survives a pause',
      file: 'packages/streams/src/retention/changelog-cleaner.ts',
      edits: [['if (this.#isFirstTombstone(text))', 'if (false)']],
      killedBy: { file, title: 'every expired window gets one tombstone' }
    },
    {
      name: 'the cleaner of a changelog starts again after a restart',
      breaks: 'Streams state survives a pause',
      file: 'packages/streams/src/retention/changelog-cleaner.ts',
      edits: [['task.metadata.get(marker) ?? 0)', '0)']],
      killedBy: { file, title: 'every expired window gets one tombstone' }
    },
    {
      name: 'uncommitted stream time deletes windows',
      breaks: 'Streams state survives a pause',
      file: 'packages/streams/src/retention/changelog-cleaner.ts',
      edits: [
        ['    this.hasWork = this.#rewriteSome()', '    for (const task of this.#tasks.keys()) this.onCommitted(task)']
      ],
      killedBy: { file, title: 'stream time that is not committed deletes nothing' }
    },
    {
      name: 'lost windows are not reported',
      breaks: 'Streams state survives a pause',
      file: 'packages/streams/src/retention/expired-state.ts',
      edits: [['if (gap === undefined) return undefined', 'return undefined']],
      killedBy: { file, title: 'lost windows are reported' }
    },
    {
      name: 'the deletion of expired windows is reported',
      breaks: 'Streams state survives a pause',
      file: 'packages/streams/src/retention/expired-state.ts',
      edits: [['state.keyTime(nextKey) < state.time() - state.retentionMs', 'false']],
      killedBy: { file, title: 'the deletion of expired windows by the brokers is not reported' }
    },
    {
      name: 'a store is rebuilt from a changelog that has lost its windows',
      breaks: 'Streams state survives a pause',
      file: 'packages/streams/src/state/checkpoint.ts',
      edits: [["if (evidence.mayLackEntries) return 'reuse'", '']],
      killedBy: { file, title: 'a store on disk that has missed deleted records' }
    },
    {
      name: 'the only copy of a store is not written to its changelog',
      breaks: 'Streams state survives a pause',
      file: 'packages/streams/src/retention/changelog-cleaner.ts',
      edits: [['restored.task.onlyCopies.get(store.name) ?? -1', '-1']],
      killedBy: { file, title: 'a store on disk outlives its changelog' }
    },
    {
      name: 'a store on disk forgets its time',
      breaks: 'Streams state survives a pause',
      file: 'packages/streams/src/state/store-time.ts',
      edits: [['details.storeTime ?? -1', '-1']],
      killedBy: { file, title: 'a late record is treated the same after a restart' }
    },
    {
      name: 'a store on disk keeps its time when its offsets are rewound',
      breaks: 'Streams state survives a pause',
      file: 'packages/streams/src/thread/thread-tasks.ts',
      edits: [['segmentedState(store)?.forgetCheckpointTime()', 'void store']],
      killedBy: { file, title: 'a store on disk recomputes old windows' }
    },
    {
      name: 'tombstones ignore the retention of the changelog',
      breaks: 'Streams state survives a pause',
      file: 'packages/streams/src/retention/migrate-changelogs.ts',
      edits: [['retentionOf(overrides ?? {})', '0']],
      killedBy: { file, title: 'a changelog keeps its windows for a retention' }
    },
    {
      name: 'an outer join forgets its time',
      breaks: 'Streams state survives a pause',
      file: 'packages/streams/src/processor/stream-join.ts',
      edits: [['this.#observed?.value ?? -1', '-1']],
      killedBy: { file, title: 'a late record is treated the same after a restart' }
    },
    {
      name: 'suppress forgets its time',
      breaks: 'Streams state survives a pause',
      file: 'packages/streams/src/processor/suppress.ts',
      edits: [['new ObservedTime(context,', "new ObservedTime({ metadata: new Map(), nodeName: '' },"]],
      killedBy: { file, title: 'a late record is treated the same after a restart' }
    },
    {
      name: 'an expired transactional id is reported as a fault',
      breaks: 'Streams state survives a pause',
      file: 'packages/streams/src/thread/stream-thread.ts',
      edits: [["wasIdle ? 'INFO' : 'WARN'", "'WARN'"]],
      killedBy: { file, title: 'an exactly-once application continues quietly after an idle month' }
    },
    {
      name: 'a new retention empties the only copy of a store',
      breaks: 'Streams state survives a pause',
      file: 'packages/streams/src/state/checkpoint.ts',
      edits: [[' && !evidence.mayLackEntries)', ')']],
      killedBy: { file, title: 'a new retention rebuilds a store on disk only from a complete changelog' }
    },
    {
      name: 'expired offsets are not reported',
      breaks: 'Streams state survives a pause',
      file: 'packages/streams/src/thread/thread-tasks.ts',
      edits: [['if (!hasOffsets)', 'if (false)']],
      killedBy: { file, title: 'state whose committed offsets have expired is reported' }
    },
    {
      name: 'a store that lacks only a transaction marker is rebuilt',
      breaks: 'Streams state survives a pause',
      file: 'packages/streams/src/state/checkpoint.ts',
      edits: [['offset + markerCount < startOffset', 'offset < startOffset']],
      killedBy: {
        file: 'packages/streams/test/state/checkpoint.test.ts',
        title: 'local state is rebuilt only on evidence'
      }
    }
  ]
}
