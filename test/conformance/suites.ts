// The releases of Apache Kafka whose tests are run: their jars from Maven, the adapter compiled against them, and the
// names of their tests. All of it is made once, in the toolchain cache.
import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import {
  apacheConsumerTestsClassPath,
  apacheTestsClassPath,
  cached,
  hashOf,
  javaVersion,
  lightJava,
  run
} from '../support/toolchains.ts'

const ADAPTER = join(import.meta.dirname, 'adapter')
const EXTENSIONS = ['conformance.Variants', 'conformance.Attempt$Phases']

/** Nothing is printed. The tests of log levels expect these loggers. */
const LOGGERS = `rootLogger.level=OFF
logger.core.name=kafka
logger.core.level=WARN
logger.others.name=org.apache.kafka
logger.others.level=ERROR
`

/** The share consumer of 4.0 speaks a preview of its protocol, which no later broker serves. */
const CONSUMER_TESTS = /^kafka\.api\.(?!.*Share)\w*Consumer\w*Test#/

export interface Suite {
  /** The folder in adapter/ with what is particular to the release. */
  readonly release: string
  readonly jars: string
  /** `class#method` of each test that starts a cluster. */
  readonly tests: readonly string[]
}

export function mainSuite(): Suite {
  const jars = apacheTestsClassPath()
  return { release: '4.4', jars, tests: census(jars) }
}

/** Later releases have moved most tests of the consumers to a module that is not published. */
function consumerSuite(main: Suite): Suite {
  const jars = apacheConsumerTestsClassPath()
  const stillPublished = new Set(main.tests.map(className))
  const tests = census(jars).filter((test) => CONSUMER_TESTS.test(test) && !stillPublished.has(className(test)))
  return { release: '4.0', jars, tests }
}

export function allSuites(): Suite[] {
  const main = mainSuite()
  return [main, consumerSuite(main)]
}

const className = (test: string): string => test.split('#')[0]

/** The class path of a suite's JVM. The control lacks the classes that replace Apache's servers. */
export function classPath({ release, jars }: Suite, isControl: boolean): string {
  const sources = globSync([join(ADAPTER, '*.java'), join(ADAPTER, release, '*.java')]).sort()

  const dir = cached(`conformance-${cacheKey(jars + LOGGERS, sources)}`, (target) => {
    const [adapter, servers] = [join(target, 'adapter'), join(target, 'servers')]
    compile(sources, { jars, target: adapter })
    run('java', [...lightJava, '-cp', adapter + delimiter + jars, 'conformance.Patch', servers, adapter])

    const services = join(adapter, 'META-INF/services')
    mkdirSync(services, { recursive: true })
    writeFileSync(join(services, 'org.junit.jupiter.api.extension.Extension'), EXTENSIONS.join('\n'))
    writeFileSync(join(adapter, 'log4j2-test.properties'), LOGGERS)
  })

  const servers = isControl ? [] : [join(dir, 'servers')]
  return [...servers, join(dir, 'adapter'), jars].join(delimiter)
}

function census(jars: string): string[] {
  const sources = [join(ADAPTER, 'Census.java')]

  const dir = cached(`conformance-census-${cacheKey(jars, sources)}`, (target) => {
    compile(sources, { jars, target })
    const testJars = globSync(join(dirname(jars), '*-test.jar'))
    const tests = run('java', [...lightJava, '-cp', target + delimiter + jars, 'conformance.Census', ...testJars])
    writeFileSync(join(target, 'tests'), tests)
  })
  return readFileSync(join(dir, 'tests'), 'utf8').trim().split('\n')
}

function compile(sources: readonly string[], { jars, target }: { jars: string; target: string }): void {
  const flags = lightJava.map((flag) => `-J${flag}`)
  run('javac', [...flags, '-proc:none', '-nowarn', '-cp', jars, '-d', target, ...sources])
}

function cacheKey(jars: string, sources: readonly string[]): string {
  return hashOf([javaVersion(), jars, ...sources.map((source) => readFileSync(source, 'utf8'))].join('\n'))
}
