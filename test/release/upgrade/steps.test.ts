import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { hasEntry } from '../documented/versions.ts'
import { ROOT } from '../releases.ts'
import { STEPS, undoStep } from './steps.ts'

test('each step of the service is in the changelog, and changes its program', () => {
  const changelog = readFileSync(join(ROOT, 'CHANGELOG.md'), 'utf8')
  for (const step of STEPS) {
    assert.ok(hasEntry(changelog, step.entry), `The unreleased section has no entry with a step for "${step.entry}"`)
    const program = readFileSync(join(import.meta.dirname, `service/${step.part}.ts`), 'utf8')
    assert.notEqual(undoStep(program, step), program)
  }
})
