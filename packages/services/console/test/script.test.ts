// The pages' script bundles modules that also run in Node. One use of a Node global can stop the whole script.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SCRIPT } from '../src/generated/assets.ts'

test('the script of the pages uses no global of Node', () => {
  assert.deepEqual(SCRIPT.match(/(?<![\w.])(Buffer|process)\.\w+/g), null)
})
