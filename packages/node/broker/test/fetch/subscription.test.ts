import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ZERO_UUID } from '@odradek/base'
import { Subscription } from '../../src/fetch/subscription.ts'
import type { FetchPartition } from '../../src/replica/cursor.ts'

import { ALL } from '../support/four-partitions.ts'

test('a fetch session forgets only the partition that is named, by its topic or its id', () => {
  for (const without of [{ topic: '' }, { topicId: ZERO_UUID }]) {
    const session = new Subscription()
    const entries = ALL.map((one) => ({ ...one, ...without }) as FetchPartition)
    for (const entry of entries) session.put(entry)
    session.forget(entries[0])
    const name = ({ topic, topicId, partition }: FetchPartition) => [topic, topicId, partition]
    assert.deepEqual(session.awake().map(name), entries.slice(1).map(name))
  }
})
