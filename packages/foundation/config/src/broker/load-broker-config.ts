import { closest, copyReason, hasReason, isQuoted, OdradekError, QUOTES_HINT } from '@odradek/base'
import { checkNoReference, checkStaticAllowed } from '../allow-list.ts'
import type { Inheritance } from '../cluster/inheritance.ts'
import { configInvalid, invalidValue, missingSetting, validationMessage } from '../config-error.ts'
import { isProviderSetting, type ProviderSources, resolveConfigProviders } from '../config-providers.ts'
import type { ConfigDefinition } from '../definition.ts'
import { baseName, brokerConfigDefinitions } from '../definitions.ts'
import { isApplicationVariable, settingsFromEnvironment, variableFor, variablesOfSettings } from '../environment.ts'
import { ALLOWED_URLS_PROPERTY, expandJaasFile, jaasFilePath, systemProperties } from '../java-options.ts'
import { parseValue } from '../value.ts'
import { checkBrokerConfig } from './broker-checks.ts'
import { BrokerConfig, HTTP_PREFIX, type JavaOptions } from './broker-config.ts'
import { checkRemoteSettings } from './remote-settings.ts'
import { checkSecuritySettings } from './security-checks.ts'

type Texts = Readonly<Record<string, string>> | ReadonlyMap<string, string>

export interface BrokerConfigSources {
  /** A properties file, parsed. */
  readonly properties?: Texts
  /** Environment variables; only `KAFKA_…` are read. They override the file. */
  readonly env?: Readonly<Record<string, string | undefined>>
  /** Settings from the command line or the embedding program. They override all others. */
  readonly overrides?: Texts
  /** The data that `config.providers` may read; default: none. */
  readonly providers?: ProviderSources
}

const nothing: ProviderSources = {
  env: {},
  kindOf: () => undefined,
  realPath: (path) => path,
  readText() {
    throw new Error('this node has no access to files')
  }
}

/** Throws an OdradekError with code CONFIG_INVALID that names the setting, the value and the allowed values. */
export function loadBrokerConfig(sources: BrokerConfigSources): { config: BrokerConfig; warnings: string[] } {
  const overrides = new Map(entries(sources.overrides))
  const variables = variablesOfSettings(sources.env ?? {})
  const given = new Map([...entries(sources.properties), ...settingsFromEnvironment(sources.env ?? {}), ...overrides])
  const { texts, looked, hasProviders, warnings: unknown } = resolveConfigProviders(given, sources.providers ?? nothing)
  const nodeId = texts.get('node.id') ?? texts.get('broker.id')
  if (nodeId !== undefined) texts.set('node.id', nodeId)
  checkRequired(texts)
  const system = systemProperties(sources.env?.KAFKA_OPTS)
  const javaOptions = readJavaOptions(system, sources)
  const warnings: string[] = [...unknown, ...ignoredTlsSettings(texts, system)]
  const prefixes = [
    'listener.name.',
    HTTP_PREFIX,
    texts.get('remote.log.storage.manager.impl.prefix') ?? 'rsm.config.',
    texts.get('remote.log.metadata.manager.impl.prefix') ?? 'rlmm.config.'
  ]
  for (const [name, text] of texts) {
    // References of a node with providers are already resolved, and the results are not checked for further ones.
    if (!hasProviders) checkNoReference(name, text, 'config.providers names no provider to look it up')
    checkStaticAllowed(name, text, javaOptions.allowedUrls)
    const definition = brokerConfigDefinitions.get(baseName(name))
    const variable = overrides.has(name) ? undefined : variables.get(name)
    if (definition !== undefined) checkValue({ ...definition, name }, text, { isLookedUp: looked.has(name), variable })
    else if (
      !isProviderSetting(name) &&
      !ofPlugins.includes(name) &&
      !retired.includes(name) &&
      !isApplicationVariable(variable) &&
      !prefixes.some((prefix) => name.startsWith(prefix))
    )
      warnings.push(describeUnknown(name, variable, ': it is ignored').replace(/\.$/, ''))
    if (ofNetworkThreads.includes(name))
      warnings.push(`${variable ?? name} has no effect: set odradek.cores to use more than one core`)
    if (isQuoted(text)) warnings.push(`${variable ?? name}: ${QUOTES_HINT}`)
  }
  const config = new BrokerConfig(texts, undefined, javaOptions)
  checkInheritedValues(config)
  checkSecuritySettings(config, { texts, system }, (name) => describeUnknown(name, variables.get(name), ''))
  checkBrokerConfig(config)
  warnings.push(...checkRemoteSettings(config))
  return { config, warnings }
}

/** Returns why the node could not start with these inherited settings, or undefined if it could. */
export function findInheritanceProblem(config: BrokerConfig, inheritance: Inheritance): string | undefined {
  return validationMessage(() => {
    const next = config.withInheritance(inheritance)
    checkInheritedValues(next)
    checkBrokerConfig(next)
    checkRemoteSettings(next)
  })
}

/** An Apache Kafka broker may have values that Odradek does not support. A local setting can override them. */
function checkInheritedValues(config: BrokerConfig): void {
  for (const name of Object.keys(config.inheritance?.settings ?? {})) {
    const text = config.staticTexts.get(name)
    const definition = brokerConfigDefinitions.get(name)
    if (text === undefined || definition === undefined) continue

    checkStaticAllowed(name, text, config.javaOptions.allowedUrls)
    parseValue(definition, text)
  }
}

/** The JAAS file is read once, and only by a node that needs it. */
function readJavaOptions(
  system: ReadonlyMap<string, string>,
  { providers = nothing, env = {} }: BrokerConfigSources
): JavaOptions {
  const allowedUrls = system
    .get(ALLOWED_URLS_PROPERTY)
    ?.split(',')
    .map((url) => url.trim())
  const path = jaasFilePath(system)
  const location = system.get('javax.net.ssl.trustStore')
  const password = system.get('javax.net.ssl.trustStorePassword') ?? null
  const trustStore = location === undefined || location === 'NONE' ? undefined : { location, password }
  if (path === undefined) return { allowedUrls, trustStore }
  let text: string | undefined
  const jaasFile = (): string => {
    try {
      text ??= expandJaasFile(providers.readText(path), env)
      return text
    } catch (error) {
      throw configInvalid(`The JAAS file ${path} of KAFKA_OPTS cannot be read: ${(error as Error).message}`)
    }
  }
  return { allowedUrls, trustStore, jaasFile }
}

/** Warnings for Java-specific TLS settings that a node can safely ignore. */
function ignoredTlsSettings(texts: ReadonlyMap<string, string>, system: ReadonlyMap<string, string>): string[] {
  const isOfJava = ([name, text]: [string, string]): boolean =>
    baseName(name) === 'ssl.keymanager.algorithm'
      ? !/^((New)?SunX509|PKIX|)$/i.test(text.trim())
      : ['ssl.provider', 'ssl.secure.random.implementation'].includes(baseName(name)) && text.trim() !== ''
  const properties = [...system.keys()].filter((name) =>
    /^(javax\.net\.ssl(?!\.trustStore)|jdk\.tls|com\.sun\.(net\.ssl|security))\.|^java\.security\.properties$/.test(
      name
    )
  )
  const names = [
    ...[...texts].filter(isOfJava).map(([name]) => name),
    ...properties.map((name) => `-D${name} of KAFKA_OPTS`)
  ]
  return names.map((name) => `${name} has no effect: it configures the TLS of Java, and this node uses OpenSSL`)
}

/** Settings of plugin classes: Kafka knows them only when the plugin is configured. */
const ofPlugins: readonly string[] = ['super.users', 'allow.everyone.if.no.acl.found']

/** Former settings whose effect is now the default. */
const retired: readonly string[] = ['odradek.single.machine.sync.enable']

const ofNetworkThreads: readonly string[] = ['odradek.network.threads.enable', 'odradek.network.threads.start.bytes']

/** Checks in the order of Apache Kafka's errors. */
function checkRequired(texts: ReadonlyMap<string, string>): void {
  const required = [...brokerConfigDefinitions.values()]
    .filter((definition) => definition.default === undefined)
    .map(({ name }) => name)
  const missing = ['process.roles', 'node.id', ...required].find((name) => !texts.has(name))
  if (missing === undefined) return
  const old = missing === 'process.roles' ? texts.keys().find((name) => name.startsWith('zookeeper.')) : undefined
  const hint =
    old === undefined
      ? ''
      : ` ${old} is for ZooKeeper, which Kafka 4 does not use: set process.roles=broker,controller, node.id, controller.listener.names=CONTROLLER, a CONTROLLER listener in listeners, and controller.quorum.bootstrap.servers with its address. kafka-server-start runs a file with zookeeper.connect as it is, without formatting.`
  throw missingSetting(missing, hint)
}

/** A value from a provider may be a secret, even in a setting that is not sensitive. */
function checkValue(
  definition: ConfigDefinition,
  text: string,
  { isLookedUp, variable }: { isLookedUp: boolean; variable: string | undefined }
): void {
  try {
    parseValue(definition, text)
  } catch (error) {
    if (!(error instanceof OdradekError)) throw error
    const problem = hasReason(error, 'SETTING_INVALID') ? error.details.problem : `Not a ${definition.type}`
    if (isLookedUp) throw invalidValue(definition.name, '[hidden]', problem)

    const source = variable === undefined ? '' : ` (environment variable ${variable})`
    throw configInvalid(`${error.message}${source}${isQuoted(text) ? `: ${QUOTES_HINT}` : ''}`, copyReason(error))
  }
}

function entries(texts: Texts | undefined): Iterable<[string, string]> {
  if (texts === undefined) return []
  return texts instanceof Map ? texts : Object.entries(texts)
}

/** Uses the name that the user wrote: that of a setting or of an environment variable. */
function describeUnknown(name: string, variable: string | undefined, consequence: string): string {
  const meant = closest(baseName(name), [...brokerConfigDefinitions.keys()])
  const written = variable === undefined ? name : `${variable} (${name})`
  const hint = meant === undefined ? '.' : `; did you mean ${variable === undefined ? meant : variableFor(meant)}?`
  return `${written} is not a setting of Kafka or Odradek${consequence}${hint}`
}
