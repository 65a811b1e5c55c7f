// A reporter for node:test that prints the outcome of each file of scripts/test/batch.ts as one line.
import type { TestEvent } from 'node:test/reporters'
import { inspect } from 'node:util'

export interface Outcome {
  readonly file: string
  readonly passedCount: number
  readonly failures: readonly { readonly title: string; readonly error: string }[]
}

export const OUTCOME_PREFIX = 'outcome of a file: '
export const LATE_ERROR_PREFIX = 'error outside of a test: '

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
