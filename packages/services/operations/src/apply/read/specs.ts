// The `spec` of a topic, a connector and a subject.
import { dirname, isAbsolute, join } from 'node:path'
import { errorText } from '@odradek/base'
import type { ProviderSources } from '@odradek/config'
import { findTopicNameProblem } from '../../access/ineffective-acls.ts'
import { COMPATIBILITY_LEVELS } from '../../schema-difference.ts'
import type { Declared, DeclaredConnector, DeclaredSubject, DeclaredTopic } from '../declarations.ts'
import type { Field } from './field.ts'
import { exactInteger, parseTopicSetting } from './values.ts'

export interface Resource {
  readonly kind: string
  readonly declared: Declared
  readonly name: Field
  readonly spec: Field
  readonly annotations: Field
  /** The label strimzi.io/cluster. */
  readonly cluster: Field
}

const TOPIC_HINTS = {
  name: 'topicName',
  numPartitions: 'partitions',
  replicationFactor: 'replicas',
  'replication-factor': 'replicas'
}

export function listLines(fields: Iterable<readonly [string, Field]>): Record<string, number> {
  return Object.fromEntries(Array.from(fields, ([name, { place }]) => [name, place.line]))
}

/** A list is converted to a comma-separated string. */
function settingText(field: Field): string | undefined {
  if (!field.isList) return field.text()

  const items = field.items().map((item) => item.required().text())
  return items.join(',')
}

export function readTopic({ declared, name, spec }: Resource): DeclaredTopic {
  const { topicName, config, ...shape } = spec.fields(['topicName', 'partitions', 'replicas', 'config'], TOPIC_HINTS)

  const topic = topicName.name() ?? declared.name
  const nameProblem = topic === '' ? undefined : findTopicNameProblem(topic)
  if (nameProblem !== undefined) (topicName.isAbsent ? name : topicName).refuse(nameProblem)

  const settings = config.entries()
  const configs = Array.from(settings, ([setting, field]) => {
    const text = settingText(field)
    const parsed = text === undefined ? { value: null } : parseTopicSetting(setting, text)
    return [setting, 'value' in parsed ? parsed.value : (field.refuse(parsed.cause) ?? null)]
  })

  return {
    ...declared,
    name: topic,
    partitions: shape.partitions.count(),
    replicas: shape.replicas.count(),
    configs: Object.fromEntries(configs),
    lines: listLines([...settings, ...Object.entries(shape)])
  }
}

export function readConnector({ declared, spec }: Resource): DeclaredConnector {
  // The last three fields are for Strimzi's operator, and have no effect on a worker.
  const fields = spec.fields([
    'class',
    'tasksMax',
    'version',
    'config',
    'state',
    'pause',
    'autoRestart',
    'listOffsets',
    'alterOffsets'
  ])
  if (!declared.isDeleted) fields.config.filled('{}')
  const settings = fields.config.entries()
  const configs = new Map<string, string | null>()

  for (const [setting, field] of settings) {
    const text = settingText(field) ?? null
    const isFromHelm = field.isNumber && /e\+/.test(text ?? '')
    configs.set(setting, isFromHelm ? (exactInteger(text ?? '') ?? text) : text)
  }

  const own = [
    ['name', fields.config.get('name'), declared.name],
    ['connector.class', fields.class, fields.class.name()],
    ['tasks.max', fields.tasksMax, fields.tasksMax.count()?.toString()],
    ['connector.plugin.version', fields.version, fields.version.name()]
  ] as const
  for (const [setting, field, value] of own) {
    if (value === undefined) continue

    if (configs.has(setting) && configs.get(setting) !== value) settings.get(setting)?.refuse(`contradicts ${value}`)
    configs.set(setting, value)
    settings.set(setting, field)
  }
  if (!configs.get('connector.class') && !declared.isDeleted) fields.class.required()

  const pauseState = fields.pause.isTrue() ? 'paused' : 'running'
  const state =
    fields.state.choice(['running', 'paused', 'stopped']) ?? (fields.pause.isAbsent ? undefined : pauseState)
  return { ...declared, configs: Object.fromEntries(configs), state, lines: listLines(settings) }
}

export function readSubject({ declared, spec, annotations }: Resource, sources: ProviderSources): DeclaredSubject {
  const fields = spec.fields(['schemaType', 'schema', 'references', 'compatibilityLevel', 'mode', 'schemaRegistry'])
  if (!declared.isDeleted) {
    fields.schemaType.required()
    fields.schema.required()
  }

  if (!fields.mode.isAbsent) fields.mode.refuse('is not supported: a run neither compares nor sets modes')
  if (fields.compatibilityLevel.isNull) {
    fields.compatibilityLevel.refuse('cannot be reset with null: specify a level, or omit it to keep the current one')
  }
  for (const name of ['schema-id', 'schema-version']) {
    const field = annotations.get(`schemaregistry.jikkou.io/${name}`)
    if (!field.isAbsent) field.refuse('is not supported: the registry chooses ids and versions')
  }

  const references = fields.references.items().map((item) => {
    const { name, subject, version } = item.fields(['name', 'subject', 'version'])
    return {
      name: name.required().name() ?? '',
      subject: subject.required().name() ?? '',
      version: version.required().count() ?? 0
    }
  })
  const schemaType = fields.schemaType.choice(['AVRO', 'PROTOBUF', 'JSON']) ?? 'AVRO'

  return {
    ...declared,
    schema: { schemaType, schema: readSchema(fields.schema, sources) ?? '', references },
    level: fields.compatibilityLevel.choice(Object.keys(COMPATIBILITY_LEVELS)),
    isNormalized: annotations.get('schemaregistry.jikkou.io/normalize-schema').isTrue(),
    lines: listLines(Object.entries(fields))
  }
}

/** A path is resolved relative to the declaring file, and then to the working directory, as in Jikkou. */
function readSchema(schema: Field, sources: ProviderSources): string | undefined {
  const reference = schema.get('$ref')
  if (reference.isAbsent || schema.entries().size > 1) return schema.json()

  const path = reference.name() ?? ''
  if (/^\w+:\/\//.test(path)) return reference.refuse('must be the path of a file, not a URL')

  const beside = isAbsolute(path) ? path : join(dirname(schema.place.file), path)
  try {
    const isElsewhere = sources.kindOf(beside) === undefined && sources.kindOf(path) !== undefined
    return sources.readText(isElsewhere ? path : beside).replace(/\r\n?/g, '\n')
  } catch (error) {
    return reference.refuse(`refers to ${beside}, which cannot be read: ${errorText(error)}`)
  }
}
