// The settings of Confluent's and Apicurio's converters. Each setting is either supported, ignored because it does not
// affect the data, or restricted to the one supported value.

import {
  ConfigError,
  caseless,
  definePluginSettings,
  requiredText,
  type Setting,
  type SettingDefinition,
  type Settings,
  setting
} from '@odradek/connect'
import type { SchemaRegistryOptions } from '@odradek/schema-registry'
import { basicAuthorization } from '../http-client.ts'
import type { ApicurioAccess } from './apicurio-registry.ts'
import type { Framing } from './framing.ts'

type Definitions = Readonly<Record<string, SettingDefinition>>

export interface RegistrySettings {
  readonly connection: SchemaRegistryOptions
  readonly schemaSource: 'register' | 'lookUp' | 'latest'
  readonly normalize: boolean
  readonly strategy: 'TopicName' | 'RecordName' | 'TopicRecordName'
  /** Whether the schemas of decoded values carry their version in the subject. */
  readonly hasVersions: boolean
  readonly usesConfluentNames?: boolean
  readonly framing: Framing
  /** Only set for global ids, which the Confluent-compatible API does not know. */
  readonly apicurio?: ApicurioAccess | undefined
}

/** One definition for several names. */
const named = (names: readonly string[], definition: Setting<unknown>) =>
  Object.fromEntries(names.map((name) => [name, definition]))
const toggle = (byDefault: boolean, original = 'Confluent'): Setting<boolean> => ({
  ...setting.hidingDefault(setting.boolean(byDefault)),
  doc: `As in ${original}'s converter.`
})
const withoutEffect = (names: readonly string[]) =>
  named(names, { ...setting.string(), doc: 'Has no effect.', importance: 'LOW' })
const only = (value: string, names: readonly string[]) =>
  named(names, { ...setting.oneOf([value]), doc: `Only ${value} is supported.` })
const stores = (names: readonly string[], type?: 'PASSWORD') =>
  named(
    names.map((name) => `schema.registry.ssl.${name}`),
    {
      ...setting.string(),
      type,
      doc: "As in Kafka's clients, for https."
    }
  )

const DATA = {
  'ignore.default.for.nullables': toggle(false),
  'match.confluent': {
    ...toggle(false),
    doc: "Registers the same schemas and writes the same bytes as Confluent's converter 8.3.1. Set it for a connector that you migrate."
  },
  ...only('false', ['generalized.sum.type.support']),
  ...only('true', ['flatten.singleton.unions']),
  ...withoutEffect(['schemas.cache.config', 'schemas.cache.size'])
}

export const avroSettings = definePluginSettings({
  ...DATA,
  'connect.meta.data': toggle(true),
  'enhanced.avro.schema.support': toggle(false),
  'odradek.bare.decimals': {
    ...toggle(false),
    doc: "A key or value that is only a decimal has no length before it, as with Confluent's serializer."
  },
  'scrub.invalid.names': toggle(false),
  ...only('false', ['allow.optional.map.keys', 'discard.type.doc.default'])
})

export const jsonSchemaSettings = definePluginSettings({
  ...DATA,
  'odradek.undeclared.properties': {
    ...setting.oneOf(['keep', 'drop']),
    doc: 'Whether a sink receives the properties that the schema does not declare.'
  },
  'object.additional.properties': toggle(true),
  'use.optional.for.nonrequired': toggle(false),
  ...only('false', ['json.fail.invalid.schema', 'json.indent.output', 'preserve.additional.properties']),
  'decimal.format': {
    ...setting.hidingDefault(setting.oneOf(['BASE64', 'NUMERIC'], 'BASE64')),
    doc: 'How decimals are represented in the output.'
  }
})

export const protobufSettings = definePluginSettings({
  ...DATA,
  'enhanced.protobuf.schema.support': toggle(false),
  'scrub.invalid.names': toggle(false),
  'odradek.exact.types': {
    ...toggle(false),
    doc: 'Reads Timestamp and TimeOfDay in microseconds, uint64 and fixed64 as decimals, and Struct as the text of its JSON.'
  },
  'optional.for.nullables': toggle(false),
  'wrapper.for.raw.primitives': toggle(true),
  'wrapper.for.nullables': toggle(false),
  ...only('false', ['use.latest.version', 'int.for.enums', 'generate.struct.for.nulls', 'flatten.unions']),
  ...only('true', ['generate.index.for.unions', 'optional.for.proto2'])
})

const confluent = definePluginSettings({
  'schema.registry.url': {
    ...setting.required(setting.list()),
    importance: 'HIGH',
    doc: 'The addresses of the registry.'
  },
  ...named(['basic.auth.user.info', 'schema.registry.basic.auth.user.info', 'bearer.auth.token'], {
    ...setting.string(),
    type: 'PASSWORD',
    doc: 'The credentials for the registry.'
  }),
  ...named(['basic.auth.credentials.source', 'schema.registry.basic.auth.credentials.source'], {
    ...setting.string(),
    doc: 'URL or USER_INFO.'
  }),
  ...named(['key.subject.name.strategy', 'value.subject.name.strategy'], {
    ...setting.string(),
    doc: 'The class that names subjects.'
  }),
  'http.read.timeout.ms': {
    ...setting.hidingDefault(setting.int(10_000, { min: 1 })),
    doc: 'The timeout of a request.'
  },
  ...stores([
    'truststore.location',
    'truststore.type',
    'truststore.certificates',
    'keystore.location',
    'keystore.type',
    'keystore.certificate.chain',
    'endpoint.identification.algorithm'
  ]),
  ...stores(['truststore.password', 'keystore.password', 'keystore.key', 'key.password'], 'PASSWORD'),
  ...only('io.confluent.kafka.serializers.schema.id.DualSchemaIdDeserializer', [
    'key.schema.id.deserializer',
    'value.schema.id.deserializer'
  ]),
  ...only('STATIC_TOKEN', ['bearer.auth.credentials.source']),
  'auto.register.schemas': toggle(true),
  'use.latest.version': toggle(false),
  'normalize.schemas': toggle(false),
  ...withoutEffect([
    'max.schemas.per.subject',
    'latest.compatibility.strict',
    'id.compatibility.strict',
    'latest.cache.size',
    'latest.cache.ttl.sec',
    'http.connect.timeout.ms',
    'schema.registry.url.randomize'
  ])
})

/** With the defaults of Apicurio 3. */
const apicurio = definePluginSettings({
  'apicurio.registry.url': {
    ...requiredText,
    importance: 'HIGH',
    doc: 'The address of the registry, with /apis/registry/v3 or v2. The version chooses the defaults.'
  },
  ...named(['apicurio.registry.auth.username', 'apicurio.auth.username'], { ...setting.string(), doc: 'The user.' }),
  ...named(['apicurio.registry.auth.password', 'apicurio.auth.password'], {
    ...setting.string(),
    type: 'PASSWORD',
    doc: 'The password.'
  }),
  'apicurio.registry.auto-register': toggle(false, 'Apicurio'),
  'apicurio.registry.find-latest': toggle(false, 'Apicurio'),
  'apicurio.registry.headers.enabled': toggle(false, 'Apicurio'),
  'apicurio.registry.as-confluent': toggle(true, 'Apicurio'),
  'apicurio.registry.use-id': {
    ...setting.hidingDefault(setting.oneOf(['globalId', 'contentId'], 'contentId')),
    doc: 'The type of schema id.'
  },
  ...only('RETURN_OR_UPDATE', ['apicurio.registry.auto-register.if-exists']),
  ...withoutEffect(['apicurio.registry.check-period-ms'])
})

const APICURIO_2_DEFAULTS = {
  'apicurio.registry.use-id': 'globalId',
  'apicurio.registry.headers.enabled': 'true',
  'apicurio.registry.as-confluent': 'false'
}

export const definitions = {
  avro: { ...confluent.descriptions, ...avroSettings.descriptions },
  json: { ...confluent.descriptions, ...jsonSchemaSettings.descriptions },
  protobuf: { ...confluent.descriptions, ...protobufSettings.descriptions },
  apicurio: { ...avroSettings.descriptions, ...apicurio.descriptions }
}

/**
 * Rejects unknown registry settings. The worker's generic check ignores these prefixes, so the registry converters
 * validate them here.
 */
export function checkDefined(settings: Settings, known: Definitions, prefix: RegExp): void {
  for (const name of Object.keys(settings)) {
    const values = Object.hasOwn(known, name) ? known[name].values : undefined
    if (values !== undefined) caseless(settings, name, values, values[0])
    if (prefix.test(name) && !Object.hasOwn(known, name))
      throw new ConfigError(`The setting ${name} is not supported by this converter`)
  }
}

function parseUrl(text: string, name: string): URL {
  const url = URL.parse(text)
  if (url === null || !/^https?:$/.test(url.protocol)) throw new ConfigError(`${name} must be a URL with http or https`)
  return url
}

export function confluentSettings(settings: Settings, isKey: boolean): RegistrySettings {
  const either = (name: string): string | undefined =>
    settings[name]?.trim() ?? settings[`schema.registry.${name}`]?.trim()
  const urls = confluent.get(settings, 'schema.registry.url').map((text) => parseUrl(text, 'schema.registry.url'))
  const name = 'basic.auth.credentials.source'
  const source = caseless({ [name]: either(name) ?? 'URL' }, name, ['URL', 'USER_INFO'], 'URL')
  const inUrl = urls[0]?.username
    ? `${decodeURIComponent(urls[0].username)}:${decodeURIComponent(urls[0].password)}`
    : undefined
  const [username, ...password] = (source === 'URL' ? inUrl : either('basic.auth.user.info'))?.split(':') ?? []
  const bearer = settings['bearer.auth.token']
  const strategyName = `${isKey ? 'key' : 'value'}.subject.name.strategy`
  const strategy =
    /^(?:io\.confluent\.kafka\.serializers\.subject\.)?(TopicName|RecordName|TopicRecordName)Strategy$/.exec(
      settings[strategyName]?.trim() ?? 'TopicNameStrategy'
    )?.[1]
  if (strategy === undefined)
    throw new ConfigError(
      `${strategyName}: only TopicNameStrategy, RecordNameStrategy and TopicRecordNameStrategy are supported`
    )
  return {
    connection: {
      url: urls.map(({ origin, pathname }) => origin + pathname),
      auth: bearer ? { bearer } : username ? { username, password: password.join(':') } : undefined,
      requestTimeoutMs: confluent.get(settings, 'http.read.timeout.ms')
    },
    schemaSource: confluent.get(settings, 'auto.register.schemas')
      ? 'register'
      : confluent.get(settings, 'use.latest.version')
        ? 'latest'
        : 'lookUp',
    normalize: confluent.get(settings, 'normalize.schemas'),
    strategy: strategy as RegistrySettings['strategy'],
    hasVersions: true,
    usesConfluentNames: protobufSettings.get(settings, 'match.confluent'),
    framing: { idBytes: 4, confluentPart: isKey ? 'key' : 'value' }
  }
}

/**
 * Apicurio 3 writes content ids in Confluent's wire format, and also serves them through its Confluent-compatible API.
 */
export function apicurioSettings(settings: Settings, isKey: boolean): RegistrySettings {
  const { origin, pathname } = parseUrl(apicurio.get(settings, 'apicurio.registry.url'), 'apicurio.registry.url')
  const [, base, version] = /^(.*)\/apis\/registry\/v([23])\/?$/.exec(pathname) ?? []
  if (version === undefined)
    throw new ConfigError('apicurio.registry.url must end with /apis/registry/v3 or /apis/registry/v2')
  const isOld = version === '2'
  const {
    'apicurio.registry.use-id': idKind,
    'apicurio.registry.headers.enabled': hasHeaders,
    'apicurio.registry.as-confluent': isConfluent
  } = apicurio.read({ ...(isOld && APICURIO_2_DEFAULTS), ...settings })
  const idBytes = isConfluent ? 4 : 8
  if (!isOld && (hasHeaders || idBytes === 8 || idKind === 'globalId'))
    throw new ConfigError(
      'apicurio.registry.headers.enabled, use-id and as-confluent can only differ from their defaults with /apis/registry/v2'
    )
  const [username, password = ''] = ['username', 'password'].map(
    (name) => settings[`apicurio.registry.auth.${name}`] ?? settings[`apicurio.auth.${name}`]
  )
  const isLatest = apicurio.get(settings, 'apicurio.registry.find-latest')
  return {
    connection: {
      url: `${origin}${base}/apis/ccompat/v7`,
      auth: username === undefined ? undefined : { username, password }
    },
    schemaSource: apicurio.get(settings, 'apicurio.registry.auto-register')
      ? 'register'
      : isLatest
        ? 'latest'
        : 'lookUp',
    normalize: false,
    strategy: 'TopicName',
    hasVersions: false,
    framing: { idBytes, header: hasHeaders ? `apicurio.${isKey ? 'key' : 'value'}.${idKind}` : undefined },
    apicurio:
      idKind === 'globalId'
        ? { url: `${origin}${base}/apis/registry/v2`, headers: basicAuthorization(username, password) }
        : undefined
  }
}
