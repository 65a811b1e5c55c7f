// A node:test reporter. It writes each test's result to file descriptor 3 as a line of JSON, separately from the
// output of the tests, and exits at the first failure.
import { writeSync } from 'node:fs'
import type { TestEvent } from 'node:test/reporters'

export interface TestResult {
  readonly title: string
  /** `crashed` is a failure that proves nothing about the test, such as a cancellation or an undefined variable. */
  readonly outcome: 'passed' | 'failed' | 'crashed'
  readonly message?: string
}

// biome-ignore lint/correctness/useYield: a reporter must be a generator, and this one prints nothing to stdout
export default async function* report(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  for await (const { type, data } of events) {
    if (type !== 'test:pass' && type !== 'test:fail') continue
    if (data.skip || data.todo) continue

    if (type === 'test:pass') {
      write({ title: data.name, outcome: 'passed' })
      continue
    }

    const { error } = data.details
    const cause = rootCause(error)
    const isThrownByTest = 'failureType' in error && error.failureType === 'testCodeFailure'
    // A ReferenceError means that the mutant's replacement text uses a name that no longer exists.
    const outcome = isThrownByTest && !(cause instanceof ReferenceError) ? 'failed' : 'crashed'
    write({ title: data.name, outcome, message: String(cause) })
    process.exit(1)
  }
}

function write(result: TestResult): void {
  writeSync(3, `${JSON.stringify(result)}\n`)
}

function rootCause(error: Error): Error {
  return error.cause instanceof Error ? rootCause(error.cause) : error
}
