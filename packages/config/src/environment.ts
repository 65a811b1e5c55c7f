// The environment as container images of Kafka read it: `KAFKA_LOG_DIRS` is log.dirs; `_` is `.`, `__` is `_`, `___` is
// `-`. Bitnami's image uses the prefix `KAFKA_CFG_`.
import { baseName, brokerConfigDefinitions } from './definitions.ts'

type Environment = Readonly<Record<string, string | undefined>>

// These variables are not settings; Kafka's start scripts and images read them.
const notSettings =
  /^KAFKA_(VERSION|HOME|OPTS|HEAP_OPTS|GC_LOG_OPTS|DEBUG|JAVA_.*|JVM_.*|JMX_.*|LOG4J_.*|TOOLS_LOG4J_.*)$/

export function settingsFromEnvironment(env: Environment): Map<string, string> {
  return new Map([...variablesOfSettings(env)].map(([name, variable]) => [name, env[variable] as string]))
}

/** The variable for each setting. A variable without `CFG_` takes precedence over one with it. */
export function variablesOfSettings(env: Environment): Map<string, string> {
  const variables = Object.keys(env).filter(
    (variable) => env[variable] !== undefined && /^KAFKA_[A-Z0-9_]+$/.test(variable) && !notSettings.test(variable)
  )
  const [plain, prefixed] = [false, true].map((has) =>
    variables.filter((variable) => variable.startsWith('KAFKA_CFG_') === has)
  )
  return new Map(
    [...prefixed, ...plain].map((variable) => [settingName(variable.replace(/^KAFKA_(CFG_)?/, '')), variable])
  )
}

/** The environment variables that change settings. The log lists them, because they may exist by accident. */
export function variablesInForce(env: Environment, overrides?: ReadonlyMap<string, string>): string[] {
  return [...variablesOfSettings(env)]
    .filter(([name]) => brokerConfigDefinitions.has(baseName(name)) && overrides?.has(name) !== true)
    .map(([, variable]) => variable)
}

/** The setting of a variable without its prefix. */
export function settingName(text: string): string {
  const marks = ['', '.', '_', '-']
  return text.toLowerCase().replace(/_+/g, (run) => '-'.repeat(Math.floor(run.length / 3)) + marks[run.length % 3])
}

/** The name of the environment variable for a setting. */
export function variableFor(name: string): string {
  const marks: Readonly<Record<string, string>> = { '.': '_', _: '__', '-': '___' }
  return `KAFKA_${name.toUpperCase().replace(/[._-]/g, (mark) => marks[mark])}`
}
