// The text of an operator's file.
import type { File, SubjectEntry, TopicEntry } from './model.ts'

/** Chooses one of the ways in which people and Helm write a value. */
type Spell = (ways: string[]) => string

export function render({ topics, users, subjects, connectors }: File, spell: Spell): string {
  const head = (kind: string, name: string, isDeleted = false) => [
    `apiVersion: ${kind.startsWith('Kafka') ? 'kafka.strimzi.io' : 'schemaregistry.jikkou.io'}/${spell(['v1', 'v1beta2'])}`,
    `kind: ${kind}`,
    'metadata:',
    `  name: ${name}`,
    ...(isDeleted ? ['  annotations:', `    odradek/delete: ${spell(['true', '"true"'])}`] : []),
    'spec:'
  ]
  const spellValue = (value: string | null): string => {
    if (value === null) return spell(['null', '~'])
    return spell([value, `"${value}"`, /^\d{5,9}$/.test(value) ? Number(value).toExponential() : value])
  }
  const config = (configs: TopicEntry['configs']) => {
    const pairs = Object.entries(configs).map(([setting, value]) => `${setting}: ${spellValue(value)}`)
    if (pairs.length === 0) return ['  config: {}']

    // The first merged map wins with all that it merges, so the last one has no effect.
    const overridden = Object.keys(configs).map((setting) => `${setting}: 1`)
    const indent = (count: number) => pairs.map((pair) => ' '.repeat(count) + pair)
    const merged = [
      '    <<:',
      '      - <<: &own',
      ...indent(10),
      `      - { ${overridden.join(', ')} }`,
      '      - *own'
    ]
    return ['  config:', ...(spell(['plain', 'merged']) === 'plain' ? indent(4) : merged)]
  }

  const ofTopics = Object.entries(topics).map(([name, { partitions, replicas, configs, isDeleted }]) => [
    ...head('KafkaTopic', name, isDeleted),
    ...(partitions === undefined ? [] : [`  partitions: ${partitions}`]),
    ...(replicas === undefined ? [] : [`  replicas: ${replicas}`]),
    ...config(configs)
  ])
  const ofUsers = Object.entries(users).map(([name, { acls, rate, password, isDeleted }]) => [
    ...head('KafkaUser', name, isDeleted),
    ...(password === undefined
      ? []
      : [
          '  authentication:',
          '    type: scram-sha-512',
          `    password: { valueFrom: { secretKeyRef: { name: logins, key: ${name} } } }`
        ]),
    ...(rate === undefined ? [] : ['  quotas:', `    producerByteRate: ${rate}`]),
    '  authorization:',
    '    type: simple',
    acls.length === 0 ? '    acls: []' : '    acls:',
    ...acls.map((acl) => {
      const [type, , operation, resourceType, resourceName] = acl.toLowerCase().split(' ')
      const resource = `type: ${resourceType}, name: ${resourceName}${acl.endsWith('-') ? ', patternType: prefix' : ''}`
      return `      - { type: ${type}, operations: [${operation[0].toUpperCase()}${operation.slice(1)}], resource: { ${resource} } }`
    })
  ])
  const ofSubjects = Object.entries(subjects).map(([name, subject]) => {
    const { schema, references } = toAvro(name, subject)
    return [
      ...head('SchemaRegistrySubject', name, subject.isDeleted),
      '  schemaType: AVRO',
      `  schema: ${spell([schema, `'${schema.replaceAll(',', ', ')}'`])}`,
      `  references: ${JSON.stringify(references)}`
    ]
  })
  const ofConnectors = Object.entries(connectors).map(([name, { configs, state, isDeleted }]) => [
    ...head('KafkaConnector', name, isDeleted),
    '  class: idle',
    ...(state === undefined ? [] : [`  state: ${state}`]),
    ...config(configs)
  ])

  const documents = [...ofTopics, ...ofUsers, ...renderSecret(users, spell), ...ofSubjects, ...ofConnectors]
  return documents.flatMap((lines) => ['---', ...lines]).join(spell(['\n', '\r\n']))
}

function renderSecret(users: File['users'], spell: Spell): string[][] {
  const field = spell(['data', 'stringData'])
  const lines = Object.entries(users).flatMap(([name, { password }]) =>
    password === undefined ? [] : `  ${name}: ${field === 'data' ? btoa(password) : password}`
  )
  return lines.length === 0
    ? []
    : [['apiVersion: v1', 'kind: Secret', 'metadata: { name: logins }', `${field}:`, ...lines]]
}

/** As a registry takes it. */
export function toAvro(name: string, { fields, itemVersion }: SubjectEntry) {
  const [type, id, ...optional] = fields.split(' ')
  const all = [
    { name: id, type },
    ...optional.map((field) => ({ name: field, type: 'int', default: 0 })),
    ...(itemVersion === undefined ? [] : [{ name: 'bought', type: 'item' }])
  ]
  const references = itemVersion === undefined ? [] : [{ name: 'item', subject: 'item', version: itemVersion }]
  return { schema: JSON.stringify({ type: 'record', name, fields: all }), references }
}
