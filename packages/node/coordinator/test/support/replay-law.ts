// The rule `state === fold(replay, records)` for consumer groups and streams groups. The comparison has the stored
// groups, not their descriptions, because those omit fields such as previous epochs, resolved regexes and the hash of
// the topics.
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { SnapshotRegistry } from '@odradek/base'
import { decodeRecords, iterateBatches } from '@odradek/protocol'
import { GroupShard } from '../../src/group/group-shard.ts'
import { GroupStore, type StoredGroup } from '../../src/group/group-store.ts'
import { groupRecordSerde } from '../../src/group/records.ts'
import type { MemoryLog } from './memory-log.ts'

/**
 * Returns the check for the log of one run, which compares the shard that was loaded last with the records up to now.
 */
export type ReplayLaw = (log: MemoryLog) => (when: string) => void

export function createReplayLaw(t: TestContext): ReplayLaw {
  // A coordinator hides its shards, so each is taken at the end of its load.
  let running: GroupStore | undefined
  const { onLoaded } = GroupShard.prototype
  t.mock.method(GroupShard.prototype, 'onLoaded', function (this: GroupShard) {
    running = this.state.groups
    onLoaded.call(this)
  })
  return (log) => {
    const folded = new GroupStore(new SnapshotRegistry())
    let batchesFolded = 0
    return (when) => {
      const { batches } = log.partition(0)
      for (const { bytes } of batches.slice(batchesFolded)) replay(folded, bytes)
      batchesFolded = batches.length
      assert.ok(running !== undefined, 'no shard was loaded')
      assert.deepEqual({ when, ...contentOf(running) }, { when, ...contentOf(folded) })
    }
  }
}

function replay(groups: GroupStore, bytes: Buffer): void {
  for (const batch of iterateBatches(bytes)) {
    for (const { key, value } of decodeRecords(batch)) {
      const record = key === null ? undefined : groupRecordSerde.decode(key, value)
      if (record?.kind === 'consumerGroup') groups.replayConsumerGroup(record)
      else if (record?.kind === 'streamsGroup') groups.replayStreamsGroup(record)
      else assert.fail(`the log has a record of the kind ${record?.kind}`)
    }
  }
}

function contentOf(groups: GroupStore) {
  return { memberBytes: groups.memberBytes, groups: Array.from(groups.entries(), ([, group]) => fieldsOf(group)) }
}

function fieldsOf(group: StoredGroup) {
  assert.ok(group.type === 'consumer' || group.type === 'streams')
  const { groupId, epoch, metadataHash, targetEpoch, targetTimestampMs } = group
  const own =
    group.type === 'consumer'
      ? { regexes: new Map(group.regexes.entries()) }
      : { topology: group.topology, basis: group.basis }
  const members = new Map<string, unknown>(group.members.entries())
  return {
    groupId,
    epoch,
    metadataHash,
    targetEpoch,
    targetTimestampMs,
    members,
    targets: new Map(group.targets.entries()),
    ...own
  }
}
