// The `__share_group_state` partition that Apache Kafka 4.3.1 left in a log directory: loaded, and written again.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeRecords, iterateBatches } from '@odradek/protocol'
import { openGoldens } from '@odradek/testkit'
import { assertFields } from '@odradek/testkit/assert-fields'
import { shareStateSerde } from '../../src/share-state/records.ts'
import { GroupBench } from '../support/group-bench.ts'

interface Expected {
  readonly topics: Record<string, { readonly topicId: string }>
  readonly groups: Record<
    string,
    { readonly offsets: { topic: string; partition: number; startOffset: number; leaderEpoch: number }[] }
  >
}

test('the progress of a share group of Apache Kafka is loaded, and its records are written to the same bytes', async () => {
  const goldens = openGoldens()
  const { topics, groups } = goldens.json<Expected>('expected-clean.json.gz')
  const logs = goldens
    .logDir('clean')
    .filter(({ path }) => path.startsWith('__share_group_state-') && path.endsWith('.log'))
  const bytes = Buffer.concat(logs.map(({ data }) => data))
  const kinds = new Set<string>()
  for (const { key, value } of iterateBatches(bytes).flatMap((batch) => decodeRecords(batch))) {
    const record =
      shareStateSerde.decode(key ?? Buffer.alloc(0), value) ?? assert.fail('the type of a record is not known')
    assert.deepEqual(shareStateSerde.encode(record), { key, value })
    kinds.add(record.kind)
  }
  assert.deepEqual(kinds, new Set(['snapshot', 'update']))

  const [{ topic, partition, startOffset, leaderEpoch }] = groups['g-share'].offsets
  const { topicId } = topics[topic]
  const bench = await GroupBench.start()
  bench.setTopics({ [topic]: 1 }, { [topic]: topicId })
  bench.shareLog.put(0, bytes)
  bench.shareState.onElection(0, 1)
  await bench.advance(0)
  const { state } = await bench.answer(bench.shareState.readSummary({ groupId: 'g-share', topicId, partition })).value()
  assertFields(state, { startOffset, leaderEpoch })
  assert.ok(state !== undefined && state.batches.length > 0, 'the group has acknowledged records')
  bench.assertQuiet()
})
