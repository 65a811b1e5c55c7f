// The JDBC sinks whose class names this sink accepts. They differ in table names and in the columns that they create.

import { DataError, type Schema } from '@odradek/connect'
import { quoteName } from '../database.ts'
import type { SinkSettings } from './sink-settings.ts'

const NAME_BYTES_MAX = 63
const KNOWN_TOPICS_MAX = 10_000
const QUOTED = /^"(.+)"$/

export type Dialect = 'odradek' | 'confluent' | 'aiven' | 'debezium'

export const SINK_CLASSES: Readonly<Record<string, Dialect>> = {
  'io.confluent.connect.jdbc.JdbcSinkConnector': 'confluent',
  'io.aiven.connect.jdbc.JdbcSinkConnector': 'aiven',
  'io.debezium.connector.jdbc.JdbcSinkConnector': 'debezium'
}

/** The quoted names that a record's table may have. */
export interface TableNames {
  /**
   * The first that exists is used. A table with the spelling of the class PostgresSink stays in use under the other
   * classes.
   */
  readonly existing: readonly string[]
  /** The first whose schema exists is created. */
  readonly created: readonly string[]
}

/** By topic, for the formats whose only variable is the topic. */
const knownNames = new WeakMap<SinkSettings, Map<string, TableNames>>()

export function tableNames(topic: string, variable: (name: string) => string, settings: SinkSettings): TableNames {
  const known = knownNames.get(settings) ?? new Map<string, TableNames>()
  let names = known.get(topic)
  if (names !== undefined) return names

  names = buildTableNames(topic, variable, settings)
  const dependsOnRecord = settings.nameParts.some((part) => /\$\{(?!topic\})/.test(part))
  if (!dependsOnRecord && known.size < KNOWN_TOPICS_MAX) knownNames.set(settings, known.set(topic, names))
  return names
}

function buildTableNames(topic: string, variable: (name: string) => string, settings: SinkSettings): TableNames {
  const { dialect, nameParts, tablesByTopic, isFolding } = settings
  const fill = (topicText: string): string[] =>
    nameParts.map((part) => part.replace(/\$\{(.*?)\}/g, (_, name) => (name === 'topic' ? topicText : variable(name))))
  const quoted = (parts: readonly string[], isFolded = isFolding): string =>
    parts.map((part) => quoteName(checkedName(isFolded ? part.toLowerCase() : part))).join('.')
  const only = (name: string): TableNames => ({ existing: [name], created: [name] })
  if (tablesByTopic.size > 0) {
    const table = tablesByTopic.get(topic)
    if (table === undefined) throw new Error(`topics.to.tables.mapping has no table for the topic ${topic}`)
    return only(quoted(table.split('.')))
  }
  if (settings.isNormalizing) return only(quoted([fill(topic).join('.').replace(/\W/g, '_')]))
  const own = fill(topic.replaceAll('.', '_'))
  if (dialect === 'odradek') return only(quoted(own))
  const isLowerCase = isFolding || settings.prefersLowerCase
  // These sinks pass the quotes of table.name.format on to PostgreSQL.
  if ((dialect === 'debezium' || isFolding) && own.some((part) => QUOTED.test(part))) {
    const spelled = (part: string): string => quoted([part.replace(QUOTED, '$1')], !QUOTED.test(part) && isLowerCase)
    const name = own.map(spelled).join('.')
    return { existing: [quoted(own), name], created: [name] }
  }
  if (dialect === 'debezium') {
    const name = quoted(own, isLowerCase)
    return { existing: [...new Set([name, quoted(own)])], created: [name] }
  }
  // The dots of a topic separate database, schema and table.
  const parts = fill(topic).join('.').split('.')
  if (parts.length === 3 && parts[0] === settings.address.database) parts.shift()
  if (parts.length > 2 || parts.includes('')) return only(quoted(own))
  const names = [...new Set([quoted(own), quoted(parts)])]
  return { existing: names, created: names.toReversed() }
}

const WORD = /^\w+$/

/** PostgreSQL would truncate a long name, and two names could become one. */
export function checkedName(name: string): string {
  if (name.length <= NAME_BYTES_MAX && WORD.test(name)) return name
  if (name === '' || /[\0\p{Surrogate}]/u.test(name) || Buffer.byteLength(name) > NAME_BYTES_MAX)
    throw new DataError(
      `${JSON.stringify(name.slice(0, 100))} is not a valid PostgreSQL name, which must have 1 to ${NAME_BYTES_MAX} bytes of text`
    )
  return name
}

/** Debezium's spelling of the type `usual` of a new column. */
export function debeziumColumnType(schema: Schema | null, usual: string): string {
  const { scale, length, 'connect.decimal.precision': precision } = schema?.parameters ?? {}
  const isNumber = (text: string | undefined): boolean => /^\d{1,4}$/.test(text ?? '')
  if (usual === 'numeric' && isNumber(precision) && precision !== '0' && isNumber(scale))
    return `numeric(${precision},${scale})`
  if (usual === 'varbit' && isNumber(length)) return `bit(${length})`
  if (schema?.name === 'io.debezium.data.Json') return 'json'
  return ['time', 'timestamp', 'timestamptz'].includes(usual) ? `${usual}(6)` : usual
}
