// The settings of Confluent's and Apicurio's converters. Each is served, has no effect on the data, or accepts only the value that is served.

import {
  ConfigError,
  caseless,
  flag,
  list,
  required,
  type SettingDefinition,
  type Settings,
  wholeNumber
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
  /** Whether the schemas of read values have the version of their subject. */
  readonly hasVersions: boolean
  readonly framing: Framing
  /** Only for ids that Confluent's interface does not know. */
  readonly apicurio?: ApicurioAccess | undefined
}

const named = (names: string, definition: SettingDefinition): Definitions =>
  Object.fromEntries(names.split(' ').map((name) => [name, definition]))
const switches = (names: string): Definitions => named(names, { type: 'BOOLEAN', doc: "As in Confluent's converter." })
const withoutEffect = (names: string): Definitions => named(names, { doc: 'Has no effect.', importance: 'LOW' })
const only = (value: string, names: string): Definitions =>
  named(names, { values: [value], isCaseless: true, doc: `Only ${value} is supported.` })

const stores = (names: string, type?: 'PASSWORD'): Definitions =>
  named(names.replace(/\S+/g, 'schema.registry.ssl.$&'), { type, doc: "As in Kafka's clients, for https." })

const DATA: Definitions = {
  ...switches('ignore.default.for.nullables'),
  ...only('false', 'generalized.sum.type.support'),
  ...only('true', 'flatten.singleton.unions'),
  ...withoutEffect('schemas.cache.config schemas.cache.size')
}
const AVRO_DATA: Definitions = {
  ...DATA,
  ...switches('connect.meta.data enhanced.avro.schema.support scrub.invalid.names'),
  ...only('false', 'allow.optional.map.keys discard.type.doc.default')
}
const CONFLUENT: Definitions = {
  'schema.registry.url': { type: 'LIST', required: true, importance: 'HIGH', doc: 'The addresses of the registry.' },
  ...named('basic.auth.user.info schema.registry.basic.auth.user.info bearer.auth.token', {
    type: 'PASSWORD',
    doc: 'The login.'
  }),
  ...named('basic.auth.credentials.source schema.registry.basic.auth.credentials.source', { doc: 'URL or USER_INFO.' }),
  ...named('key.subject.name.strategy value.subject.name.strategy', { doc: 'The class that names subjects.' }),
  ...named('http.read.timeout.ms', { type: 'INT', doc: 'The timeout of a request.' }),
  ...stores(
    'truststore.location truststore.type truststore.certificates keystore.location keystore.type keystore.certificate.chain endpoint.identification.algorithm'
  ),
  ...stores('truststore.password keystore.password keystore.key key.password', 'PASSWORD'),
  ...only('STATIC_TOKEN', 'bearer.auth.credentials.source'),
  ...switches('auto.register.schemas use.latest.version normalize.schemas'),
  ...withoutEffect(
    'max.schemas.per.subject latest.compatibility.strict id.compatibility.strict latest.cache.size latest.cache.ttl.sec http.connect.timeout.ms schema.registry.url.randomize'
  )
}

export const definitions = {
  avro: { ...CONFLUENT, ...AVRO_DATA },
  json: {
    ...CONFLUENT,
    ...DATA,
    ...switches('object.additional.properties use.optional.for.nonrequired'),
    ...only('false', 'json.fail.invalid.schema json.indent.output preserve.additional.properties'),
    'decimal.format': { values: ['BASE64', 'NUMERIC'], isCaseless: true, doc: 'The form of written decimals.' }
  },
  protobuf: {
    ...CONFLUENT,
    ...DATA,
    ...switches('enhanced.protobuf.schema.support scrub.invalid.names optional.for.nullables wrapper.for.nullables'),
    ...only('false', 'use.latest.version int.for.enums generate.struct.for.nulls flatten.unions'),
    ...only('true', 'wrapper.for.raw.primitives generate.index.for.unions optional.for.proto2')
  },
  apicurio: {
    ...AVRO_DATA,
    'apicurio.registry.url': {
      required: true,
      importance: 'HIGH',
      doc: 'The address of the registry, with /apis/registry/v3 or v2. The version chooses the defaults.'
    },
    ...named('apicurio.registry.auth.username apicurio.auth.username', { doc: 'The user.' }),
    ...named('apicurio.registry.auth.password apicurio.auth.password', { type: 'PASSWORD', doc: 'The password.' }),
    ...named(
      'apicurio.registry.auto-register apicurio.registry.find-latest apicurio.registry.headers.enabled apicurio.registry.as-confluent',
      {
        type: 'BOOLEAN',
        doc: "As in Apicurio's converter."
      }
    ),
    'apicurio.registry.use-id': { values: ['globalId', 'contentId'], isCaseless: true, doc: 'The kind of the ids.' },
    ...only('RETURN_OR_UPDATE', 'apicurio.registry.auto-register.if-exists'),
    ...withoutEffect('apicurio.registry.check-period-ms')
  }
} satisfies Record<string, Definitions>

/** Settings with the prefixes of registries pass the check of other converters, so these converters check them themselves. */
export function checkDefined(settings: Settings, known: Definitions, prefix: RegExp): void {
  for (const name of Object.keys(settings)) {
    const values = Object.hasOwn(known, name) ? known[name].values : undefined
    if (values !== undefined) caseless(settings, name, values, values[0])
    if (prefix.test(name) && !Object.hasOwn(known, name))
      throw new ConfigError(`The setting ${name} is not supported by this converter`)
  }
}

function parseUrl(text: string, setting: string): URL {
  const url = URL.parse(text)
  if (url === null || !/^https?:$/.test(url.protocol))
    throw new ConfigError(`${setting} must be a URL with http or https`)
  return url
}

export function confluentSettings(settings: Settings, isKey: boolean): RegistrySettings {
  const either = (name: string): string | undefined =>
    settings[name]?.trim() ?? settings[`schema.registry.${name}`]?.trim()
  const urls = list(required(settings, 'schema.registry.url')).map((text) => parseUrl(text, 'schema.registry.url'))
  const name = 'basic.auth.credentials.source'
  const source = caseless({ [name]: either(name) ?? 'URL' }, name, ['URL', 'USER_INFO'], 'URL')
  const inUrl = urls[0]?.username
    ? `${decodeURIComponent(urls[0].username)}:${decodeURIComponent(urls[0].password)}`
    : undefined
  const [username, ...password] = (source === 'URL' ? inUrl : either('basic.auth.user.info'))?.split(':') ?? []
  const bearer = settings['bearer.auth.token']
  const setting = `${isKey ? 'key' : 'value'}.subject.name.strategy`
  const strategy =
    /^(?:io\.confluent\.kafka\.serializers\.subject\.)?(TopicName|RecordName|TopicRecordName)Strategy$/.exec(
      settings[setting]?.trim() ?? 'TopicNameStrategy'
    )?.[1]
  if (strategy === undefined)
    throw new ConfigError(
      `${setting}: only TopicNameStrategy, RecordNameStrategy and TopicRecordNameStrategy are supported`
    )
  return {
    connection: {
      url: urls.map(({ origin, pathname }) => origin + pathname),
      auth: bearer ? { bearer } : username ? { username, password: password.join(':') } : undefined,
      requestTimeoutMs: wholeNumber(settings, 'http.read.timeout.ms', { byDefault: 10_000, min: 1 })
    },
    schemaSource: flag(settings, 'auto.register.schemas', true)
      ? 'register'
      : flag(settings, 'use.latest.version', false)
        ? 'latest'
        : 'lookUp',
    normalize: flag(settings, 'normalize.schemas', false),
    strategy: strategy as RegistrySettings['strategy'],
    hasVersions: true,
    framing: { idBytes: 4 }
  }
}

/** Apicurio 3 writes content ids in Confluent's format, and its registry serves them under Confluent's interface too. */
export function apicurioSettings(settings: Settings, isKey: boolean): RegistrySettings {
  const { origin, pathname } = parseUrl(required(settings, 'apicurio.registry.url'), 'apicurio.registry.url')
  const [, base, version] = /^(.*)\/apis\/registry\/v([23])\/?$/.exec(pathname) ?? []
  if (version === undefined)
    throw new ConfigError('apicurio.registry.url must end with /apis/registry/v3 or /apis/registry/v2')
  const isOld = version === '2'
  const idKind = caseless(
    settings,
    'apicurio.registry.use-id',
    ['globalId', 'contentId'],
    isOld ? 'globalId' : 'contentId'
  )
  const hasHeaders = flag(settings, 'apicurio.registry.headers.enabled', isOld)
  const idBytes = flag(settings, 'apicurio.registry.as-confluent', !isOld) ? 4 : 8
  if (!isOld && (hasHeaders || idBytes === 8 || idKind === 'globalId'))
    throw new ConfigError(
      'apicurio.registry.headers.enabled, use-id and as-confluent can only differ from their defaults with /apis/registry/v2'
    )
  const [username, password = ''] = ['username', 'password'].map(
    (name) => settings[`apicurio.registry.auth.${name}`] ?? settings[`apicurio.auth.${name}`]
  )
  const isLatest = flag(settings, 'apicurio.registry.find-latest', false)
  return {
    connection: {
      url: `${origin}${base}/apis/ccompat/v7`,
      auth: username === undefined ? undefined : { username, password }
    },
    schemaSource: flag(settings, 'apicurio.registry.auto-register', false)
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
