// The environment as container images of Kafka read it: `KAFKA_LOG_DIRS` is log.dirs; `_` is `.`, `__` is `_`, `___` is
// `-`. Bitnami's image uses the prefix `KAFKA_CFG_`.
import { editDistance } from '@odradek/base'
import { adminConfigDefinitions, consumerConfigDefinitions, producerConfigDefinitions } from './client-definitions.ts'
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

/** The usual names for an application's addresses, credentials, group and topics. */
const APPLICATION_NAMES = [
  /^((BOOTSTRAP|BROKER)_)?(BOOTSTRAP|BROKERS?|SERVERS?|HOSTS?|UR[IL]S?|LIST|ADDRESS(ES)?|ENDPOINTS?)$/,
  /^((SASL|API|CLIENT)_)?(USER(NAME)?|PASS(WORD)?|KEY|SECRET|TOKEN|MECHANISM)$/,
  /^((CONSUMER_)?GROUP(_ID)?|CLIENTID|GROUPID|APPLICATION_ID|SSL|TLS|ENABLED|SCHEMA_REGISTRY_URL)$/,
  /^(TOPICS?(_[A-Z0-9]+)?|(?!CREATE_|DELETE_)[A-Z0-9]+_TOPIC)$/
]

/**
 * For a variable that is not a broker setting: true if it belongs to an application in the same environment. It then
 * has a usual name or that of a client setting, and does not look like a misspelled broker setting.
 */
export function isApplicationVariable(variable: string | undefined): boolean {
  if (variable === undefined) return false
  const text = variable.replace(/^KAFKA_/, '')
  const clientSetting = settingName(text.replace(/^(CONSUMER|PRODUCER)_/, ''))
  const clients = [adminConfigDefinitions, consumerConfigDefinitions, producerConfigDefinitions]
  if (clients.some((definitions) => definitions.has(clientSetting))) return true

  const isMisspelling = (setting: string): boolean => editDistance(settingName(text), setting) <= 2
  return APPLICATION_NAMES.some((each) => each.test(text)) && !brokerConfigDefinitions.keys().some(isMisspelling)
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
