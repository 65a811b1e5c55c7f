import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { TestController } from '../../../packages/node/metadata/test/controller/support.ts'
import { unregister } from '../../../packages/programs/server/src/cores/drain.ts'

test('a core counts as removed only when the metadata has neither its broker nor a partition on it', async () => {
  for (const [event, expected] of [
    ['none', /^undefined$/],
    ['removed before', /^undefined$/],
    ['partition before', /1 partition must still move/],
    ['partition meanwhile', /1 partition must still move/],
    ['refused', /refuses with NOT_CONTROLLER/],
    ['not published', /lags/]
  ] as const) {
    const controller = new TestController({ brokers: event === 'removed before' ? [1] : [1, 2] })
    const place = () => controller.createTopic('t', { assignments: [[2]] })
    if (event === 'partition before') place()
    const server = {
      get image() {
        return controller.image
      },
      whenMetadataApplied() {},
      callController() {
        assert.notEqual(event, 'partition before')
        if (event === 'partition meanwhile') place()
        if (event === 'refused') return { errorCode: ErrorCode.NOT_CONTROLLER }
        return event === 'not published'
          ? { errorCode: ErrorCode.NONE }
          : controller.call('unregisterBroker', { brokerId: 2 })
      }
    }
    assert.match(String(await unregister(partial(server), [2])), expected, event)
  }
})
