import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ZERO_UUID } from '@odradek/base'
import { type FetchPartition, SessionPartitions } from '../../src/fetch/session-partitions.ts'

import { ALL } from '../support/four-partitions.ts'

test('a fetch session forgets only the partition that is named, by its topic or its id', () => {
  for (const without of [{ topic: '' }, { topicId: ZERO_UUID }]) {
    const session = new SessionPartitions()
    const entries = ALL.map((one) => ({ ...one, ...without }) as FetchPartition)
    for (const entry of entries) session.put(entry)
    session.forget(entries[0])
    assert.deepEqual(session.awake(), entries.slice(1))
  }
})
