// The lines of docs/operate/secure/security.md, in their order, in an empty folder: from nothing to a secured broker and its
// clients.
import assert from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { followGuide } from './follow-guide.ts'

test('the security guide leads to a secured broker and its clients', { timeout: 280_000 }, async () => {
  // Paths in the generated properties must keep letters beyond ASCII.
  using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-sécurité-'))
  const printed = await followGuide('security', folder.path)
  assert.match(printed, /^first order$/m)
  assert.match(printed, /User:alice may READ topic:orders: ALLOW READ for User:alice/)
  assert.match(printed, /User:admin may DESCRIBE_CONFIGS cluster: it is one of super\.users/)
  assert.doesNotMatch(printed, /alice-secret|PRIVATE KEY/)
})
