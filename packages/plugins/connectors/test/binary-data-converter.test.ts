import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Plugins } from '@odradek/connect'
import { binaryDataConverter } from '../src/binary-data-converter.ts'

test('bytes pass unchanged, and other values need the delegate', () => {
  const { create } = binaryDataConverter(new Plugins(), '1')
  const context = { now: () => 0, isKey: false }
  const plain = create({}, context)
  assert.deepEqual(plain.fromConnect({ type: 'BYTES' }, Uint8Array.of(0, 1, 255).subarray(1), 't'), Buffer.of(1, 255))
  assert.equal(plain.fromConnect(null, null, 't'), null)
  assert.throws(() => plain.fromConnect({ type: 'STRING' }, 'a', 't'), /delegate\.converter\.type/)
  const settings = { 'delegate.converter.type': 'JsonConverter', 'delegate.converter.type.schemas.enable': 'false' }
  assert.equal(String(create(settings, context).fromConnect(null, { a: 1 }, 't')), '{"a":1}')
})
