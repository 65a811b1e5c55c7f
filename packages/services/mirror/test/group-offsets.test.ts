import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KafkaError } from '@odradek/client'
import { readGroupProgress } from '../src/group-offsets.ts'
import { createPair, outcomes } from './pairs.ts'

test('without a backlog report, a share group is at the log end only if it has no lag after that end was read', async () => {
  for (const [lagAfter, expected] of [
    [0, 9],
    [1, 3],
    [undefined, 3]
  ]) {
    let lag: number | undefined = 0
    const source = {
      describeBacklog: () => Promise.reject(new KafkaError(-1, { code: 'UNSUPPORTED_VERSION' })),
      listShareGroupOffsets: () =>
        outcomes({ g: new Map([['a-0', { topic: 'a', partition: 0, startOffset: 3, lag }]]) }),
      listOffsets() {
        lag = lagAfter
        return outcomes({ 'a-0': { topic: 'a', partition: 0, offset: 9 } })
      }
    }
    const pair = createPair({}, source)
    const { values } = await readGroupProgress(
      pair.admin(pair.sourceKafka),
      [{ group: 'g', isShare: true }],
      () => true
    )
    assert.equal(values.get('g')?.get('a-0')?.offset, expected)
  }
})
