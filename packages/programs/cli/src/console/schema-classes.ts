// Confluent's console tools are Kafka's, with another default for the class that reads lines or prints records.
import type { SchemaType } from '@odradek/schema-registry'

const PREFIXES = { AVRO: 'Avro', PROTOBUF: 'protobuf.Protobuf', JSON: 'json.JsonSchema' }
const OPTIONS = { Reader: '--line-reader', Formatter: '--formatter' }
type Role = keyof typeof OPTIONS

const className = (type: SchemaType, role: Role): string =>
  `io.confluent.kafka.formatter.${PREFIXES[type]}Message${role}`

export const findSchemaType = (name: string, role: Role): SchemaType | undefined =>
  (Object.keys(PREFIXES) as SchemaType[]).find((type) => className(type, role) === name)

/**
 * Also translates two flags common in tutorials: `--broker-list` (removed in Kafka 4) and `--property` (deprecated).
 */
export function withSchemaClass(argv: readonly string[], type: SchemaType, role: Role): string[] {
  const given = argv.map((each) =>
    each
      .replace(/^--broker-list(?==|$)/, '--bootstrap-server')
      .replace(/^--property(?==|$)/, `--${role.toLowerCase()}-property`)
  )
  const isComplete = given.length === 0 || given.some((each) => each.split('=')[0] === OPTIONS[role])
  return isComplete ? given : [OPTIONS[role], className(type, role), ...given]
}
