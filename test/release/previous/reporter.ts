// A reporter for node:test that prints the outcome of each file of scripts/test/batch.ts as one line.
import type { TestEvent } from 'node:test/reporters'
import { inspect } from 'node:util'

export interface Outcome {
  readonly file: string
  readonly passedCount: number
  readonly failures: readonly { readonly title: string; readonly error: string }[]
}

const OUTCOME_PREFIX = 'outcome of a file: '
export const LATE_ERROR_PREFIX = 'error outside of a test: '
export const REPORTER_OPTION = `--test-reporter=${import.meta.url}`
export const SPAWN_OPTIONS = {
  // With NODE_TEST_CONTEXT, the child would ignore its reporter.
  env: { ...process.env, NODE_TEST_CONTEXT: undefined, SEEDS: '1' },
  encoding: 'utf8',
  maxBuffer: 2 ** 28,
  timeout: 15 * 60_000
} as const

export function parseOutcomes(stdout: string): Outcome[] {
  const lines = stdout.split('\n').filter((line) => line.startsWith(OUTCOME_PREFIX))
  return lines.map((line) => JSON.parse(line.slice(OUTCOME_PREFIX.length)))
}

export default async function* report(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  let passedCount = 0
  let failures: Outcome['failures'] = []

  for await (const { type, data } of events) {
    // An error that is thrown after the end of its test arrives as a diagnostic.
    if (type === 'test:diagnostic' && data.message.startsWith('Error')) yield `${LATE_ERROR_PREFIX}${data.message}\n`
    if (type !== 'test:pass' && type !== 'test:fail') continue

    if (type === 'test:pass' && data.details.type !== 'suite' && !data.skip) passedCount++
    if (type === 'test:fail' && !data.todo && Reflect.get(data.details.error, 'failureType') !== 'subtestsFailed')
      failures = [...failures, { title: data.name, error: inspect(data.details.error.cause) }]
    if (data.nesting > 0) continue

    yield `\n${OUTCOME_PREFIX}${JSON.stringify({ file: data.name, passedCount, failures } satisfies Outcome)}\n`
    passedCount = 0
    failures = []
  }
}
