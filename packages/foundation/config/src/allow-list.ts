// Settings that could run code or fetch data from other places have a list of allowed values (CVE-2023-25194,
// CVE-2024-31141, CVE-2025-27817): class names, JAAS login modules and URLs. A class is added in the commit that
// implements it.

import { storageManagers } from './broker/remote-settings.ts'
import { invalidValue } from './config-error.ts'
import { baseName, brokerConfigDefinitions } from './definitions.ts'
import { ALLOWED_URLS_PROPERTY } from './java-options.ts'
import { checkSupported } from './next-settings.ts'

const oauth = (...names: string[]): string[] =>
  names.map((name) => `org.apache.kafka.common.security.oauthbearer.${name}`)

/** Settings that contain class names although their type is not CLASS, with the supported names. */
const classNames: Readonly<Record<string, readonly string[]>> = {
  'principal.builder.class': ['org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder'],
  'sasl.oauthbearer.jwt.retriever.class': oauth(
    'DefaultJwtRetriever',
    'ClientCredentialsJwtRetriever',
    'FileJwtRetriever'
  ),
  'sasl.oauthbearer.jwt.validator.class': oauth('DefaultJwtValidator', 'BrokerJwtValidator'),
  'sasl.login.callback.handler.class': oauth('OAuthBearerLoginCallbackHandler'),
  'sasl.server.callback.handler.class': [
    ...oauth('OAuthBearerValidatorCallbackHandler'),
    'org.apache.kafka.common.security.plain.internals.PlainServerCallbackHandler'
  ],
  'ssl.engine.factory.class': ['org.apache.kafka.common.security.ssl.DefaultSslEngineFactory'],
  'metric.reporters': ['org.apache.kafka.common.metrics.JmxReporter'],
  'kafka.metrics.reporters': [],
  'authorizer.class.name': ['', 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'],
  'replica.selector.class': [
    'org.apache.kafka.common.replica.RackAwareReplicaSelector',
    'org.apache.kafka.common.replica.LeaderSelector'
  ],
  'group.consumer.assignors': [
    'uniform',
    'range',
    'org.apache.kafka.coordinator.group.assignor.UniformAssignor',
    'org.apache.kafka.coordinator.group.assignor.RangeAssignor'
  ],
  'group.share.assignors': ['simple', 'org.apache.kafka.coordinator.group.assignor.SimpleAssignor'],
  'group.share.persister.class.name': ['org.apache.kafka.server.share.persister.DefaultStatePersister'],
  'remote.log.metadata.manager.class.name': [
    'org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager'
  ],
  'remote.log.storage.manager.class.name': Object.values(storageManagers),
  'remote.log.metadata.manager.class.path': [],
  'security.providers': []
}

const loginModules: readonly string[] = [
  'org.apache.kafka.common.security.plain.PlainLoginModule',
  'org.apache.kafka.common.security.scram.ScramLoginModule',
  'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule',
  'com.sun.security.auth.module.Krb5LoginModule'
]

/**
 * For settings from clients: throws CONFIG_INVALID when the value, with or without a listener prefix, would run or
 * fetch something that is not allowed. Such settings cannot make a node read its files or environment.
 */
export function checkAllowed(name: string, text: string): void {
  if (name === 'config.providers')
    throw invalidValue(name, text, 'Config providers can be set only in the static configuration of a node')
  checkNoReference(
    name,
    text,
    'References to config providers are looked up where a node starts, not here: write the value itself'
  )
  checkCode(name, text)
  if (isUrlSetting(name) && !isSafeUrl(text)) throw invalidValue(name, text, SAFE_URLS)
}

export function checkNoReference(name: string, text: string, reason: string): void {
  if (/\$\{[a-zA-Z0-9_-]+:.*\}/.test(text)) throw invalidValue(name, '[hidden]', reason)
}

/**
 * Checks a static setting. The operator of the node has written it, and may also name files and list the allowed URLs.
 */
export function checkStaticAllowed(name: string, text: string, allowedUrls?: readonly string[]): void {
  checkCode(name, text)
  checkListedUrl(name, text, allowedUrls)
  if (allowedUrls === undefined && isUrlSetting(name) && !isSafeUrl(text) && !text.startsWith('file:'))
    throw invalidValue(name, text, `${SAFE_URLS}, or be listed in -D${ALLOWED_URLS_PROPERTY} of KAFKA_OPTS`)
}

export function checkListedUrl(name: string, text: string, allowedUrls: readonly string[] | undefined): void {
  if (isUrlSetting(name) && allowedUrls?.includes(text.trim()) === false)
    throw invalidValue(name, text, `The URL is not listed in -D${ALLOWED_URLS_PROPERTY} of KAFKA_OPTS`)
}

function checkCode(name: string, text: string): void {
  const key = baseName(name)
  checkClasses(name, key, text)
  checkSupported(key, text)
  if (key === 'sasl.jaas.config') checkLoginModule(name, text)
}

/** The only values of a broker setting that names classes; undefined for other settings. */
export function allowedClasses(key: string): readonly string[] | undefined {
  if (Object.hasOwn(classNames, key)) return classNames[key]
  return brokerConfigDefinitions.get(key)?.type === 'CLASS' ? [] : undefined
}

function checkClasses(name: string, key: string, text: string): void {
  const allowed = allowedClasses(key)
  if (allowed === undefined) return
  for (const item of text.split(',').map((part) => part.trim())) {
    if (
      allowed.includes(item) ||
      (item === '' && text.trim() === '' && brokerConfigDefinitions.get(key)?.type === 'LIST')
    )
      continue
    if (key.startsWith('remote.log.')) throw invalidValue(name, item, otherPlugin(allowed))
    const named = allowed.filter((known) => known !== '')
    throw invalidValue(
      name,
      item,
      named.length === 0
        ? 'No class can be named here: remove the setting'
        : `Class ${item} could not be found. Known here: ${named.join(', ')}`
    )
  }
}

/** Does not advise removing the setting, which would disconnect a tiered topic from its remote records. */
function otherPlugin(allowed: readonly string[]): string {
  const known = allowed.length === 0 ? '' : ` Known here: ${allowed.join(', ')}.`
  return `Java plug-ins cannot be loaded.${known} Keep Apache Kafka on nodes with topics that another plug-in has tiered`
}

function checkLoginModule(name: string, text: string): void {
  const module = text.trim().split(/\s+/)[0] ?? ''
  if (loginModules.includes(module)) return
  throw invalidValue(name, '[hidden]', `The login module must be one of ${loginModules.join(', ')}`)
}

const SAFE_URLS = 'The URL must be an https one, or an http one of this machine'
const isUrlSetting = (name: string): boolean => name.endsWith('.url') && brokerConfigDefinitions.has(baseName(name))

/** Traffic to such a URL cannot be read or changed on the network. */
export function isSafeUrl(text: string): boolean {
  const url = URL.canParse(text) ? new URL(text) : undefined
  const isLoopback = url !== undefined && /^(localhost|127\.0\.0\.1|\[::1\])$/.test(url.hostname)
  return url?.protocol === 'https:' || (url?.protocol === 'http:' && isLoopback)
}
