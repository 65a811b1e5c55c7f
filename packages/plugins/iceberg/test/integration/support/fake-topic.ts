// The loss options of `odradek table` for a fake consumer of the topic `t`, which is not compacted.
import assert from 'node:assert/strict'
import type { LossOptions } from '../../../src/command/table-losses.ts'

export function acceptLosses(describe: () => { topicId?: string; partitions: readonly unknown[] }): LossOptions {
  const admin = {
    describeTopics: async () => new Map([['t', describe()]]),
    describeConfigs: async () => new Map([['t', { entries: new Map() }]])
  }
  return {
    admin: admin as unknown as LossOptions['admin'],
    isAccepted: true,
    takeResets: () => [],
    createConsumer: () => assert.fail('the fake topic has no second consumer')
  }
}
