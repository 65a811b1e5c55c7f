// A service is upgraded from the latest release and rolled back, under load. See docs/internals/publishing.md.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { postgresPrograms, toolchain } from '../support/toolchains.ts'
import { missingForPages } from './documented/pages.ts'
import { STEPS } from './upgrade/steps.ts'

const RUNS: Record<string, string[]> = {
  'a service on a secured node keeps every record through an upgrade and a rollback': [],
  'a service on three nodes keeps every record through a rolling upgrade and a rollback': ['--three-nodes'],
  ...(STEPS.length > 0 && {
    'without its upgrade step, a part stays correct or stops at once with that step': ['--without-steps']
  })
}

for (const [title, args] of Object.entries(RUNS)) {
  test(title, { skip: missingForPages() }, async (t) => {
    if (toolchain(t, 'PostgreSQL', postgresPrograms) === undefined) return

    const script = join(import.meta.dirname, 'upgrade/run.ts')
    await promisify(execFile)(process.execPath, [script, ...args], { signal: t.signal }).catch(({ stdout, stderr }) =>
      assert.fail(stdout + stderr)
    )
  })
}
