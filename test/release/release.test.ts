// The documented names of the latest release. See docs/internals/publishing.md.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { allFormats } from './formats/all.ts'
import { testFormats } from './formats/format.ts'
import { names } from './formats/names.ts'
import { releases } from './releases.ts'

testFormats([names])

test('every recorded format has a module that verifies it', () => {
  const recorded = new Set(releases.flatMap(({ formats }) => formats))
  assert.deepEqual(recorded.difference(new Set(allFormats.map(({ name }) => name))), new Set())
})
