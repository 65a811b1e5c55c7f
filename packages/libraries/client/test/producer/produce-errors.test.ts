import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '@odradek/protocol'
import { toProduceError } from '../../src/producer/produce-errors.ts'

test("a broker's MESSAGE_TOO_LARGE keeps its code and text, and reports the topic and its setting", () => {
  const { code, retriable, message } = toProduceError(ErrorCode.MESSAGE_TOO_LARGE, 'Too large.', 'orders')
  assert.deepEqual([code, retriable], ['MESSAGE_TOO_LARGE', false])
  assert.match(message, /^Too large\. .*topic orders .*max\.message\.bytes/)
})
