// Runs tests of one suite in a JVM apart, and starts another one for the rest when a test has ended it.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, globSync, mkdirSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, delimiter, join } from 'node:path'
import { lightJava, repositoryRoot } from '../support/toolchains.ts'
import { isolated } from './isolation.ts'
import { covers, newestResults, readResults, resultsFile, type Variants } from './results.ts'
import { classPath, type Suite } from './suites.ts'

export interface RunOptions {
  /** An absolute path. Tests that have a result there are not run again. */
  readonly folder: string
  /** Whether Apache's own brokers are tested. */
  readonly isControl?: boolean
  readonly variants?: Variants
  /** Another `kafka-server-start` than that of the checkout. */
  readonly serverStart?: string | undefined
}

const OPENED_PACKAGES = [
  ...['lang', 'util', 'io', 'nio'].map((name) => `java.base/java.${name}`),
  'java.security.jgss/sun.security.krb5'
]

export async function runSuite(suite: Suite, tests: readonly string[], options: RunOptions): Promise<void> {
  let left = withoutResult(tests, options)
  while (left.length > 0) {
    await runJvm(suite, left, options)

    const stillLeft = withoutResult(left, options)
    if (stillLeft.length === left.length) {
      throw new Error(`The JVM has ended without a result for ${left[0]}; see ${join(options.folder, 'jvm.log')}`)
    }
    left = stillLeft
  }
}

function withoutResult(tests: readonly string[], { folder, isControl, variants = 'first' }: RunOptions): string[] {
  const results = newestResults(readResults(resultsFile(folder, isControl)))
  return tests.filter((test) => !covers(results.get(test), variants))
}

/** Some tests use Mockito, which cannot attach its agent to a JVM in these namespaces. */
function findMockitoAgent({ jars }: Suite): string {
  const [agent] = globSync(jars.split(delimiter)).filter((path) => basename(path).startsWith('byte-buddy-agent'))
  return agent
}

async function runJvm(suite: Suite, tests: readonly string[], options: RunOptions): Promise<void> {
  const { folder, isControl = false, variants = 'first' } = options
  const serverStart = options.serverStart ?? join(repositoryRoot, 'node_modules/.bin/kafka-server-start')
  const traces = join(folder, isControl ? 'control-traces' : 'traces')
  mkdirSync(traces, { recursive: true })

  const work = mkdtempSync(join(tmpdir(), 'odradek-conformance-'))
  const [testsFile, temporary] = [join(work, 'tests'), join(work, 'tmp')]
  writeFileSync(testsFile, tests.join('\n'))
  mkdirSync(temporary)

  const java = [
    ...['java', ...lightJava, '-XX:-UsePerfData', '-Xms256m', '-Xmx1500m'],
    ...OPENED_PACKAGES.map((name) => `--add-opens=${name}=ALL-UNNAMED`),
    `-javaagent:${findMockitoAgent(suite)}`,
    `-Djava.io.tmpdir=${temporary}`,
    `-Dconformance.serverStart=${serverStart}`,
    `-Dconformance.variants=${variants}`,
    ...['-cp', classPath(suite, isControl)],
    ...['conformance.Main', testsFile, resultsFile(folder, isControl), traces]
  ]

  const log = openSync(join(folder, 'jvm.log'), 'a')
  const jvm = spawn('unshare', isolated(temporary, java), { stdio: ['ignore', log, log] })
  // unshare ignores other signals.
  const stop = (): never => {
    jvm.kill('SIGKILL')
    process.exit(1)
  }
  process.on('SIGINT', stop).on('SIGTERM', stop)
  try {
    await once(jvm, 'exit')
  } finally {
    process.off('SIGINT', stop).off('SIGTERM', stop)
    closeSync(log)
    rmSync(work, { recursive: true })
  }
}
