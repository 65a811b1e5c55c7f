import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runInNewContext } from 'node:vm'
import { copyReason, errorText, hasReason, OdradekError } from '../src/errors.ts'
import { FieldReader } from '../src/fields.ts'

test('an error of another realm, a list of errors and any thrown value have a message', () => {
  const thrown = [
    runInNewContext('new Error("a")'),
    new DOMException('b'),
    new AggregateError([new Error('c'), 'd']),
    new AggregateError([], 'e'),
    new Error(),
    null
  ]
  assert.deepEqual(thrown.map(errorText), ['a', 'b', 'c, d', 'e', '', 'null'])
})

test('a field or a list that does not fit into its bytes is a RangeError', () => {
  for (const bytes of [Buffer.of(0, 2, 97), Buffer.of(255, 255)])
    assert.throws(() => new FieldReader(bytes).text(), RangeError)
  assert.throws(() => new FieldReader(Buffer.of(0, 0, 0, 5)).list(() => 0), RangeError)
})

test('a reason and its details survive wrapping, and free text is not a reason', () => {
  const cause = new OdradekError('CONFIG_INVALID', 'a', { reason: 'SETTING_MISSING', details: { setting: 'node.id' } })
  const wrapped: unknown = new OdradekError('TOOL_FAILED', 'b', copyReason(cause))
  assert.ok(hasReason(wrapped, 'SETTING_MISSING'))
  assert.equal(wrapped.details.setting satisfies string, 'node.id')
  assert.ok(!hasReason(cause, 'SETTING_INVALID'))

  for (const other of [undefined, null, 'SETTING_MISSING', Object.assign(new Error(), { reason: 'SETTING_MISSING' })]) {
    assert.ok(!hasReason(other, 'SETTING_MISSING'))
    assert.deepEqual(copyReason(other), {})
  }
})
