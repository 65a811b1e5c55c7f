// Bugs in the rules that decide who may commit a transaction, an offset or an acknowledgement.
import type { Mutant } from './mutant.ts'

export const coordinatorMutants: readonly Mutant[] = [
  {
    name: 'coordinators: a fenced producer commits',
    breaks: 'T2',
    file: 'packages/coordinator/src/transaction/transaction-metadata.ts',
    edits: [['if (current.producerEpoch !== request.producerEpoch)', 'if (false)']],
    killedBy: {
      file: 'packages/coordinator/test/transaction/failures.test.ts',
      title: 'another producer id or epoch does not touch an open transaction'
    }
  },
  {
    name: 'coordinators: a fenced producer commits with transaction version 2',
    breaks: 'T2',
    file: 'packages/coordinator/src/transaction/transaction-metadata.ts',
    edits: [['if (producerEpoch !== request.producerEpoch && !isRepeated)', 'if (false)']],
    killedBy: {
      file: 'packages/coordinator/test/transaction/transaction-coordinator.test.ts',
      title: 'from another producer aborts the open transaction and fences the previous producer'
    }
  },
  {
    name: 'coordinators: a repeated commit ends the next transaction',
    breaks: 'T3',
    file: 'packages/coordinator/src/transaction/transaction-metadata.ts',
    edits: [['isRepeated ? ErrorCode.PRODUCER_FENCED : decide', 'decide']],
    killedBy: {
      file: 'packages/coordinator/test/transaction/transaction-coordinator.test.ts',
      title: 'ends once: a repeated EndTxn has the same response, a late one changes nothing'
    }
  },
  {
    name: 'coordinators: a late commit on a closed connection ends the next transaction',
    breaks: 'T3',
    file: 'packages/coordinator/src/transaction/late-requests.ts',
    edits: [["if (!mayBeLate(arrival)) return 'execute'", "if (nowMs >= 0) return 'execute'"]],
    killedBy: {
      file: 'test/cluster/failures/late-requests.sim.ts',
      title: 'requests that arrive late on closed connections do not change the outcome of a transaction'
    }
  },
  {
    name: 'coordinators: a late commit is executed although its connection closes',
    breaks: 'T3',
    file: 'packages/coordinator/src/transaction/late-requests.ts',
    edits: [['!connection.hasPeerClosed || this.#reject()', 'true']],
    killedBy: {
      file: 'packages/coordinator/test/transaction/late-requests.test.ts',
      title: 'a commit on an idle connection of a pool is executed, unless the connection closes'
    }
  },
  {
    name: 'coordinators: an old generation commits offsets',
    breaks: 'G2',
    file: 'packages/coordinator/src/classic/classic-view.ts',
    edits: [['if (!group.acceptsGeneration(memberId, generationId))', 'if (false)']],
    killedBy: { file: 'packages/coordinator/test/offsets/offsets.test.ts', title: 'members commit in their generation' }
  },
  {
    name: 'coordinators: a former owner commits the offset of a partition',
    breaks: 'G2',
    file: 'packages/coordinator/src/consumer/consumer-view.ts',
    edits: [['since !== undefined && generationId >= since', 'true']],
    killedBy: {
      file: 'packages/coordinator/test/group/fencing.test.ts',
      title: 'the previous epoch counts only for what the member still has'
    }
  },
  {
    name: 'coordinators: a former owner commits the offset of a task',
    breaks: 'G2',
    file: 'packages/coordinator/src/streams/streams-view.ts',
    edits: [['since !== undefined && generationId >= since', 'true']],
    killedBy: {
      file: 'packages/coordinator/test/group/fencing.test.ts',
      title: 'the previous epoch counts only for what the member still has'
    }
  },
  {
    name: 'coordinators: classic members cannot commit during a downgrade',
    breaks: 'G2',
    file: 'packages/coordinator/src/classic/classic-group.ts',
    edits: [[' || generationId === this.formerEpochs?.get(memberId)', '']],
    killedBy: {
      file: 'packages/coordinator/test/consumer/migration.test.ts',
      title: 'classic members that are behind the epoch keep their partitions and can commit during a downgrade'
    }
  },
  {
    name: 'coordinators: a repeated creation erases the progress of a share group',
    breaks: 'G3',
    file: 'packages/coordinator/src/share-state/share-state-shard.ts',
    edits: [['(startOffset === UNSET || this.#image().hasKafka44Rules)', 'false']],
    killedBy: {
      file: 'packages/coordinator/test/share/many-states.test.ts',
      title: 'a creation that is repeated late keeps the progress, but a reset to no offset applies'
    }
  },
  {
    name: 'coordinators: a repeated creation at offset 0 erases the progress of a share group',
    breaks: 'G3',
    file: 'packages/coordinator/src/share-state/share-state-shard.ts',
    edits: [['UNSET || this.#image().hasKafka44Rules)', 'UNSET)']],
    killedBy: {
      file: 'packages/coordinator/test/share/many-states.test.ts',
      title: 'from level 4.4, a repeated creation at offset 0 keeps the acknowledged records'
    }
  },
  {
    name: 'coordinators: a former leader writes share state',
    breaks: 'G3',
    file: 'packages/coordinator/src/share-state/share-state-shard.ts',
    edits: [['leaderEpoch >= state.leaderEpoch', 'true']],
    killedBy: {
      file: 'packages/coordinator/test/share/failures.test.ts',
      title: 'state keeps its epochs, start, count and batches through updates, snapshots, late writes and loads'
    }
  },
  {
    name: 'coordinators: a member acknowledges the record of another',
    breaks: 'G3',
    file: 'packages/broker/src/share/shared-records.ts',
    edits: [['if (!this.#isHeldBy(memberId, from, lastOffset))', 'if (false)']],
    killedBy: {
      file: 'packages/broker/test/share/shared-records.test.ts',
      title: 'a record is acknowledged once, by the member that holds it'
    }
  },
  {
    name: 'coordinators: a member gets a partition that another still holds',
    breaks: 'G1',
    file: 'packages/coordinator/src/consumer/reconcile.ts',
    edits: [['if (options.isHeldByOther(topicId, partition))', 'if (false)']],
    killedBy: {
      file: 'packages/coordinator/test/consumer/heartbeat.test.ts',
      title: 'a partition gets a new owner only after the old one has given it up'
    }
  }
]
