// A fixed sample of Apache Kafka's own tests, from all areas. `npm run conformance` runs the others.
import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { toolchain } from '../support/toolchains.ts'
import { missingForIsolation } from './isolation.ts'
import { readResults, resultsFile } from './results.ts'
import { runSuite } from './run-suite.ts'
import { mainSuite, type Suite } from './suites.ts'

const skip = process.env.CI === 'true' ? missingForIsolation() : 'it takes minutes, and runs under CI=true'

/** The tests that do not pass, each with the start of its trace. */
async function failures(suite: Suite, tests: readonly string[]): Promise<Map<string, string>> {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-sample-'))
  try {
    await runSuite(suite, tests, { folder })

    const results = readResults(resultsFile(folder))
    assert.deepEqual(results.map((result) => result.test).sort(), tests.toSorted())
    const failed = results.filter(({ outcome }) => outcome !== 'pass')
    return new Map(failed.map(({ test, outcome, detail }) => [test, `${outcome}: ${detail}`]))
  } finally {
    rmSync(folder, { recursive: true })
  }
}

test("a sample of Apache Kafka's integration tests passes", { skip, timeout: 900_000 }, async (t) => {
  const suite = toolchain(t, "Apache Kafka's tests", mainSuite)
  if (suite === undefined) return
  const sample = readFileSync(join(import.meta.dirname, 'sample.txt'), 'utf8')
    .trim()
    .split('\n')

  const failed = await failures(suite, sample)
  for (const [name, detail] of failed) t.diagnostic(`${name} is repeated after ${detail}`)

  // Apache's tests have deadlines, which a busy machine can miss. Apache's own build repeats a failed test too.
  assert.deepEqual(await failures(suite, [...failed.keys()]), new Map())
})
