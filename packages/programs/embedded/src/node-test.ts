// Provides a broker for a node:test file or suite.
//
// A file's `before` hooks, unlike a suite's, run concurrently. The broker therefore gets its port before it starts, and
// clients that connect early wait for it. `after` hooks run in registration order, but the broker must stop last.
import { AsyncResource } from 'node:async_hooks'
import { after, afterEach, before } from 'node:test'
import { portsFor } from '@odradek/config'
import { freePort, freePortSync } from '@odradek/server/free-port'
import { type BegunKafka, beginKafka, type EmbeddedKafka, type StartKafkaOptions } from './start-kafka.ts'

/**
 * Starts a broker before the tests of this file or suite, and closes it after all tests and hooks. Returns a function
 * that tests and hooks call to get the broker.
 */
export function useKafka(options: StartKafkaOptions = {}): () => EmbeddedKafka {
  const { host = '127.0.0.1', brokers = 1 } = options
  // Only a single broker can leave the choice of its port to the operating system.
  const port = options.port === 0 && brokers > 1 ? undefined : options.port
  const count = portsFor(brokers)
  let begun: BegunKafka | undefined
  let isDue = false
  before(async () => {
    isDue = true
    const free = port ?? (await freePort(host, count))
    begun ??= beginKafka(options, free)
    await begun.started
  })
  if (options.secure) afterEach((t) => addAdvice('error' in t ? t.error : undefined, begun?.advice() ?? []))
  afterAll(() => begun?.kafka.close())
  exitAfterTests()
  return () => {
    if (!isDue)
      throw new Error(
        'The broker of useKafka() is only available within tests and hooks: move this call into a test or a hook'
      )
    if (begun === undefined) {
      begun = beginKafka(options, port ?? freePortSync(host, count))
      begun.started.catch(() => {}) // the hook reports the error
    }
    return begun.kafka
  }
}

/**
 * Adds the denied permissions to a test's failure, because a program that retries or ignores a denial fails its test
 * with an unrelated error. Reporters print the stack of the failure's cause. For a timeout, the cause is a string.
 */
function addAdvice(failure: unknown, advice: readonly string[]): void {
  if (!(failure instanceof Error) || advice.length === 0) return

  const cause = failure.cause instanceof Error ? failure.cause : new Error(failure.message)
  const missing = advice.filter((text) => !cause.stack?.includes(text))
  if (missing.length === 0) return

  // Unlike an assignment, this does not throw for a frozen error.
  Reflect.set(cause, 'stack', `${cause.stack}\n\nThe test broker has denied requests:\n${missing.join('\n')}\n`)
  failure.cause = cause
}

/**
 * Runs `close` after all other `after` hooks of the file or suite: a hook that is registered while hooks run comes
 * last.
 */
function afterAll(close: () => unknown): void {
  const here = AsyncResource.bind((hook: () => unknown) => after(hook))
  after(() => here(close))
}

const GRACE_MS = 2_000
const atFile = new AsyncResource('odradek/node-test')
let isExitScheduled = false

/**
 * Forces the process to exit if it is still running shortly after all tests and hooks. A test that fails before it
 * stops its service would otherwise leave a client that reconnects forever.
 */
function exitAfterTests(): void {
  if (isExitScheduled) return
  isExitScheduled = true
  atFile.runInAsyncScope(() =>
    afterAll(() => {
      setTimeout(() => {
        process.stderr.write(
          'The tests have finished, but something that they started still runs, such as a consumer or a server. Close it in the test. Forcing the process to exit.\n'
        )
        // node:test prints its results on `beforeExit`, which normally needs an empty event loop.
        process.emit('beforeExit', Number(process.exitCode ?? 0))
        setTimeout(() => process.exit(), GRACE_MS / 4)
      }, GRACE_MS).unref()
    })
  )
}
