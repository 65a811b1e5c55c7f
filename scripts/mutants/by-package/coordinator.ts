// Mutants of packages/node/coordinator.
import type { Mutant } from '../mutant.ts'

export const coordinatorMutants: readonly Mutant[] = [
  {
    name: 'coordinators: classic members cannot commit during a downgrade',
    breaks: 'G2',
    file: 'packages/node/coordinator/src/classic/classic-group.ts',
    edits: [[' || generationId === this.formerEpochs?.get(memberId)', '']],
    killedBy: {
      file: 'packages/node/coordinator/test/consumer/migration.test.ts',
      title: 'classic members that are behind the epoch keep their partitions and can commit during a downgrade'
    }
  },
  {
    name: 'coordinators: an old generation commits offsets',
    breaks: 'G2',
    file: 'packages/node/coordinator/src/classic/classic-view.ts',
    edits: [['if (!group.acceptsGeneration(memberId, generationId))', 'if (false)']],
    killedBy: {
      file: 'packages/node/coordinator/test/offsets/offsets.test.ts',
      title: 'members commit in their generation'
    }
  },
  {
    name: 'coordinators: a former owner commits the offset of a partition',
    breaks: 'G2',
    file: 'packages/node/coordinator/src/consumer/consumer-view.ts',
    edits: [['since !== undefined && generationId >= since', 'true']],
    killedBy: {
      file: 'packages/node/coordinator/test/group/fencing.test.ts',
      title: 'the previous epoch counts only for what the member still has'
    }
  },
  {
    name: 'coordinators: a member gets a partition that another still holds',
    breaks: 'G1',
    file: 'packages/node/coordinator/src/consumer/reconcile.ts',
    edits: [['if (options.isHeldByOther(topicId, partition))', 'if (false)']],
    killedBy: {
      file: 'packages/node/coordinator/test/consumer/heartbeat.test.ts',
      title: 'a partition gets a new owner only after the old one has given it up'
    }
  },
  {
    name: 'rules: the deletion of a large group continues after it has gained a member',
    breaks: 'the committed offsets of an active group',
    file: 'packages/node/coordinator/src/offsets/delete.ts',
    edits: [['state.group(groupId)?.checkDeletion() ?? ErrorCode.NONE', 'ErrorCode.NONE']],
    killedBy: {
      file: 'packages/node/coordinator/test/offsets/bulk-deletions.test.ts',
      title: 'a group that gains a member between two slices of its deletion keeps its remaining offsets'
    }
  },
  {
    name: 'offsets: a fetch does not renew them',
    breaks: 'G2',
    file: 'packages/node/coordinator/src/offsets/expiration.ts',
    edits: [['if (isDue) timers', 'if (false) timers']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/offset-retention.sim.ts',
      title: 'a consumer that runs only between two checks'
    }
  },
  {
    name: 'offsets: a fetch expires those of other topics',
    breaks: 'G2',
    file: 'packages/node/coordinator/src/offsets/expiration.ts',
    edits: [['if (timer === TIMER) expireOffsets', 'expireOffsets']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/offset-retention.sim.ts',
      title: 'the first member to start does not make the offsets'
    }
  },
  {
    name: 'replay: the progress expires',
    breaks: 'a replay reports its repeats',
    file: 'packages/node/coordinator/src/offsets/retention.ts',
    edits: [['isReplayProgressGroup(this.#groupId) ||', '']],
    killedBy: {
      file: 'packages/node/coordinator/test/offsets/offsets.test.ts',
      title: 'the progress of a replay expires only when its topic is gone'
    }
  },
  {
    name: 'replay: the progress outlives its topic',
    breaks: 'X1',
    file: 'packages/node/coordinator/src/offsets/retention.ts',
    edits: [['this.#state.image().topicIds.has(committed.topic) && ', '']],
    killedBy: {
      file: 'packages/node/coordinator/test/offsets/offsets.test.ts',
      title: 'the progress of a replay expires only when its topic is gone'
    }
  },
  {
    name: 'replay: the progress outlives a recreated topic',
    breaks: 'X1',
    file: 'packages/node/coordinator/src/offsets/retention.ts',
    edits: [[' && presentTopicFilter(this.#state)(committed)', '']],
    killedBy: {
      file: 'packages/node/coordinator/test/offsets/offsets.test.ts',
      title: 'the progress of a replay expires only when its topic is gone'
    }
  },
  {
    name: 'pauses: committed offsets expire after an hour',
    breaks: 'G2',
    file: 'packages/node/coordinator/src/offsets/retention.ts',
    edits: [['this.#state.config.offsetsRetentionMs', '3_600_000']],
    killedBy: {
      file: 'test/groups/offset-retention.sim.ts',
      title: 'an offset lasts'
    }
  },
  {
    name: 'start offsets: those of a monthly job expire',
    breaks: 'a reader gets every record that is sent after it first started',
    file: 'packages/node/coordinator/src/offsets/retention.ts',
    edits: [['Math.max(statedMs, Math.min(lifetimeMs, EXTENDED_PERIOD_MS_MAX))', 'statedMs']],
    killedBy: { file: 'test/groups/offset-retention.sim.ts', title: 'an offset lasts' }
  },
  {
    name: 'start offsets: a share group starts a later topic at its end',
    breaks: 'a reader gets every record that is sent after it first started',
    file: 'packages/node/coordinator/src/share/initialize.ts',
    edits: [[' || hasAppeared(key)', '']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/fetch/start-offsets.sim.ts',
      title: 'a share group reads a later topic'
    }
  },
  {
    name: 'offsets: the broker does not renew them',
    breaks: 'G2',
    file: 'packages/node/coordinator/src/offsets/retention.ts',
    edits: [['RENEWALS_PER_PERIOD = 28', 'RENEWALS_PER_PERIOD = 0']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/offset-retention.sim.ts',
      title: 'the broker keeps the offset of a quiet partition'
    }
  },
  {
    name: 'offsets: a renewal overtakes a transaction',
    breaks: 'G2',
    file: 'packages/node/coordinator/src/offsets/retention.ts',
    edits: [[' && !this.#isUnstable(committed)', '']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/offset-retention.sim.ts',
      title: 'the broker does not renew an offset over the commit'
    }
  },
  {
    name: 'offsets: those of Streams expire',
    breaks: 'G2',
    file: 'packages/node/coordinator/src/offsets/retention.ts',
    edits: [['topicIds.has(streamsDescriptionTopic(groupId)) ||', '']],
    killedBy: {
      file: 'packages/libraries/streams/test/upgrade/missing-offsets.sim.ts',
      title: 'a stop of a month counts no record twice'
    }
  },
  {
    name: 'offsets: those of Streams expire while it joins',
    breaks: 'G2',
    file: 'packages/node/coordinator/src/offsets/retention.ts',
    edits: [['!this.#group.hasMembers', 'this.#group.isRemovable']],
    killedBy: {
      file: 'packages/libraries/streams/test/upgrade/missing-offsets.sim.ts',
      title: 'a client that only asks for a member id'
    }
  },
  {
    name: 'coordinators: a repeated creation erases the progress of a share group',
    breaks: 'G3',
    file: 'packages/node/coordinator/src/share-state/share-state-shard.ts',
    edits: [['(startOffset === UNSET || this.#image().hasKafka44Rules)', 'false']],
    killedBy: {
      file: 'packages/node/coordinator/test/share/many-states.test.ts',
      title: 'a creation that is repeated late keeps the progress, but a reset to no offset applies'
    }
  },
  {
    name: 'coordinators: a repeated creation at offset 0 erases the progress of a share group',
    breaks: 'G3',
    file: 'packages/node/coordinator/src/share-state/share-state-shard.ts',
    edits: [['UNSET || this.#image().hasKafka44Rules)', 'UNSET)']],
    killedBy: {
      file: 'packages/node/coordinator/test/share/many-states.test.ts',
      title: 'from level 4.4, a repeated creation at offset 0 keeps the acknowledged records'
    }
  },
  {
    name: 'coordinators: an upgrade assigns a partition that its classic owner is still giving up',
    breaks: 'G1',
    file: 'packages/node/coordinator/src/consumer/upgrade.ts',
    edits: [['owners.claim(holding.subscription.owned)', 'owners.claim(new Map())']],
    killedBy: {
      file: 'packages/node/coordinator/test/consumer/upgrade.test.ts',
      title: 'moves a partition that its owner still consumes'
    }
  },
  {
    name: 'coordinators: a former leader writes share state',
    breaks: 'G3',
    file: 'packages/node/coordinator/src/share-state/share-state-shard.ts',
    edits: [['leaderEpoch >= state.leaderEpoch', 'true']],
    killedBy: {
      file: 'packages/node/coordinator/test/share/failures.test.ts',
      title: 'state keeps its epochs, start, count and batches through updates, snapshots, late writes and loads'
    }
  },
  {
    name: 'offsets: a share group skips an added partition',
    breaks: 'G2',
    file: 'packages/node/coordinator/src/share/initialize.ts',
    edits: [['isAdded(key) || ', '']],
    killedBy: {
      file: 'packages/libraries/client/test/share/added-partitions.sim.ts',
      title: 'a stopped share group reads an added partition'
    }
  },
  {
    name: 'upstream: altered share offsets keep their epoch',
    breaks: 'a late write does not undo a reset of offsets',
    file: 'packages/node/coordinator/src/share/offsets.ts',
    edits: [['group.epoch : group.epoch + 1', 'group.epoch : group.epoch']],
    killedBy: {
      file: 'packages/node/coordinator/test/share/many-states.test.ts',
      title: 'each change of the offsets fences'
    }
  },
  {
    name: 'coordinators: a former owner commits the offset of a task',
    breaks: 'G2',
    file: 'packages/node/coordinator/src/streams/streams-view.ts',
    edits: [['since !== undefined && generationId >= since', 'true']],
    killedBy: {
      file: 'packages/node/coordinator/test/group/fencing.test.ts',
      title: 'the previous epoch counts only for what the member still has'
    }
  },
  {
    name: 'a series keeps only one commit',
    breaks: 'a stopped Flink job can be restored',
    file: 'packages/node/coordinator/src/transaction/early-expiration.ts',
    edits: [['LAST_COMMITS = 3', 'LAST_COMMITS = 1']],
    killedBy: {
      file: 'packages/node/coordinator/test/transaction/early-expiration.test.ts',
      title: 'a series keeps its last three'
    }
  },
  {
    name: 'the last commit of a series expires like any id',
    breaks: 'a stopped Flink job can be restored',
    file: 'packages/node/coordinator/src/transaction/early-expiration.ts',
    edits: [['>= LAST_COMMITS', '>= 0']],
    killedBy: {
      file: 'packages/node/coordinator/test/transaction/early-expiration.test.ts',
      title: 'a stopped job can repeat its last commit'
    }
  },
  {
    name: 'unused ids displace the last commit of a series',
    breaks: 'a stopped Flink job can be restored',
    file: 'packages/node/coordinator/src/transaction/early-expiration.ts',
    edits: [["state !== 'CompleteCommit' || ", '']],
    killedBy: {
      file: 'packages/node/coordinator/test/transaction/early-expiration.test.ts',
      title: 'a stopped job can repeat its last commit'
    }
  },
  {
    name: 'reused ids displace the last commit of a series',
    breaks: 'a stopped Flink job can be restored',
    file: 'packages/node/coordinator/src/transaction/early-expiration.ts',
    edits: [['2 * others.length >= candidates.length', 'false']],
    killedBy: {
      file: 'packages/node/coordinator/test/transaction/early-expiration.test.ts',
      title: 'a stopped job can repeat its last commit'
    }
  },
  {
    name: 'running series displace a stopped one',
    breaks: 'a stopped Flink job can be restored',
    file: 'packages/node/coordinator/src/transaction/early-expiration.ts',
    edits: [['(laterCommits.get(b) ?? 0) - (laterCommits.get(a) ?? 0)', '0']],
    killedBy: {
      file: 'packages/node/coordinator/test/transaction/early-expiration.test.ts',
      title: 'many series give up'
    }
  },
  {
    name: 'series displace a producer that is merely idle',
    breaks: 'a stopped Flink job can be restored',
    file: 'packages/node/coordinator/src/transaction/early-expiration.ts',
    edits: [['2 * others.length >= candidates.length', 'others.length > 0']],
    killedBy: {
      file: 'packages/node/coordinator/test/transaction/early-expiration.test.ts',
      title: 'many series expire a full share'
    }
  },
  {
    name: 'coordinators: a late commit on a closed connection ends the next transaction',
    breaks: 'T3',
    file: 'packages/node/coordinator/src/transaction/late-requests.ts',
    edits: [["if (!mayBeLate(arrival)) return 'execute'", "if (nowMs >= 0) return 'execute'"]],
    killedBy: {
      file: 'test/cluster/failures/late-requests.sim.ts',
      title: 'requests that arrive late on closed connections do not change the outcome of a transaction'
    }
  },
  {
    name: 'coordinators: a late commit is executed although its connection closes',
    breaks: 'T3',
    file: 'packages/node/coordinator/src/transaction/late-requests.ts',
    edits: [['!connection.hasPeerClosed || this.#reject()', 'true']],
    killedBy: {
      file: 'packages/node/coordinator/test/transaction/late-requests.test.ts',
      title: 'a commit on an idle connection of a pool is executed, unless the connection closes'
    }
  },
  {
    name: 'a transactional id keeps its producer id after a recovery',
    breaks: 'T2',
    file: 'packages/node/coordinator/src/transaction/transaction-metadata.ts',
    edits: [['producerId < producerIdMin', 'producerIdMin < 0']],
    killedBy: {
      file: 'packages/node/coordinator/test/transaction/last-epoch.test.ts',
      title: 'a producer id from before a recovery of the quorum gets no further epoch'
    },
    simulation: 'test/quorum/lost-quorum.sim.ts'
  },
  {
    name: 'coordinators: a fenced producer commits',
    breaks: 'T2',
    file: 'packages/node/coordinator/src/transaction/transaction-metadata.ts',
    edits: [['if (current.producerEpoch !== request.producerEpoch)', 'if (false)']],
    killedBy: {
      file: 'packages/node/coordinator/test/transaction/failures.test.ts',
      title: 'another producer id or epoch does not touch an open transaction'
    }
  },
  {
    name: 'coordinators: a fenced producer commits with transaction version 2',
    breaks: 'T2',
    file: 'packages/node/coordinator/src/transaction/transaction-metadata.ts',
    edits: [['if (producerEpoch !== request.producerEpoch && !isRepeated)', 'if (false)']],
    killedBy: {
      file: 'packages/node/coordinator/test/transaction/transaction-coordinator.test.ts',
      title: 'from another producer aborts the open transaction and fences the previous producer'
    }
  },
  {
    name: 'coordinators: a repeated commit ends the next transaction',
    breaks: 'T3',
    file: 'packages/node/coordinator/src/transaction/transaction-metadata.ts',
    edits: [['isRepeated ? ErrorCode.PRODUCER_FENCED : decide', 'decide']],
    killedBy: {
      file: 'packages/node/coordinator/test/transaction/transaction-coordinator.test.ts',
      title: 'ends once: a repeated EndTxn has the same response, a late one changes nothing'
    }
  }
]
