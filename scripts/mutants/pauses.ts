// Bugs that show only after a long pause, or after a wall clock that was wrong.
import type { Mutant } from './mutant.ts'

export const pauseMutants: readonly Mutant[] = [
  {
    name: 'pauses: a skip of simulateKafka leaves the timers behind',
    breaks: 'timers and clocks agree after a skip',
    file: 'packages/embedded/src/simulate-kafka.ts',
    edits: [['this.#sim.skip(', 'this.#sim.jumpWallClocks(']],
    killedBy: { file: 'packages/embedded/test/skip.sim.ts', title: 'a sleep that becomes due in a skip ends once' }
  },
  {
    name: 'pauses: a consumer fails if its group has expired',
    breaks: 'a consumer rejoins after a pause',
    file: 'packages/client/src/consumer/group/consumer-member.ts',
    edits: [['GROUP_ID_NOT_FOUND && memberEpoch > 0', 'GROUP_ID_NOT_FOUND && memberEpoch < 0']],
    killedBy: { file: 'packages/embedded/test/skip.sim.ts', title: 'a consumer rejoins a group that has expired' }
  },
  {
    name: 'pauses: a registry ignores missed tombstones',
    breaks: 'O3',
    file: 'packages/registry-server/src/store.ts',
    edits: [['await this.#reload(end)', 'this.#position = end']],
    killedBy: {
      file: 'packages/registry-server/test/pauses.sim.ts',
      title: 'knows the deletions whose tombstones are gone'
    }
  },
  {
    name: 'pauses: a registry reloads after each aborted write',
    breaks: 'X1',
    file: 'packages/client/src/consumer/fetch/fetched-records.ts',
    edits: [['if (hasGap(batch, this.nextOffset))', 'if (batch.isControl || hasGap(batch, this.nextOffset))']],
    killedBy: {
      file: 'packages/registry-server/test/pauses.sim.ts',
      title: 'markers and aborted records do not make an instance read its topic again'
    }
  },
  {
    name: 'pauses: a cursor from the future is trusted',
    breaks: 'O3',
    file: 'packages/operations/src/live/subscription.ts',
    edits: [['unlessFuture(from.syncedAtMs, syncedAtMs)', 'from.syncedAtMs']],
    killedBy: {
      file: 'packages/rest-server/test/pauses.sim.ts',
      title: 'a cursor from a clock that was ahead does not hide an old tombstone'
    }
  },
  {
    name: 'pauses: an exactly-once task fails when its id expires',
    breaks: 'X2',
    file: 'packages/connect/src/worker/renewed-task.ts',
    edits: [['!isExpiry(failure)', 'true']],
    killedBy: {
      file: 'packages/connect/test/distributed/pauses.sim.ts',
      title: 'an exactly-once source continues after its transactional id has expired'
    }
  },
  {
    name: 'pauses: a task whose id has expired fences its successor',
    breaks: 'CN2',
    file: 'packages/connect/src/worker/exactly-once-task.ts',
    edits: [['if (isExpiry(failure))', 'if (false)']],
    killedBy: {
      file: 'packages/connect/test/distributed/pauses.sim.ts',
      title: 'a task whose id has expired does not fence a successor'
    }
  },
  {
    name: 'pauses: the wait for a missing worker uses the wall clock',
    breaks: 'X2',
    file: 'packages/connect/src/distributed/worker-group.ts',
    edits: [['nowMs: world.clock.monotonicMs()', 'nowMs: world.clock.now()']],
    killedBy: {
      file: 'packages/connect/test/distributed/pauses.sim.ts',
      title: 'the wait for a missing worker ends on time'
    }
  },
  {
    name: 'pauses: an upsert sink keeps a time from the future',
    breaks: 'I1',
    file: 'packages/connect/src/keyed/loss-watch.ts',
    edits: [['isCorrected ? caughtUpAtMs :', 'false ? 0 :']],
    killedBy: {
      file: 'packages/connect/test/keyed/loss-watch.test.ts',
      title: 'a clock that was ahead does not hide a later loss of tombstones'
    }
  },
  {
    name: 'pauses: a restore trusts a backup from the future',
    breaks: 'D1',
    file: 'packages/backup/src/restore/plan/history.ts',
    edits: [['else if (!isMisdated)', 'else']],
    killedBy: {
      file: 'packages/backup/test/prune/pauses.sim.ts',
      title: 'a point-in-time restore does not end at a backup whose clock was ahead'
    }
  },
  {
    name: 'pauses: pruning goes by age alone',
    breaks: 'D1',
    file: 'packages/backup/src/prune/plan.ts',
    edits: [['reasons.length === 0 ? whyNotReplaced', 'reasons.length === 0 && ageMs < 0 ? whyNotReplaced']],
    killedBy: {
      file: 'packages/backup/test/prune/pauses.sim.ts',
      title: 'the last backup of a topic stays, however old it is'
    }
  },
  {
    name: 'pauses: old local segments need no remote copy',
    breaks: 'S1',
    file: 'packages/storage/src/log/retention.ts',
    edits: [
      [
        'if (count === 0 || !keepsStart(log)) return count',
        'if (count === 0 || !keepsStart(log) || log.node.world.clock.now() - log.state.segments[0].largestTimestamp > 86_400_000) return count'
      ]
    ],
    killedBy: {
      file: 'test/cluster/tiered/tiered-pauses.sim.ts',
      title: 'a copy from a month ago is read again before its local segment is deleted'
    }
  },
  {
    name: 'pauses: remote segments expire after a month',
    breaks: 'S1',
    file: 'packages/broker/src/remote/copy/expiry.ts',
    edits: [
      [
        'now - maxTimestampMs > config.retentionMs',
        'now - maxTimestampMs > Math.min(config.retentionMs, 30 * 86_400_000)'
      ]
    ],
    killedBy: {
      file: 'test/cluster/tiered/tiered-pauses.sim.ts',
      title: 'tiered records outlast every kind of pause'
    }
  },
  {
    name: 'pauses: the controller times missing brokers by the wall clock',
    breaks: 'X2',
    file: 'packages/metadata/src/quorum-controller.ts',
    edits: [['      now: world.clock.monotonicMs(),', '      now: world.clock.now(),']],
    killedBy: {
      file: 'test/cluster/healing/pauses.sim.ts',
      title: 'the time for which a whole cluster was stopped does not count towards healing'
    }
  },
  {
    name: 'pauses: a repair from an outdated replica is silent',
    breaks: 'O4',
    file: 'packages/broker/src/repair/repairs.ts',
    edits: [['gapEndOffset: removals.endOffset }', 'gapEndOffset: 0 }']],
    killedBy: {
      file: 'test/cluster/healing/pauses.sim.ts',
      title: 'a repair from a replica that missed removed tombstones is reported'
    }
  },
  {
    name: 'pauses: MirrorMaker does not replace expired group offsets',
    breaks: 'G2',
    file: 'packages/mirror/src/checkpoints.ts',
    edits: [
      [
        'const { offset = -1, metadata } = committed',
        'const { offset = this.wasSynced ? Infinity : -1, metadata } = committed'
      ],
      [
        'const { errors } = await altering.outcomes()',
        'this.wasSynced = true\n      const { errors } = await altering.outcomes()'
      ]
    ],
    killedBy: {
      file: 'packages/mirror/test/pauses.sim.ts',
      title: 'the offsets of an idle group are written again'
    }
  },
  {
    name: 'pauses: MirrorMaker skips expired records silently',
    breaks: 'R2',
    file: 'packages/mirror/src/source.ts',
    edits: [['if (start === undefined || start <= reset.offset) return []', 'return []']],
    killedBy: {
      file: 'packages/mirror/test/pauses.sim.ts',
      title: 'records that expired during a stop are reported'
    }
  },
  {
    name: 'pauses: committed offsets expire after an hour',
    breaks: 'G2',
    file: 'packages/coordinator/src/offsets/retention.ts',
    edits: [['this.#state.config.offsetsRetentionMs', '3_600_000']],
    killedBy: {
      file: 'test/client/faults/long-stops.sim.ts',
      title: 'a consumer resumes unless its committed offsets have expired'
    }
  },
  {
    name: 'pauses: a queue has the default retention',
    breaks: 'G3',
    file: 'packages/client/src/queue/settings.ts',
    edits: [["'retention.ms': '-1', 'retention.bytes'", "'retention.ms': '604800000', 'retention.bytes'"]],
    killedBy: {
      file: 'test/client/faults/long-stops.sim.ts',
      title: 'a queue worker runs each unfinished job once'
    }
  }
]
