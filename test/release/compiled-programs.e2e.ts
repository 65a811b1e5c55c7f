// The manual's fragments, compiled against the built packages.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sharedBuild } from '../interop/support/shared-build.ts'
import { compile, readFragments } from './compile.ts'
import { createScratchFolder } from './formats/format.ts'
import { ROOT } from './releases.ts'

test('the fragments of the manual compile', () => {
  const fragments = readFragments(ROOT)
  assert.ok(fragments.size >= 40, `only ${fragments.size} fragments were found`)

  using scratch = createScratchFolder()
  assert.deepEqual([...compile(fragments, { folder: scratch.path, build: sharedBuild() })], [])
})
